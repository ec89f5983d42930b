/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the rotation of the master secret: their options, help and examples. */
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/rotate/rotate.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/signing/authorize.h"

static const struct cli_option options[] = {
    { "status", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(rotate.status_only), "",
      "Only show each node's generation, and the progress of a rotation." },
    { "abandon", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(rotate.abandon), "",
      "Give up the prepared generation, which must not have been appended." },
    { "skip", "N[,N]...", NULL, 0, cli_parse_text, CTL_FIELD(rotate.skip), "numbers of entries",
      "Serve without these entries on chain. If one was a real generation, its keys are lost." },
};

static const struct ctl_option_use rotate_options[] = {
    { .name = "generation", .help = "The generation to reach. Makes retries safe." },
    { .name = "status" },
    { .name = "abandon" },
    { .name = "skip" },
    { .name = "yes" },
    { .name = "safe-file" },
    { .name = "permission" },
    CTL_SIGNING_USES,
    { .name = "until" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "rotate",
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "Rotate the master secret, or continue a rotation, as KMSRegistry's owner.",
        .example = "rotate --generation 1 --identity owner.key",
        .options = rotate_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .details =
            "To rotate a named key, use app key rotate; without an application file, key rotate.",
        .check = ctl_check_until,
        .ask = ctl_rotate,
    },
};

const struct ctl_group ctl_rotate_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
