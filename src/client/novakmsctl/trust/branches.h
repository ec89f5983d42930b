/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether it matters which node a command reaches: in a fork, each branch has its own data.
 *
 * These functions compare the nodes that the client may call, as `rotate --status` does, and leave them in
 * o->compared. Call them after a call of the client has succeeded. Nodes have --timeout to respond, or 2 seconds by
 * default. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Returns true if the nodes are on several branches, or if silent nodes leave that open. */
bool ctl_may_be_forked(const struct ctl_options *o, const struct novakms *client);
/* For a command that is about to send data. Restricts the client to the members that are registered at --server, and
 * to the nodes that responded. Refuses if those are on several branches, or lack a later generation that a silent node
 * may use: prints how to proceed, and returns the exit code. If no serving node responds within the default, the nodes
 * get the client's usual timeout. */
enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, struct novakms *client);
/* For a command that has its result. Warns of a fork, also of one that a silent node may hide. */
void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client);
