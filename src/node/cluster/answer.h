/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService on one worker: what this node answers to the cluster's other members. Pulls that find
 * nothing wait (long poll); the master secret is sealed on another thread. Made by the controlling
 * thread before the worker runs; then everything is on the worker's loop, but for the store's
 * signal.
 *
 * It is answered while the node serves no client too: each method says itself what it needs. */
#pragma once

#include "auth/limiter.h"
#include "cluster/message_vote.h"
#include "crypto/envelope.h"
#include "service/kms_methods.h"
#include "service/waits.h"

/* Long polls of one worker that wait at once; further ones are answered at once. */
#define PEER_POLL_COUNT_MAX 1024u
/* The memory that they hold together: a full vector takes about 2 MiB. */
#define PEER_POLL_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Sections of one page: past them it ends, with more to come. */
#define PEER_PAGE_STEPS_MAX 512u
/* Requests for the master secret that wait on one worker, and of one wallet in a minute. */
#define SHARE_WAIT_COUNT_MAX 16u
#define SHARE_PER_MINUTE 30u

/* Room for the sealed JSON text (peer.proto). */
#define SHARE_BYTES_MAX 1024

struct peer_service; /* Opaque. */

/* A request for the master secret, of a wallet that is a member by what the worker knows. */
struct share_question {
    uint32_t worker_idx;
    uint64_t id;
    struct wallet wallet;
    uint8_t wanted_hash[REPLICA_HASH_BYTES];
    uint8_t nonce[PEER_NONCE_BYTES];
};

struct share_answer {
    struct status why; /* OK, or why it is refused. */
    uint8_t sender_public_key[ENVELOPE_DER_BYTES];
    uint8_t seal_nonce[ENVELOPE_NONCE_BYTES];
    uint8_t sealed[SHARE_BYTES_MAX];
    size_t sealed_len;
};

struct peer_service_cfg {
    const struct service_shared *shared; /* Lent until close. */
    struct service_worker_cfg worker;
    struct peer_limits limits;
    struct peer_vote_check vote_check; /* Called on this loop. */
    uint32_t page_bytes_max;
    bool needs_tls13; /* TLS 1.2 shows the peers' wallets on the wire. */
    /* Takes in a request (copied), which is answered by peer_service_shared on this loop. False:
     * there are too many. NULL: this node gives none. */
    bool (*share)(void *ctx, const struct share_question *ask);
    /* A member was heard of: what is to be done next may have changed. May be NULL. */
    void (*heard)(void *ctx);
    void *ctx;
};

/* Gives *out, NULL on error. The connection's context (rpc_call_context) of every call must be a
 * struct service_caller. NOMEM, QUOTA, IO. */
RC peer_service_init(struct peer_service **out, const struct peer_service_cfg *cfg);
/* Lends the service to register with the server. */
ProtobufCService *peer_service_service(struct peer_service *peer);
/* On the loop: answers a request, unless its call has ended meanwhile. */
void peer_service_shared(struct peer_service *peer, uint64_t id, const struct share_answer *result);
/* Answers all long polls soon, because the node stops. Any thread. */
void peer_service_wake(struct peer_service *peer);
/* On the loop, or when it does not run any more: closes the timer. */
void peer_service_stop(struct peer_service *peer);
/* Takes *peer once the loop has closed its handles: frees, sets NULL. Accepts a closed one. */
void peer_service_close(struct peer_service **peer);
