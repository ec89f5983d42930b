/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for request files: their options, help and examples. */
#include <string.h>

#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/request/request_command.h"
#include "novakmsctl/common/shared_options.h"

static const char *check_sign(const struct ctl_options *o) {
    if (!o->names_identity && o->sign_with[0] == NULL && o->signature == NULL) {
        return "request sign needs --identity FILE, --sign-with PROGRAM or --signature 0x...";
    }
    return strcmp(o->operands[0], "-") == 0
               ? "request sign rewrites FILE, so it cannot be standard input."
               : NULL;
}

static const struct ctl_option_use sign_options[] = {
    { .name = "identity", .help = "Sign with this key file. The variable is ignored." },
    { .name = "sign-with", .combines = true },
    { .name = "signature",
      .help = "Add a signature that was made elsewhere, or several separated by commas." },
    { .name = "yes" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "request show",
        .operands = "FILE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help = "Show a request's texts, and who has signed them.",
        .example = "request show restore.request",
        .run = ctl_request_command_show,
    },
    {
        .name = "request sign",
        .operands = "FILE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help = "Add a signature to a request. Needs no network.",
        .example = "request sign restore.request --sign-with 'cast wallet sign --ledger'",
        .options = sign_options,
        .check = check_sign,
        .run = ctl_request_command_sign,
    },
};

const struct ctl_group ctl_request_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .start = "request ",
    .help = "Commands for those who sign a file that an owner's command wrote with --request.",
};
