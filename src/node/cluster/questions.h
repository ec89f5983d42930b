/* SPDX-License-Identifier: Apache-2.0 */
/* The requests that a starting node makes to the other members. Each call blocks for a bounded
 * time, and runs only on the driver's worker thread. On error, *why has a one-sentence reason. */
#pragma once

#include "bootstrap/bootstrap.h"
#include "registry/registry.h"

/* Finds the members that could collect custodians' shares of a lost secret. */
struct cluster_survey {
    struct bootstrap_hash wanted;
    struct bootstrap_peers peers; /* As from `ask`: same_count members have the secret. */
    /* For each member: whether it responded, and these fields of its GetStatusResponse. */
    bool has_answered[REGISTRY_MEMBER_COUNT_MAX];
    uint32_t collecting[REGISTRY_MEMBER_COUNT_MAX];
    uint32_t collected_from[REGISTRY_MEMBER_COUNT_MAX];
};

/* `members` is the registry's list without this node. */
struct cluster_questions {
    void *ctx;
    /* Counts the members that have any secret, current or kept, and those that have `held` (zero if
     * this node has none). Also reports one other secret that a member has. */
    RC(*ask)
    (void *ctx, const struct registry_members *members, const struct bootstrap_hash *held,
     struct bootstrap_peers *out, struct status *why);
    RC(*survey)
    (void *ctx, const struct registry_members *members, struct cluster_survey *survey,
     struct status *why);
    /* Adds the master secret with that hash, which need not be on chain yet, to the node's ring. */
    RC(*fetch)
    (void *ctx, const struct registry_members *members, const struct bootstrap_hash *wanted,
     struct status *why);
    /* Waits until this node has a full copy of the data. */
    RC(*snapshot)
    (void *ctx, const struct registry_members *members, struct status *why);
};
