/* SPDX-License-Identifier: Apache-2.0 */
/* What the node tells anybody about itself: one snapshot that GetStatus, ListNodes and the HTTP
 * pages share. Any thread. */
#pragma once

#include "registry/registry.h"
#include "service/clock.h"
#include "service/kv.h"
#include "service/readiness.h"

#define SERVICE_HASH_BYTES 32

#define SERVICE_FORMER_COUNT_MAX 8

/* The hashes of master secrets that the node keeps beside the one in use. */
struct service_kept {
    uint8_t former[SERVICE_FORMER_COUNT_MAX][SERVICE_HASH_BYTES]; /* Longest out of use first. */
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

struct service_tee_key {
    bool is_required;
    struct service_unproven apps[SERVICE_UNPROVEN_APP_COUNT_MAX + 1];
    size_t app_count;
};

/* What outlives a node of nova-kms --dev, as constant HTML for its page. Both are NULL on chain. */
struct service_development {
    const char *secret;
    const char *data;
};

/* What a node starts with. Everything is lent until service_status_close. */
struct service_status_cfg {
    struct service_readiness *readiness;
    struct service_kv *kv;
    const char *version;
    const char *url;      /* The node's own. Empty: not known yet; as the next, see the setters. */
    struct wallet wallet; /* Zero: not known yet, as the hash. */
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct wallet
        kms_registry; /* The contract. A development node only names it in signed texts. */
    struct wallet app_registry; /* The platform's; likewise. */
    uint8_t master_hash[SERVICE_HASH_BYTES];
    uint64_t started_at_ms; /* Monotonic. */
    const struct service_clock *clock;
    uint64_t tls_lifetime_s; /* Of the credential, when it is made. */
    struct service_development development;
    bool requires_tee_key;
};

struct service_status; /* Opaque. */

/* Gives *out, NULL on error. Copies cfg. NOMEM. */
RC service_status_init(struct service_status **out, const struct service_status_cfg *cfg);
/* Takes *status: frees, sets NULL. Accepts a closed one. */
void service_status_close(struct service_status **status);

/* The cluster's members as the registry has them; copied. Called when they were read again. */
void service_status_set_members(struct service_status *status,
                                const struct registry_members *members);

/* The wallet that Odyn names, the URL that the registry has for it (copied; at most
 * AUTH_URL_BYTES_MAX), and the hash of the master secret that is held; zeros: none. */
void service_status_set_wallet(struct service_status *status, const struct wallet *wallet);
void service_status_set_url(struct service_status *status, const char *url);
void service_status_set_master_hash(struct service_status *status,
                                    const uint8_t hash[static SERVICE_HASH_BYTES]);

/* Copies the hash. */
void service_status_master_hash(struct service_status *status,
                                uint8_t hash[static SERVICE_HASH_BYTES]);

void service_status_set_kept(struct service_status *status, const struct service_kept *kept);

/* The DER of the enclave's encryption key, the on-chain teePubkey. */
void service_status_set_tee_pubkey(struct service_status *status, struct span der);

/* The fields of GetStatusResponse with these names. */
void service_status_set_collecting(struct service_status *status, uint32_t collecting,
                                   uint32_t collected_from);

/* Until when the TLS credential in use counts; 0: there is none. */
void service_status_set_tls(struct service_status *status, uint64_t not_after_unix_s);

/* Counts a connection of app_id (not 0) that calls without proof of its enclave key. Call
 * service_status_close_unproven with the same app_id when that connection closes. */
void service_status_open_unproven(struct service_status *status, uint64_t app_id);
void service_status_close_unproven(struct service_status *status, uint64_t app_id);

struct service_snapshot {
    struct wallet wallet;
    char url[AUTH_URL_BYTES_MAX + 1];
    uint8_t master_hash[SERVICE_HASH_BYTES];
    struct service_kept kept;
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len; /* 0: not known yet. */
    struct service_tee_key tee_key;
    bool serving;
    struct status why; /* Empty when serving. */
    uint64_t uptime_ms;
    uint64_t unix_ms; /* The date that requests use. */
    uint64_t tls_not_after_unix_s;
    uint32_t collecting;
    uint32_t collected_from;
    bool is_operator;        /* Whether the node itself is among the members. */
    uint64_t member_count;   /* All that the registry lists, */
    uint64_t unusable_count; /* and active instances that are none: see struct registry_listing. */
    uint8_t writer[STORE_WRITER_BYTES];
    struct store_stats store;
};

/* Lends the fixed part: all but url, wallet and master_hash, which the snapshot has. */
const struct service_status_cfg *service_status_cfg(const struct service_status *status);
/* Copies all of it; now_ms is monotonic. */
void service_status_read(struct service_status *status, uint64_t now_ms,
                         struct service_snapshot *out);
/* Calls each(ctx, member) for every member, under the lock that service_status_set_members takes:
 * it must only copy. Stops when it gives false. */
void service_status_each_member(struct service_status *status,
                                bool (*each)(void *ctx, const struct auth_instance *member),
                                void *ctx);
