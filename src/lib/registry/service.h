/* SPDX-License-Identifier: Apache-2.0 */
/* The node's registry thread: owns the blocking source, answers workers' questions about wallets,
 * and keeps the member list. Workers never wait for it. Functions are for any thread, _init and
 * _close for one.
 *
 * It reads ahead of need. Once in refresh_ms it asks the source for the member list and for all
 * wallets in use, at once: a source may answer a thousand questions for the price of one. Questions
 * are answered from what was read, and who asked for a wallet lately is told by itself when that
 * changes. Only wallets that were not asked for lately are read when somebody asks. */
#pragma once

#include "base/siphash.h"
#include "registry/living.h"
#include "registry/registry.h"

#define REGISTRY_SERVICE_QUEUE_COUNT_MAX 65536u
/* Askers that may wait for one wallet at once: one for each worker, and some. */
#define REGISTRY_SERVICE_ASKER_COUNT_MAX 16

struct registry_service; /* Opaque. */

struct registry_service_cfg {
    uint32_t refresh_count_max;      /* Wallets queued or remembered: of those in use, */
    uint32_t unknown_count_max;      /* and of unknown ones. 1 to
                                        REGISTRY_SERVICE_QUEUE_COUNT_MAX. */
    uint32_t unknown_http_count_max; /* And of unknown ones of the HTTP API; 0: none may ask. */
    uint32_t refresh_ms;             /* How often all that is in use is read; 0: source's. */
    uint32_t reuse_ms;        /* An answer about any other wallet serves again for so long. */
    uint32_t failure_hold_ms; /* After a failed read, questions get its reason for this long;
                                        but not when the answer itself was refused (class PEER),
                                        which may be about that one wallet. */
    uint32_t members_ttl_ms;  /* A member list older than this is not given out. */
    uint8_t hash_key[SIPHASH_KEY_BYTES];
};

/* Gives *out, NULL on error; starts the thread. Takes *source (sets it NULL) on success only.
 * BAD_CONFIG, NOMEM. */
RC registry_service_init(struct registry_service **out, struct registry **source,
                         const struct registry_service_cfg *cfg);
/* Takes *service: lets the read under way end, stops the thread, closes the source, sets NULL.
 * Questions still queued are dropped; no callback runs after it returns. Accepts a closed one. Not
 * from a callback. */
void registry_service_close(struct registry_service **service);

/* Runs ON THE REGISTRY THREAD: copy, post to the own loop, return. Exactly one of facts (found or
 * not) and why is NULL; both are lent for the call. */
typedef void (*registry_answer_cb)(void *ctx, const struct wallet *wallet,
                                   const struct auth_facts *facts, const struct status *why);

/* Refreshes of wallets in use go before unknown wallets. Those have a budget, of what their reads
 * cost whoever stands behind the source; those of the HTTP API have one of their own, so that
 * neither keeps the other waiting. */
enum registry_urgency { REGISTRY_REFRESH, REGISTRY_UNKNOWN, REGISTRY_UNKNOWN_HTTP };
#define REGISTRY_URGENCY_COUNT 3

struct registry_asker {
    registry_answer_cb answer_cb;
    void *ctx;
};

/* Queues a question; copies wallet. Each accepted question has one answer (but see close). After it
 * the asker may be told more, without asking, while it asks for the wallet now and then: that what
 * the registry says has changed. QUOTA when the queue for this urgency, or the room for askers of
 * this wallet, is full: then no answer comes. Never blocks for the source. */
RC registry_service_ask(struct registry_service *service, const struct wallet *wallet,
                        enum registry_urgency urgency, struct registry_asker asker);

/* Copies the latest member list. UNAVAILABLE with *why when there is none yet, or the latest
 * is older than members_ttl_ms. Never blocks for the source. */
RC registry_service_members(struct registry_service *service, struct registry_members *out,
                            struct status *why);
/* Copies some of those that are listed and not followed, others after each read of the list: to be called
 * now and then, so that none that lives is missed for good. Gives how many. */
size_t registry_service_others(struct registry_service *service, struct registry_members *out);
/* The instance with this wallet lives: it is followed before those that were not heard. Whoever has
 * a connection here is heard by that. */
void registry_service_hear(struct registry_service *service, const struct wallet *wallet);
/* Who is listed and was not heard for long, as of the latest member list. */
void registry_service_silent(struct registry_service *service, struct registry_silent *out);

/* Returns OK if the signer has signed the text as a personal message (EIP-191), with its key or, as a
 * contract, by EIP-1271; DENIED if not. Never blocks: while a contract is being asked, it returns UNAVAILABLE
 * with *why, and the client retries. Safe for input from unauthenticated clients (registry/signatures.h).
 * service may be NULL if the signer is no contract. */
RC registry_service_verify(struct registry_service *service, const struct registry_signer *signer,
                           struct span text, struct span signature, struct status *why);

/* For /metrics. */
struct registry_service_stats {
    uint32_t queued_count;
    uint64_t read_count;    /* Reads of the source, */
    uint64_t lookup_count;  /* wallets that it was asked for, */
    uint64_t reused_count;  /* and questions answered without. */
    uint64_t failed_count;  /* Failed reads of the source, member lists included, */
    struct status failure;  /* and why the latest of them did. */
    uint64_t refused_count; /* Questions refused with QUOTA. */
};
void registry_service_stats(struct registry_service *service, struct registry_service_stats *out);
