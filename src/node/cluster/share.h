/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the master secret to members that request it. A dedicated thread reads the registry for
 * each request, and encrypts the secret to the member's ephemeral key. For a member that sent none, Odyn
 * encrypts it to the registered key. Both pass the same checks. Any thread. */
#pragma once

#include "cluster/answer.h"
#include "features/attestation/members.h"
#include "keys/ring.h"
#include "registry/chain.h"

#define SHARE_QUEUE_COUNT_MAX 32u

struct share; /* Opaque. */

struct share_cfg {
    struct registry_chain_cfg chain; /* Its pointers and odyn_url are borrowed until close. */
    const char *odyn_url;
    /* Any generation 0 in the ring may be sent to a member. core/adoption decides on later generations. */
    struct keys_ring *keys;
    /* Returns this node's version in the registry, or 0. Runs on this module's thread. */
    uint64_t (*version_id)(void *ctx);
    /* Borrowed until close. NULL: requesters are not checked. */
    struct attest_members *attest_members;
    /* Passes a copy of the result to the requesting worker. Runs on this module's thread. */
    void (*answer)(void *ctx, const struct share_question *ask, const struct share_answer *answer);
    void *ctx;
    struct admission *admission; /* Borrowed until close. NULL: approval is off. */
};

struct share_stats {
    uint64_t given_count;
    uint64_t refused_count; /* The requester is not authorized, or this node lacks that secret. */
    uint64_t failed_count;  /* The chain could not be read, or Odyn failed. */
};

/* Creates an object that the caller owns, and starts its thread. Opens no connection. On error,
 * *out is NULL and *why is set. BAD_CONFIG, NOMEM. */
RC share_init(struct share **out, const struct share_cfg *cfg, struct status *why);
/* Waits for a read in progress, stops the thread, frees *share and sets it to NULL. Drops queued
 * requests. Accepts NULL in *share. */
void share_close(struct share **share);

/* Queues a copy of a request. Returns false if the queue is full. Never blocks on the chain or
 * Odyn. */
bool share_ask(struct share *share, const struct share_question *ask);
void share_stats(struct share *share, struct share_stats *out);
