/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the entries of the KMSGenerations contract that a node's build names, through --rpc-url. Blocks. One thread. */
#pragma once

#include "novakmsctl/trust/lines.h"

/* *out is static, and valid until the next call; it is empty for a build without the contract. Call
 * ctl_nodes_ask_rotation first. UNAVAILABLE if the node has no view, or the errors of chain.h; each with *why. */
RC ctl_entries_read(const struct ctl_options *o, const struct ctl_node *node,
                    const struct generation_list **out, struct status *why);
