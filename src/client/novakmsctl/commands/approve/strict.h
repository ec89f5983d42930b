/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of a custodian's decisions that concern "strict on". Call them after ctl_nodes_ask. They block, print any
 * error, and return the exit code. One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Before an approval. Requires --strict-rule if the anchor or a serving node is strict, unless the anchor has the code's
 * rule. Refuses a rule under which the cluster would lose a generation. */
enum ctl_exit ctl_strict_check_code(const struct ctl_options *o, struct ctl_nodes *nodes,
                                    const uint8_t *measurement);
/* Returns true if the node is strict, and can record a declaration, in service or not. */
bool ctl_strict_can_declare(const struct ctl_node *node);
/* Before the declaration that the generation with this hash is final. Checks that --void-through suits the nodes, and
 * that no node has a real successor. */
enum ctl_exit ctl_strict_check_final(const struct ctl_options *o, struct ctl_nodes *nodes,
                                     const uint8_t *hash);
