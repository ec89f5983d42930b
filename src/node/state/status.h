/* SPDX-License-Identifier: Apache-2.0 */
/* The node's public status: one snapshot that GetStatus, ListNodes and the HTTP pages share. Any
 * thread. */
#pragma once

#include "keys/generations.h"
#include "registry/registry.h"
#include "replica/voters.h"
#include "state/shared.h"

#define STATE_HASH_BYTES 32

#define STATE_FORMER_COUNT_MAX 8

/* The hashes of the master secrets that the node keeps in addition to the current one. */
struct state_kept {
    uint8_t former[STATE_FORMER_COUNT_MAX][STATE_HASH_BYTES]; /* Oldest first. */
    size_t former_count;
    uint8_t next[STATE_HASH_BYTES]; /* Its hash is not on chain yet. All zero: none. */
};

#define STATE_UNPROVEN_APP_COUNT_MAX 32

/* An application's connections that called without proof of their enclave key. */
struct state_unproven {
    uint64_t app_id; /* 0: all applications after the first STATE_UNPROVEN_APP_COUNT_MAX. */
    uint64_t open_count;
    uint64_t total_count; /* Since the node started. */
};

/* Whether this build can decrypt what the node's own Odyn encrypts. */
enum state_scheme { STATE_SCHEME_UNCHECKED, STATE_SCHEME_KNOWN, STATE_SCHEME_UNKNOWN };

struct state_tee_key {
    bool is_required;
    enum state_scheme scheme;
    struct state_unproven apps[STATE_UNPROVEN_APP_COUNT_MAX + 1];
    size_t app_count;
};

/* What survives a restart of nova-kms --dev, as constant HTML for its page. Both are NULL on
 * chain. */
struct state_development {
    const char *secret;
    const char *data;
};

struct sources; /* ethereum/sources.h */

/* The initial status. Pointers are borrowed until state_status_close. */
struct state_status_cfg {
    struct state_readiness *readiness;
    struct state_store *kv;
    struct keys_ring *keys;        /* For the statement signer. NULL: there is none. */
    const struct sources *sources; /* NULL: the build has no chain sources. */
    const char *version;
    const char *url;      /* The node's own URL. Empty if not known yet; see the setters. */
    struct wallet wallet; /* This and master_hash are zero if not known yet. */
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct wallet
        kms_registry; /* The contract. A development node only names it in signed texts. */
    struct wallet app_registry;    /* The platform's contract; used in the same way. */
    struct wallet kms_generations; /* Zero: none. */
    uint8_t master_hash[STATE_HASH_BYTES];
    uint64_t started_at_ms; /* Monotonic. */
    const struct state_clock *clock;
    uint64_t tls_lifetime_s; /* The lifetime of a new TLS credential. */
    struct state_development development;
    bool requires_tee_key;
};

struct state_status; /* Opaque. */

/* Creates a status that the caller owns; *out is NULL on error. Copies cfg. NOMEM. */
RC state_status_init(struct state_status **out, const struct state_status_cfg *cfg);
/* Frees *status and sets it to NULL. Accepts NULL in *status. */
void state_status_close(struct state_status **status);

/* Copies the cluster's members. Call it after each read of the registry. */
void state_status_set_members(struct state_status *status, const struct registry_members *members);

/* Set the node's wallet as Odyn reports it, its URL in the registry (copied; at most
 * AUTH_URL_BYTES_MAX), and the hash of its master secret (zero for none). */
void state_status_set_wallet(struct state_status *status, const struct wallet *wallet);
/* Returns the node's wallet; zero until Odyn has reported it. */
struct wallet state_status_wallet(struct state_status *status);
void state_status_set_url(struct state_status *status, const char *url);
void state_status_set_master_hash(struct state_status *status,
                                  const uint8_t hash[static STATE_HASH_BYTES]);

/* Copies the hash. */
void state_status_master_hash(struct state_status *status, uint8_t hash[static STATE_HASH_BYTES]);

void state_status_set_kept(struct state_status *status, const struct state_kept *kept);

/* Sets the enclave's encryption key in DER, which is teePubkey on chain. */
void state_status_set_tee_pubkey(struct state_status *status, struct span der);
/* Sets the result of checking the runtime's encryption scheme. */
void state_status_set_scheme(struct state_status *status, enum state_scheme scheme);

