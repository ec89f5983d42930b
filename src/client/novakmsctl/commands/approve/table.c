/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the approval of new code: their options, help and examples. */
#include "novakmsctl/commands/approve/approve.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"

static const struct cli_option options[] = {
    { "withdraw", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(approve.withdraw), "",
      "Withdraw your approval of MEASUREMENT." },
};

static const struct ctl_option_use approve_options[] = {
    CTL_CUSTODIAN_USES,
    { .name = "ttl", .help = "The approval expires after TIME. Default 1d, at most 30d." },
    { .name = "text", .help = "Accept only the cluster that this text of a share names." },
    { .name = "withdraw" },
    { .name = "yes" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "approve",
        .operands = "[MEASUREMENT]",
        .operand_max = 1,
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "As a custodian, let new code have the master secret; or list the approvals.",
        .example = "approve \"$MEASUREMENT\" --identity age.key --text share-1.txt",
        .options = approve_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .is_custodian = true,
        .ask = ctl_approve,
    },
};

const struct ctl_group ctl_approve_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
