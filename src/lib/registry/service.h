/* SPDX-License-Identifier: Apache-2.0 */
/* The node's registry thread. It owns the blocking source, looks up wallets for the workers, and
 * maintains the member list, so workers never block on the registry. The functions may be called
 * from any thread, except that init and close must not overlap with other calls.
 *
 * The service prefetches. Every refresh_ms it reads the member list and all wallets in use in a
 * single request, because a source can look up a thousand wallets for the cost of one. Lookups
 * are served from these results, and recent askers are notified when a wallet changes. Only
 * wallets that were not requested recently are read on demand. If the chain sources' budget
 * (ethereum/budget.h) allows no such read, they join the next one. */
#pragma once

#include "base/siphash.h"
#include "registry/living.h"
#include "registry/registry.h"

#define REGISTRY_SERVICE_QUEUE_COUNT_MAX 65536u
/* The most askers that can wait for one wallet: one for each worker, and a few more. */
#define REGISTRY_SERVICE_ASKER_COUNT_MAX 16

struct registry_service; /* Opaque. */

struct registry_service_cfg {
    uint32_t refresh_count_max; /* Capacity for wallets in use, queued or cached. */
    /* Capacity for unknown wallets. Both range from 1 to REGISTRY_SERVICE_QUEUE_COUNT_MAX. */
    uint32_t unknown_count_max;
    uint32_t unknown_http_count_max; /* Capacity for the HTTP API's unknown wallets. May be 0. */
    uint32_t refresh_ms;             /* The prefetch interval. 0: the source's default. */
    uint32_t reuse_ms;               /* How long the result for any other wallet is reused. */
    /* How long lookups fail immediately after a failed read. Does not apply to PEER errors,
     * which may concern only one wallet. */
    uint32_t failure_hold_ms;
    uint32_t members_ttl_ms; /* An older member list is not returned. */
    uint8_t hash_key[SIPHASH_KEY_BYTES];
    /* Returns false if a connection of this member must not count as hearing from it. Runs on the service's
     * thread, under its lock. NULL: every connection counts. */
    bool (*prefers_cb)(void *ctx, const struct wallet *wallet);
    void *ctx;
};

/* Creates a service that the caller owns, and starts its thread; *out is NULL on error. On
 * success, takes ownership of *source and sets it to NULL. BAD_CONFIG, NOMEM. */
RC registry_service_init(struct registry_service **out, struct registry **source,
                         const struct registry_service_cfg *cfg);
/* Waits for the current read, stops the thread, closes the source, frees *service and sets it to
 * NULL. Queued lookups are dropped, and no callback runs after it returns. Accepts a closed
 * service. Must not be called from a callback. */
void registry_service_close(struct registry_service **service);

/* Runs on the registry thread: it should copy the result, post it to its own loop, and return.
 * Exactly one of facts and why is NULL. All arguments are borrowed during the call. */
typedef void (*registry_answer_cb)(void *ctx, const struct wallet *wallet,
                                   const struct auth_facts *facts, const struct status *why);

/* Refreshes of wallets in use have priority over unknown wallets. Lookups of unknown wallets
 * have a budget, measured in load on the source's upstream server. The HTTP API has a separate
 * budget, so that neither protocol can starve the other. */
enum registry_urgency { REGISTRY_REFRESH, REGISTRY_UNKNOWN, REGISTRY_UNKNOWN_HTTP };
#define REGISTRY_URGENCY_COUNT 3

struct registry_asker {
    registry_answer_cb answer_cb;
    void *ctx;
};

/* Queues a lookup, and never blocks on the source. Copies wallet. Every accepted lookup gets one
 * callback, unless the service is closed first. While the asker keeps requesting the wallet, it
 * also gets a callback whenever the wallet's facts change. QUOTA, with no callback, if the queue
 * for this urgency is full or the wallet has too many askers. */
RC registry_service_ask(struct registry_service *service, const struct wallet *wallet,
                        enum registry_urgency urgency, struct registry_asker asker);

/* Copies the latest member list, and never blocks on the source. UNAVAILABLE with *why if there
 * is no list yet, or it is older than members_ttl_ms. */
RC registry_service_members(struct registry_service *service, struct registry_members *out,
                            struct status *why);
/* Copies some listed instances that are not tracked, and returns their number. The selection
 * changes with every read of the list. The node probes them periodically, so that no live
 * instance is missed forever. */
size_t registry_service_others(struct registry_service *service, struct registry_members *out);
/* Records that the instance with this wallet is alive, which gives it priority for tracking. An
 * instance that has a connection to this node is recorded automatically. */
void registry_service_hear(struct registry_service *service, const struct wallet *wallet);
/* Records that the instance runs, so that it is not silent. That gives it no priority. */
void registry_service_note_alive(struct registry_service *service, const struct wallet *wallet);
/* Records that this node cannot tell which instances run. None is silent for the next REGISTRY_SILENT_MS. */
void registry_service_note_deaf(struct registry_service *service);
/* Copies the instances of the latest member list that have been silent for a long time. */
void registry_service_silent(struct registry_service *service, struct registry_silent *out);

/* Looks up an app, whose id must not be 0. The result was read within twice refresh_ms. Never blocks: while the
 * app is being read, it returns UNAVAILABLE with *why, and the client retries. Safe for input from
 * unauthenticated clients (registry/signatures.h). */
RC registry_service_app(struct registry_service *service, uint64_t app_id, struct registry_app *out,
                        struct status *why);
/* Returns OK if the signer has signed the text as a personal message (EIP-191), with its key or, as a
 * contract, by EIP-1271; DENIED if not. Never blocks: while a contract is being asked, it returns UNAVAILABLE
 * with *why, and the client retries. Safe for input from unauthenticated clients (registry/signatures.h).
 * service may be NULL if the signer is no contract. */
RC registry_service_verify(struct registry_service *service, const struct registry_signer *signer,
                           struct span text, struct span signature, struct status *why);

/* For /metrics. */
struct registry_service_stats {
    uint32_t queued_count;
    uint64_t read_count;    /* Reads of the source. */
    uint64_t lookup_count;  /* Wallets in those reads. */
    uint64_t reused_count;  /* Lookups served without a read. */
    uint64_t failed_count;  /* Failed reads of the source, including member lists. */
    struct status failure;  /* The latest failure. */
    uint64_t refused_count; /* Lookups refused with QUOTA. */
};
void registry_service_stats(struct registry_service *service, struct registry_service_stats *out);