#define STATE_ODYN_FAILURE_BYTES 256
/* Copies the error of the latest check of Odyn; "" after a success. */
void state_status_set_odyn(struct state_status *status, const char *failure);

/* Sets the fields of GetStatusResponse with these names. */
void state_status_set_collecting(struct state_status *status, uint32_t collecting,
                                 uint32_t collected_from);

/* How long the node's view of the chain lasts. Times are monotonic. All zero on a development node. */
struct state_chain_view {
    uint64_t stale_at_ms; /* From then on a refresh is overdue. */
    uint64_t expires_at_ms;
    struct status failure; /* Of a read since the last refresh, or empty. */
};
/* Both copy the view. */
void state_status_set_chain(struct state_status *status, const struct state_chain_view *view);
void state_status_chain(struct state_status *status, struct state_chain_view *out);

/* Sets the expiry of the current TLS credential; 0 if there is none. */
void state_status_set_tls(struct state_status *status, uint64_t not_after_unix_s);

/* Counts a connection of app_id (not 0) that calls without proof of its enclave key. Call
 * state_status_close_unproven with the same app_id when that connection closes. */
void state_status_open_unproven(struct state_status *status, uint64_t app_id);
void state_status_close_unproven(struct state_status *status, uint64_t app_id);

/* A snapshot of another member. Use url and error here: the pointers in view are no longer valid. */
struct state_member {
    struct replica_view view;
    char url[AUTH_URL_BYTES_MAX + 16];
    char error[REPLICA_ERROR_BYTES];
};

struct state_replication {
    struct replica_stats stats;
    struct consensus_stats consensus;
    struct voters_health health;
    enum replica_agreement agreement;
    struct status no_quorum; /* Of replica_can_agree; empty if the node has a majority. */
    bool in_service;
    bool is_held;        /* For a restore or a takeover. */
    bool awaits_restore; /* Held, and not for a takeover. */
    uint8_t hold[REPLICA_HOLD_BYTES];
    struct state_member *others;
    size_t other_count;
};

struct state_snapshot {
    struct wallet wallet;
    char url[AUTH_URL_BYTES_MAX + 1];
    uint8_t master_hash[STATE_HASH_BYTES];
    struct keys_origin origin; /* Of the secret with master_hash. */
    struct state_kept kept;
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len; /* 0: not known yet. */
    struct state_tee_key tee_key;
    bool serving;
    struct status why; /* Empty when serving. */
    uint64_t uptime_ms;
    uint64_t unix_ms; /* The time that requests use (clock.h). */
    uint64_t tls_not_after_unix_s;
    uint32_t collecting;
    uint32_t collected_from;
    bool is_operator;        /* The node itself is a member. */
    uint64_t member_count;   /* All members that the registry lists. */
    uint64_t unusable_count; /* Active instances that are not members (struct registry_listing). */
    char odyn_failure[STATE_ODYN_FAILURE_BYTES]; /* Empty unless the last check of Odyn failed. */
    /* The rest is zero until state_status_read_store. */
    uint8_t writer[STORE_WRITER_BYTES];
    struct store_stats store;
    struct store_stats own_records; /* The part of `store` that is the cluster's own. */
    struct state_replication replication;
};

/* Returns the configuration, borrowed. Take url, wallet and master_hash from the snapshot
 * instead. */
const struct state_status_cfg *state_status_cfg(const struct state_status *status);
/* Takes a snapshot. now_ms is monotonic. */
void state_status_read(struct state_status *status, uint64_t now_ms, struct state_snapshot *out);
/* Completes a snapshot with what the store's lock guards. It takes the lock once, so the figures of a report
 * agree with each other. Copies the other members into the arena, unless that is NULL. Returns false if the
 * arena has no room for them. */
bool state_status_read_store(const struct state_shared *shared, struct arena *arena,
                             struct state_snapshot *out);

/* The statement signers, by generation. Zero for a generation that the node does not use. */
struct state_signers {
    struct wallet at[GENERATION_MAX + 1];
};
/* Copies the signers. The first call after a rotation derives the new generation's signer. */
void state_status_signers(struct state_status *status, struct state_signers *out);

/* Calls each(ctx, member) for every member until it returns false. It runs under the status lock,
 * so it must only copy. */
void state_status_each_member(struct state_status *status,
                              bool (*each)(void *ctx, const struct auth_instance *member),
                              void *ctx);
