/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the code that a user accepts: their options, help and examples. */
#include "novakmsctl/commands/anchor/anchor_command.h"
#include "novakmsctl/commands/groups.h"

static const struct ctl_option_use anchor_options[] = {
    { .name = "strict-rule" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "anchor",
        .operands = "[(add | remove) MEASUREMENT]",
        .operand_max = 2,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR | CTL_ROLE_CUSTODIAN,
        .help = "Show or change the code that you accept for a cluster. Commands then ignore all "
                "other nodes.",
        .example = "anchor add \"$MEASUREMENT\" --registry \"$REGISTRY\" --kms-app-id 49",
        .options = anchor_options,
        .option_sets = CTL_NODE_OPTIONS | CTL_CLUSTER_OPTIONS,
        .run = ctl_anchor_command,
        .needs_anchors = ctl_always,
    },
};

const struct ctl_group ctl_anchor_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
};
