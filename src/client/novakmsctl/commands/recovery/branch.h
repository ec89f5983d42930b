/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a share from a node on another branch of generations (docs/reference/generations.md). If the node's
 * newest generation is an attacker's, the share may be of the cluster's real generation. The decision rests on
 * the chain and on the share's text, because an attacker controls which entries a deceived node skips or misses,
 * and a node of 0.3.0 reports no hash. One thread. */
#pragma once

#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/trust/nodes.h"

/* Returns CTL_DONE if the share is known to be on the branch of the node's newest generation, or if
 * --confirm-generation has that generation's hash; *is_confirmed says whether it has. Otherwise prints an error.
 * Both servers of --chain-rpc must support the result. The node must have responded, and file->fields must name
 * the cluster's app, even if the share has no text. Unless `rule` is NULL, it decides instead, and nothing can be
 * confirmed. */
enum ctl_exit ctl_branch_check(const struct ctl_options *o, const struct ctl_node *node,
                               const struct ctl_share_file *file, const struct custody_rule *rule,
                               bool *is_confirmed);
