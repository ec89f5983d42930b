/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the caller's identity: their options, help and examples. */
#include <string.h>

#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/identity/certificate.h"
#include "novakmsctl/commands/identity/identity.h"
#include "novakmsctl/common/shared_options.h"

static bool parse_lifetime(const char *text, void *field) {
    uint64_t *lifetime_ms = field;
    return cli_parse_duration(text, CTL_LIFETIME_MS_MAX, lifetime_ms) && *lifetime_ms >= 1000;
}

static const struct cli_option options[] = {
    { "lifetime", "TIME", NULL, 0, parse_lifetime, CTL_FIELD(identity.lifetime_ms),
      "a time from 1s to 23h", "How long client.key and client.crt are valid. Default 1h." },
};

static const char *check_identity(const struct ctl_options *o) {
    if (strcmp(o->operands[0], "new") != 0 && strcmp(o->operands[0], "show") != 0) {
        return "identity needs new or show, and a FILE.";
    }
    return NULL;
}

static const char *check_certificate(const struct ctl_options *o) {
    if (o->out == NULL) {
        return "certificate needs --out DIR.";
    }
    return NULL;
}

static const struct ctl_option_use certificate_options[] = {
    { .name = "out", .help = "The directory for the three files.", .operand = "DIR" },
    { .name = "lifetime" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "whoami",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION,
        .help = "Show the caller's identity as the node sees it.",
        .example = "whoami --identity app.key",
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_whoami,
        .identity = CTL_IDENTITY_CALLS,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "identity",
        .operands = "(new | show) FILE",
        .operand_min = 2,
        .operand_max = 2,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Create a key file (never overwriting one), or show a key file's wallet.",
        .example = "identity new app.key",
        .check = check_identity,
        .run = ctl_identity,
    },
    {
        .name = "certificate",
        .operands = "--out DIR",
        .roles = CTL_ROLE_APPLICATION,
        .help = "Write client.key, client.crt and server.crt for standard gRPC tools.",
        .example = "certificate --out certs --lifetime 8h",
        .options = certificate_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_certificate,
        .call = ctl_certificate,
        .identity = CTL_IDENTITY_CALLS,
    },
};

const struct ctl_group ctl_identity_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
