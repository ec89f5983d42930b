/* SPDX-License-Identifier: Apache-2.0 */
/* What the source files of PeerService share. Private to this module. */
#pragma once

#include "cluster/answer.h"
#include "dispatch/method.h"

/* A waiting request for the master secret. It lives in its call's arena. */
struct share_wait {
    struct share_wait *next;
    struct peer_service *peer;
    struct rpc_call *call;
    ProtobufCClosure closure;
    uint64_t id;
    uint8_t wanted_hash[REPLICA_HASH_BYTES];
};

struct peer_service {
    struct peer_service_cfg cfg;
    struct dispatch_waits waits;
    struct auth_limiter *share_limiter;
    struct share_wait *shares;
    uint32_t share_count;
    uint64_t last_share_id;
};

static inline struct peer_service *peer_service_of(const struct method_call *m) {
    return m->env->workers[m->worker_idx].peer;
}

/* Returns true if the request's sender has this node's KMSGenerations contract. */
bool peer_has_contract(const struct peer_service *peer, const struct replica_state *sender);
/* Returns true unless the node must refuse the sender for its contracts or its branch. Otherwise
 * fails the call. */
bool peer_pass_generations(const struct peer_service *peer, struct rpc_call *call,
                           const struct replica_state *sender);
/* Fails a call, and audits PERMISSION_DENIED: the rules that depend on a request are not in its row. */
void peer_fail(const struct peer_service *peer, struct rpc_call *call, const struct status *why);
void peer_fail_nomem(struct rpc_call *call);

/* The methods. */
void peer_pull(const struct method_call *m, const Novakms__V1__PullRequest *in,
               Novakms__V1__PullResponse_Closure closure);
void peer_get_digest(const struct method_call *m, const Novakms__V1__GetDigestRequest *in,
                     Novakms__V1__GetDigestResponse_Closure closure);
void peer_fetch(const struct method_call *m, const Novakms__V1__FetchMasterSecretRequest *in,
                Novakms__V1__FetchMasterSecretResponse_Closure closure);
void peer_vote(const struct method_call *m, const Novakms__V1__VoteRequest *in,
               Novakms__V1__VoteResponse_Closure closure);
