/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether it matters which node a command reaches: in a fork, each branch has its own data.
 * One thread. */
#pragma once

#include "novakmsctl/common/options.h"

enum ctl_branches {
    CTL_BRANCHES_ONE,
    CTL_BRANCHES_UNKNOWN, /* A second branch may exist, and nodes that could be on it did not respond. */
    CTL_BRANCHES_SEVERAL,
};

/* Compares the nodes that the client may call, as `rotate --status` does. Call it after a call of the client has
 * succeeded. Nodes that cannot rotate do not count. Nodes have --timeout to respond, or 2 seconds by default. */
enum ctl_branches ctl_branches_ask(const struct ctl_options *o, const struct novakms *client);
/* For a command that is about to send data. Refuses if the client may call nodes of several branches: prints how to
 * proceed, and returns the exit code. Warns if that is unknown. */
enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, const struct novakms *client);
/* For a change that has been made. Warns in both cases. */
void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client);
