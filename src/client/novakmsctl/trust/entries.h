/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the entries of a KMSGenerations contract through --rpc-url. Blocks. One thread. */
#pragma once

#include "novakmsctl/trust/lines.h"

/* Reads the contract that a node's build names.
 * *out is static, and valid until the next call; it is empty for a build without the contract. Call
 * ctl_nodes_ask_rotation first. UNAVAILABLE if the node has no view, or the errors of chain.h; each with *why. */
RC ctl_entries_read(const struct ctl_options *o, const struct ctl_node *node,
                    const struct generation_list **out, struct status *why);
/* The same for given addresses, each of 20 bytes or empty. */
RC ctl_entries_read_at(const struct ctl_options *o, struct span kms_registry,
                       struct span kms_generations, const struct generation_list **out,
                       struct status *why);
