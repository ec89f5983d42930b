/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the state of an application, a node and the cluster: their options, help and examples. */
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/status/status.h"

static const struct ctl_command commands[] = {
    {
        .name = "usage",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION,
        .help = "Show what the application stores, its quota and its limits.",
        .example = "usage --identity app.key",
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_usage,
        .identity = CTL_IDENTITY_CALLS,
        .halt_s_max = CTL_HALT_S_ANY,
    },
    {
        .name = "status",
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "Show the node's state. Needs no identity.",
        .example = "status --server https://384.example.cloud/ --registry members.json",
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_status,
        .identity = CTL_IDENTITY_MAY_CALL,
        .halt_s_max = CTL_HALT_S_ANY,
    },
    {
        .name = "nodes",
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "List the cluster's members. Needs no identity.",
        .example = "nodes --json",
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_members,
        .identity = CTL_IDENTITY_MAY_CALL,
        .halt_s_max = CTL_HALT_S_ANY,
    },
};

const struct ctl_group ctl_status_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
};
