/* SPDX-License-Identifier: Apache-2.0 */
/* The state that all threads and features of a node share. */
#pragma once

#include "base/wallet.h"
#include "consensus/consensus.h"
#include "keys/apps.h"
#include "replica/replica.h"
#include "state/clock.h"
#include "state/durability.h"
#include "state/readiness.h"
#include "state/seal.h"
#include "state/served.h"
#include "state/store.h"

/* The frame limit between members: the largest possible record plus two full version vectors. */
#define PEER_FRAME_BYTES_MAX ((size_t)8 << 20)

struct audit;       /* audit/audit.h */
struct sources;     /* ethereum/sources.h */
struct state_owner; /* state/owner.h */

/* Set up before the workers start, unchanged while they run. */
struct state_shared {
    struct state_store *kv;
    struct replica *replica;                 /* Guarded by kv's lock. */
    struct consensus *consensus;             /* Guarded by the same lock. */
    atomic_bool *is_stopping;                /* Long polls end at once. */
    const struct state_readiness *readiness; /* Decides if a write may proceed after a wait. */
    struct keys_ring *keys;
    /* The workers' initial master secret. Zero: none until dispatch_runner_use_secret. */
    uint8_t secret_hash[KEYS_HASH_BYTES];
    const struct state_clock *clock;
    bool is_on_chain;        /* False in a development node. */
    struct sources *sources; /* NULL: the build has no chain sources. */
    uint64_t kms_app_id;
    const struct state_served *served; /* NULL: all apps. */
    uint64_t chain_id;                 /* This and the next are the domain of statements. */
    struct wallet kms_registry;
    struct state_owner *owner; /* KMSRegistry's. */
    struct wallet app_registry;
    bool is_on_app_registry;       /* It is an AppRegistry, not the platform's. */
    struct wallet kms_generations; /* The contract. Zero: none. */
    /* Members must have the same contract, because the cluster has or may have rotated. NULL: never. */
    atomic_bool *requires_generations;
    /* rotator_shares_branch, with branch_ctx. NULL: every member does. */
    bool (*shares_branch_cb)(void *ctx, const struct wallet *member, const uint8_t *root,
                             const uint8_t *newest);
    void *branch_ctx;
    uint64_t value_bytes_max;
    uint64_t rate_limit_per_minute; /* Only reported here. 0: off. */
    uint64_t read_wait_ms;
    struct state_durability_stats *durability_stats;
    struct audit *audit; /* NULL: auditing is off. */
};
