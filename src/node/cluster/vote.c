/* SPDX-License-Identifier: Apache-2.0 */
/* Carries this node's Vote requests to the other voters, and their responses back to the consensus module. */
#include <stdlib.h>

#include "base/log.h"
#include "cluster/internal.h"
#include "cluster/message_vote.h"
#include "state/moment.h"

/* One request, until its closure has run. */
struct vote_call {
    struct peer *peer;
    uint64_t ticket;
};

static void lock_env(const struct state_shared *shared, struct consensus_env *env) {
    env->replica = shared->replica;
    env->store = state_lock_now(shared, &env->now);
}

static void take_response(struct cluster *c, uint64_t ticket,
                          const struct consensus_response *response) {
    const struct state_shared *shared = c->cfg.shared;
    struct consensus_env env;
    lock_env(shared, &env);
    consensus_take_response(shared->consensus, &env, ticket, response);
    state_store_unlock(shared->kv, false);
    cluster_soon(c);
}

static bool is_genuine_cb(void *ctx, const struct store_remote *record, struct arena *arena) {
    (void)arena;
    return cluster_is_genuine(ctx, record);
}

static void on_vote(const Novakms__V1__VoteResponse *in, void *closure_data) {
    struct vote_call *call = closure_data;
    struct cluster *c = call->peer->cluster;
    const struct peer_vote_check check = { c->scratch_bytes, is_genuine_cb, c };
    struct consensus_response response;
    struct status why;
    bool has_response = in != NULL && cluster_response_fault(call->peer, in->state) == NULL;
    bool is_good = has_response && peer_vote_response_in(in, &check, &c->in, &response, &why);
    if (has_response && !is_good) {
        /* Event replication.vote: A member's response to a vote was invalid. */
        LOG_LIMITED(WARN, "replication.vote", "url=%s reason=\"%s\"", call->peer->url, why.text);
    }
    /* The master secret may have changed since the request. */
    take_response(c, call->ticket, is_good && cluster_admits(call->peer) ? &response : NULL);
    arena_reset(&c->in);
    free(call);
}

static RC send_request(struct cluster *c, const struct consensus_outgoing *outgoing) {
    struct peer *peer = cluster_find(c, &outgoing->to);
    ENSURE(cluster_unreachable(c, peer) == NULL, UNAVAILABLE);
    ENSURE(!peer->was_off_branch || cluster_shares_branch(peer, NULL), UNAVAILABLE);
    Novakms__V1__VoteRequest request = NOVAKMS__V1__VOTE_REQUEST__INIT;
    TRY(peer_vote_request_out(&outgoing->request, &c->out, &request));
    ProtobufCService *service =
        rpc_channel_service(peer->channel, &novakms__v1__peer_service__descriptor);
    ENSURE(service != NULL, NOMEM);
    struct vote_call *call = malloc(sizeof(*call));
    ENSURE(call != NULL, NOMEM);
    *call = (struct vote_call){ peer, outgoing->ticket };
    rpc_channel_set_timeout(peer->channel, outgoing->timeout_ms);
    novakms__v1__peer_service__vote(service, &request, on_vote, call);
    return OK;
}

uint64_t cluster_pump_votes(struct cluster *c) {
    const struct state_shared *shared = c->cfg.shared;
    struct consensus_env env;
    struct consensus_progress progress;
    struct consensus_outgoing outgoing;
    lock_env(shared, &env);
    consensus_step(shared->consensus, &env, &progress);
    bool has_request = consensus_next_request(shared->consensus, &env, &c->out, &outgoing);
    state_store_unlock(shared->kv, progress.has_changed);
    for (unsigned i = 0; has_request; i++) {
        if (send_request(c, &outgoing).err != E_OK) {
            take_response(c, outgoing.ticket, NULL);
            progress.next_at_ms = 0; /* The retry needs a timer. */
        }
        arena_reset(&c->out);
        if (i == VOTER_COUNT_MAX) {
            return 0;
        }
        lock_env(shared, &env);
        has_request = consensus_next_request(shared->consensus, &env, &c->out, &outgoing);
        state_store_unlock(shared->kv, false);
    }
    return progress.next_at_ms;
}
