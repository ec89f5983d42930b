/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the collector: the node that accepts the custodians' shares when no node has the secret.
 * Each node decides on its own among the nodes that it reaches, so the rule must be deterministic.
 * Pure. */
#pragma once

#include "base/wallet.h"

struct recovery_candidate {
    struct wallet wallet;
    uint64_t instance_id;
    uint32_t collecting; /* From GetStatusResponse. 0: not a candidate. */
};

/* Returns the candidate with the most shares, so that a node that starts later does not take over.
 * A tie goes to the earliest registration. Returns NULL if there is no candidate. */
const struct recovery_candidate *recovery_choose(const struct recovery_candidate *at, size_t count);
