/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the anchor's entry from a custodian's approval permanent, because a recovery needs it. The approved code
 * can claim to have joined the cluster, so only code with a permanent entry vouches for it. One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

#define CTL_UNVOUCHED_TEXT                                                                       \
    "your approval of the serving code will lapse, and no older node confirms that a threshold " \
    "has approved it. If the other custodians do, run `novakmsctl anchor add 0xMEASUREMENT`."

struct ctl_vouched {
    struct client_measurements
        code;            /* Entries that lapse, and have had a threshold of approvals. */
    struct status doubt; /* Why a node's report of that threshold was last ignored. */
};

/* Adds the lapsing entries for which such a node reports a threshold of approvals, if it uses the secrets of the last
 * sync and of the shares in o->out. Call it before a fetch, which replaces their texts. The nodes must have been asked.
 * Blocks; a node that fails adds nothing. */
void ctl_vouch_collect(const struct ctl_options *o, struct ctl_nodes *nodes,
                       struct ctl_vouched *vouched);
/* For a node that has supplied a share: makes its code's entry permanent if `vouched` has it. Prints any error, and
 * returns the exit code. */
enum ctl_exit ctl_vouch_confirm(const struct ctl_options *o, const struct ctl_node *node,
                                const struct ctl_vouched *vouched);
