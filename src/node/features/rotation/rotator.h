/* SPDX-License-Identifier: Apache-2.0 */
/* Drives core/rotation on a node (docs/reference/generations.md). A thread reads the KMSGenerations
 * contract, polls the members' generations, fetches the secrets that this node lacks, and creates new ones.
 * The state itself is in the key ring (keys/generations.h), where the rest of the node finds it. A
 * development node and a node without the contract have no thread.
 *
 * Any thread may call these functions, except that one thread calls _init, _start, _stop and _close.
 *
 * In each tick (KMS_NODE_TICK_SECONDS), KMSGenerations costs one eth_call, and the KMS app's versions one
 * more. While an append is expected or unconfirmed, the node reads the contract every few seconds. */
#pragma once

#include "cluster/cluster.h"
#include "features/recovery/recovery.h"
#include "keys/generations.h"
#include "registry/chain.h"

struct rotator; /* Opaque. */

/* All pointers are borrowed until rotator_close. */
struct rotator_cfg {
    const struct state_shared *shared;
    struct state_status *status;
    struct recovery *recovery;
    uint32_t threshold;           /* Of custodians; 0 if the build lists none. */
    uint8_t pin[KEYS_HASH_BYTES]; /* The hash of the build's pinned generation; all zero: none. */
    const struct rotation_review *review; /* NULL unless the build is strict. */
    /* Reports why missing generations keep the node from serving, or NULL. It runs under this module's
     * lock. */
    void (*reason_cb)(void *ctx, const char *reason);
    void *ctx;
    bool is_development; /* There is no chain: the node appends generations itself. */
    /* For a development node. Makes a generation durable before it is used. Errors set *why. */
    RC(*store_cb)
    (void *ctx, const struct generation_entry *entry,
     const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why);
    void *store_ctx;
};

/* Creates an object that the caller owns; *out is NULL on error. Copies cfg. NOMEM. */
RC rotator_init(struct rotator **out, const struct rotator_cfg *cfg);
/* Frees *rotator and sets it to NULL. Call it after rotator_stop, when the cluster and the server are
 * closed. Accepts NULL in *rotator. */
void rotator_close(struct rotator **rotator);

/* What a node on chain adds. The pointers are borrowed until rotator_stop. */
struct rotator_network {
    struct cluster *cluster;
    struct registry_service *registry;
    struct registry_chain_cfg chain; /* Set its stop flag before rotator_stop. */
    const char *odyn_url;
    uint32_t tick_ms;  /* Between reads of the contract while no rotation is in progress. */
    uint64_t fresh_ms; /* A read shows for this long that the newest generation is not retired. */
    /* With approval on, it shows that only if its block is at most this old by the hypervisor's clock. 0: off. */
    uint64_t block_age_ms_max;
};
/* Starts the thread if the node has the contract. BAD_CONFIG with *why, NOMEM. */
RC rotator_start(struct rotator *self, const struct rotator_network *network, struct status *why);
/* Ends the waits of rotator_confirm_root, and joins the thread. Call it after cluster_cancel. Accepts NULL,
 * and a rotator that was not started. */
void rotator_stop(struct rotator *self);

/* Call it with each confirmed masterSecretHash, which may be zero, before the node acts on that hash. Unless
 * the node uses that secret, it blocks until there is a recent read of the contract, so that the node knows whether
 * the secret was rotated. UNAVAILABLE with *why if the read fails. */
RC rotator_confirm_root(struct rotator *self, const uint8_t hash[static KEYS_HASH_BYTES],
                        struct status *why);
/* Call it before the node uses another master secret. reason_cb has run for that secret when it returns. */
void rotator_use_root(struct rotator *self, const uint8_t hash[static KEYS_HASH_BYTES]);
/* Takes the result of a poll (cluster_cfg.report_cb). Does not block. */
void rotator_take_report(struct rotator *self, const struct cluster_report *report);
/* Returns true if the member's newest generation of that root passes keys_generation_is_on_branch. Release 0.2.0
 * does not name it in its messages; with a zero hash, the member's latest report must pass. The caller must not
 * hold the store's lock. */
bool rotator_shares_branch(struct rotator *self, const struct wallet *member,
                           const uint8_t root[static KEYS_HASH_BYTES],
                           const uint8_t newest[static KEYS_HASH_BYTES]);
/* Returns this node's version in the registry, or 0 if it is not known. */
uint64_t rotator_version_id(struct rotator *self);

/* A summary for the pages. In the numbers and hashes, 0 means none. */
struct rotator_view {
    struct wallet contract; /* Zero: none. */
    bool is_complete;
    uint32_t newest;
    uint8_t newest_hash[KEYS_HASH_BYTES];
    uint8_t pin[KEYS_HASH_BYTES];
    uint32_t entry_count;
    uint32_t missing;   /* The lowest. */
    uint32_t detached;  /* The lowest. */
    uint32_t off_chain; /* The lowest in use whose entry the chain lacks. */
    uint32_t pending;   /* The fields up to `progress` describe it. */
    bool is_ready;
    bool is_on_chain;
    struct rotation_progress progress;
    struct status
        failure; /* Of the last read of the contract; the text is empty after a success. */
};
/* Fills *out. The caller must not hold the store's lock. */
void rotator_view(struct rotator *self, struct rotator_view *out);
