/* SPDX-License-Identifier: Apache-2.0 */
/* The node's public status: one snapshot that GetStatus, ListNodes and the HTTP pages share. Any
 * thread. */
#pragma once

#include "keys/generations.h"
#include "registry/registry.h"
#include "state/clock.h"
#include "state/readiness.h"
#include "state/store.h"

#define SERVICE_HASH_BYTES 32

#define SERVICE_FORMER_COUNT_MAX 8

/* The hashes of the master secrets that the node keeps in addition to the current one. */
struct service_kept {
    uint8_t former[SERVICE_FORMER_COUNT_MAX][SERVICE_HASH_BYTES]; /* Oldest first. */
    size_t former_count;
    uint8_t next[SERVICE_HASH_BYTES]; /* Its hash is not on chain yet. All zero: none. */
};

#define SERVICE_UNPROVEN_APP_COUNT_MAX 32

/* An application's connections that called without proof of their enclave key. */
struct service_unproven {
    uint64_t app_id; /* 0: all applications after the first SERVICE_UNPROVEN_APP_COUNT_MAX. */
    uint64_t open_count;
    uint64_t total_count; /* Since the node started. */
};

/* Whether this build can decrypt what the node's own Odyn encrypts. */
enum service_scheme { SERVICE_SCHEME_UNCHECKED, SERVICE_SCHEME_KNOWN, SERVICE_SCHEME_UNKNOWN };

struct service_tee_key {
    bool is_required;
    enum service_scheme scheme;
    struct service_unproven apps[SERVICE_UNPROVEN_APP_COUNT_MAX + 1];
    size_t app_count;
};

/* What survives a restart of nova-kms --dev, as constant HTML for its page. Both are NULL on
 * chain. */
struct service_development {
    const char *secret;
    const char *data;
};

/* The initial status. Pointers are borrowed until service_status_close. */
struct service_status_cfg {
    struct service_readiness *readiness;
    struct service_kv *kv;
    struct keys_ring *keys; /* For the statement signer. NULL: there is none. */
    const char *version;
    const char *url;      /* The node's own URL. Empty if not known yet; see the setters. */
    struct wallet wallet; /* This and master_hash are zero if not known yet. */
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct wallet
        kms_registry; /* The contract. A development node only names it in signed texts. */
    struct wallet app_registry;    /* The platform's contract; used in the same way. */
    struct wallet kms_generations; /* Zero: none. */
    uint8_t master_hash[SERVICE_HASH_BYTES];
    uint64_t started_at_ms; /* Monotonic. */
    const struct service_clock *clock;
    uint64_t tls_lifetime_s; /* The lifetime of a new TLS credential. */
    struct service_development development;
    bool requires_tee_key;
};

struct service_status; /* Opaque. */

/* Creates a status that the caller owns; *out is NULL on error. Copies cfg. NOMEM. */
RC service_status_init(struct service_status **out, const struct service_status_cfg *cfg);
/* Frees *status and sets it to NULL. Accepts NULL in *status. */
void service_status_close(struct service_status **status);

/* Copies the cluster's members. Call it after each read of the registry. */
void service_status_set_members(struct service_status *status,
                                const struct registry_members *members);

/* Set the node's wallet as Odyn reports it, its URL in the registry (copied; at most
 * AUTH_URL_BYTES_MAX), and the hash of its master secret (zero for none). */
void service_status_set_wallet(struct service_status *status, const struct wallet *wallet);
/* Returns the node's wallet; zero until Odyn has reported it. */
struct wallet service_status_wallet(struct service_status *status);
void service_status_set_url(struct service_status *status, const char *url);
void service_status_set_master_hash(struct service_status *status,
                                    const uint8_t hash[static SERVICE_HASH_BYTES]);

/* Copies the hash. */
void service_status_master_hash(struct service_status *status,
                                uint8_t hash[static SERVICE_HASH_BYTES]);

void service_status_set_kept(struct service_status *status, const struct service_kept *kept);

/* Sets the enclave's encryption key in DER, which is teePubkey on chain. */
void service_status_set_tee_pubkey(struct service_status *status, struct span der);
/* Sets the result of checking the runtime's encryption scheme. */
void service_status_set_scheme(struct service_status *status, enum service_scheme scheme);

/* Sets the fields of GetStatusResponse with these names. */
void service_status_set_collecting(struct service_status *status, uint32_t collecting,
                                   uint32_t collected_from);

/* How long the node's view of the chain lasts. Times are monotonic. All zero on a development node. */
struct service_chain_view {
    uint64_t stale_at_ms; /* From then on a refresh is overdue. */
    uint64_t expires_at_ms;
    struct status failure; /* Of a read since the last refresh, or empty. */
};
/* Both copy the view. */
void service_status_set_chain(struct service_status *status, const struct service_chain_view *view);
void service_status_chain(struct service_status *status, struct service_chain_view *out);

/* Sets the expiry of the current TLS credential; 0 if there is none. */
void service_status_set_tls(struct service_status *status, uint64_t not_after_unix_s);

/* Counts a connection of app_id (not 0) that calls without proof of its enclave key. Call
 * service_status_close_unproven with the same app_id when that connection closes. */
void service_status_open_unproven(struct service_status *status, uint64_t app_id);
void service_status_close_unproven(struct service_status *status, uint64_t app_id);

struct service_snapshot {
    struct wallet wallet;
    char url[AUTH_URL_BYTES_MAX + 1];
    uint8_t master_hash[SERVICE_HASH_BYTES];
    struct keys_origin origin; /* Of the secret with master_hash. */
    struct service_kept kept;
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len; /* 0: not known yet. */
    struct service_tee_key tee_key;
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
    uint8_t writer[STORE_WRITER_BYTES];
    struct store_stats store;
};

/* Returns the configuration, borrowed. Take url, wallet and master_hash from the snapshot
 * instead. */
const struct service_status_cfg *service_status_cfg(const struct service_status *status);
/* Takes a snapshot. now_ms is monotonic. */
void service_status_read(struct service_status *status, uint64_t now_ms,
                         struct service_snapshot *out);

/* The statement signers, by generation. Zero for a generation that the node does not use. */
struct service_signers {
    struct wallet at[GENERATION_MAX + 1];
};
/* Copies the signers. The first call after a rotation derives the new generation's signer. */
void service_status_signers(struct service_status *status, struct service_signers *out);

/* Calls each(ctx, member) for every member until it returns false. It runs under the status lock,
 * so it must only copy. */
void service_status_each_member(struct service_status *status,
                                bool (*each)(void *ctx, const struct auth_instance *member),
                                void *ctx);
