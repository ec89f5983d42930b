/* SPDX-License-Identifier: Apache-2.0 */
/* What a node that becomes ready asks of the other members. Each call blocks, within bounds of its
 * own, and runs on the driver's working thread only. On error the reason is one sentence. */
#pragma once

#include "bootstrap/bootstrap.h"
#include "registry/registry.h"

/* Who could take custodians' shares of a secret that nobody has. */
struct cluster_survey {
    struct bootstrap_hash wanted;
    struct bootstrap_peers peers; /* As ask gives them: same_count have that secret. */
    /* For each member: whether it responded, and these fields of its GetStatusResponse. */
    bool has_answered[REGISTRY_MEMBER_COUNT_MAX];
    uint32_t collecting[REGISTRY_MEMBER_COUNT_MAX];
    uint32_t collected_from[REGISTRY_MEMBER_COUNT_MAX];
};

/* members are the cluster's as the registry has them, without this node. */
struct cluster_questions {
    void *ctx;
    /* Which of them have a secret, in use or kept, and which of these the held one (zero: none is
     * held); and which one they have that is another. */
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
    /* Brings all data here. */
    RC(*snapshot)
    (void *ctx, const struct registry_members *members, struct status *why);
};
