/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService on one worker: serves the requests of the cluster's other members. A pull that finds
 * nothing new waits (long poll). The master secret is encrypted on another thread (share.h). The
 * main thread creates the service before the worker starts. After that everything runs on the
 * worker's loop, except for the store's change notification.
 *
 * Members are served even while the node is not ready for clients; each method checks its own
 * preconditions. */
#pragma once

#include "auth/limiter.h"
#include "cluster/message_vote.h"
#include "crypto/envelope.h"
#include "crypto/eth.h"
#include "dispatch/call.h"
#include "dispatch/waits.h"

/* The most long polls that wait on one worker. Further pulls return at once. */
#define PEER_POLL_COUNT_MAX 1024u
/* The memory limit for all of them. A full version vector takes about 2 MiB. */
#define PEER_POLL_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* The most critical sections per page. The page then ends with `more` set. */
#define PEER_PAGE_STEPS_MAX 512u
/* Limits on requests for the master secret: waiting per worker, and per wallet per minute. */
#define SHARE_WAIT_COUNT_MAX 16u
#define SHARE_PER_MINUTE 30u

/* Capacity for the encrypted JSON text (peer.proto). */
#define SHARE_BYTES_MAX 1024

struct admission;
struct state_status;
struct peer_service; /* Opaque. */

/* A request for the master secret, from a wallet that is a member in the worker's cached view. */
struct share_question {
    uint32_t worker_idx;
    uint64_t id;
    struct wallet wallet;
    uint8_t wanted_hash[REPLICA_HASH_BYTES];
    uint8_t
        root[REPLICA_HASH_BYTES]; /* The master secret that the member's state names, or zero. */
    uint8_t nonce[PEER_NONCE_BYTES];
    bool has_contract;                    /* The member has this node's KMSGenerations contract. */
    bool has_ephemeral_key;               /* Nodes up to 0.2.0 send none. */
    struct envelope_public ephemeral_key; /* `wallet` has signed it for this request. */
};

struct share_answer {
    struct status why; /* OK, or the reason for the refusal. */
    uint8_t sender_public_key[ENVELOPE_DER_BYTES];
    uint8_t seal_nonce[ENVELOPE_NONCE_BYTES];
    uint8_t sealed[SHARE_BYTES_MAX];
    size_t sealed_len;
    bool is_ephemeral; /* sender_public_key is an ephemeral key, and key_signature is set. */
    struct eth_signature key_signature;
};

struct peer_service_cfg {
    const struct state_shared *shared; /* Borrowed until close. */
    struct dispatch_worker_cfg worker;
    struct admission *admission; /* Borrowed until close. NULL: approval is off. */
    struct state_status *status; /* Has this node's wallet. Borrowed until close. */
    struct peer_limits limits;
    struct peer_vote_check vote_check; /* Called on this loop. */
    uint32_t page_bytes_max;
    bool needs_tls13; /* TLS 1.2 exposes the peers' wallets on the wire. */
    /* Queues a copy of a request; the result arrives through peer_service_shared on this loop.
     * Returns false if the queue is full. NULL if this node does not hand out secrets. */
    bool (*share)(void *ctx, const struct share_question *ask);
    /* Signals that a member's request may have given the replica new work. May be NULL. */
    void (*heard)(void *ctx);
    void *ctx;
};

/* Creates a service that the caller owns; *out is NULL on error. The connection context
 * (rpc_call_context) of every call must be a struct dispatch_caller. NOMEM, QUOTA, IO. */
RC peer_service_init(struct peer_service **out, const struct peer_service_cfg *cfg);
/* On the loop: responds to a request for the master secret, unless its call has ended. */
void peer_service_shared(struct peer_service *peer, uint64_t id, const struct share_answer *result);
/* Makes all long polls return soon, because the node is stopping. Any thread. */
void peer_service_wake(struct peer_service *peer);
/* Closes the timer. Call it on the loop, or after the loop has stopped. */
void peer_service_stop(struct peer_service *peer);
/* Frees *peer and sets it to NULL. Call it after the loop has closed its handles. Accepts NULL in
 * *peer. */
void peer_service_close(struct peer_service **peer);
