/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the anchor's entry from a custodian's approval permanent, because a recovery needs it. The approved code
 * can claim to have joined the cluster, so only code with a permanent entry vouches for it. One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

#define CTL_UNVOUCHED_TEXT                                                                       \
    "your approval of the serving code will lapse, and no older node confirms that a threshold " \
    "has approved it. If the other custodians do, run `novakmsctl anchor add 0xMEASUREMENT`."

/* Adds to *vouched the lapsing entries for which such a node reports a threshold of approvals, if it uses the
 * secrets of the shares in o->out. The nodes must have been asked. Blocks; a node that fails adds nothing. */
void ctl_vouch_collect(const struct ctl_options *o, struct ctl_nodes *nodes,
                       struct client_measurements *vouched);
/* For a node that has supplied a share: makes its code's entry permanent if `vouched` has it. Prints any error, and
 * returns the exit code. */
enum ctl_exit ctl_vouch_confirm(const struct ctl_options *o, const struct ctl_node *node,
                                const struct client_measurements *vouched);
