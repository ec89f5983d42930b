/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService.Vote: passes a request from another member's proposer to this node's voter. */
#include "cluster/answer_internal.h"
#include "state/moment.h"

static RC serve(const struct peer_service *peer, const struct consensus_incoming *incoming,
                struct arena *arena, struct consensus_response *response) {
    const struct state_shared *shared = peer->cfg.shared;
    struct consensus_env env = { .replica = shared->replica };
    env.store = state_lock_now(shared, &env.now);
    uint64_t epoch = replica_voters_epoch(shared->replica);
    struct rc rc = consensus_serve(shared->consensus, &env, incoming, arena, response);
    bool has_new_voters = replica_voters_epoch(shared->replica) != epoch;
    state_store_unlock(shared->kv, has_new_voters);
    if (has_new_voters && peer->cfg.heard != NULL) {
        peer->cfg.heard(peer->cfg.ctx);
    }
    return rc;
}

void peer_vote(const struct method_call *m, const Novakms__V1__VoteRequest *in,
               Novakms__V1__VoteResponse_Closure closure) {
    const struct peer_service *peer = peer_service_of(m);
    struct rpc_call *call = m->rpc;
    const struct dispatch_caller *caller = rpc_call_context(call);
    struct arena *arena = rpc_call_arena(call);
    struct consensus_incoming incoming = { .from = caller->wallet };
    struct status why;
    if (!peer_vote_request_in(in, &peer->cfg.vote_check, arena, &incoming.request, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    if (!peer_pass_generations(peer, call, &incoming.request.state)) {
        return;
    }
    struct consensus_response response;
    Novakms__V1__VoteResponse out = NOVAKMS__V1__VOTE_RESPONSE__INIT;
    if (serve(peer, &incoming, arena, &response).err != E_OK ||
        peer_vote_response_out(&response, arena, &out).err != E_OK) {
        peer_fail_nomem(call);
        return;
    }
    closure(&out, call);
}
