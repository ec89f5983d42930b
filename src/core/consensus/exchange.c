/* SPDX-License-Identifier: Apache-2.0 */
/* Carries the rounds between nodes. This file batches the operations' asks into one request for
 * each voter, matches the responses to the rounds, and serves the requests of other nodes. Both
 * sides must have the same voter set. */
#include "consensus/exchange.h"

#include "consensus/internal.h"

/* After a failed request a voter is asked again with exponential backoff, up to 320 ms. */
#define RETRY_MIN_MS 5u
#define RETRY_DOUBLINGS_MAX 6u
/* A handover may take several ballot lifetimes: a slow link must not block changes of the voter set. */
#define HANDOVER_BALLOTS 4u

/* ---- Requests ---- */

static bool is_due(const struct consensus_op *op, uint32_t bit) {
    return op->state == OP_ASKING && (op->round.asked_mask & bit) == 0;
}

/* Adds the asks that the voter has not seen yet. If memory runs out, the rest wait for the next request. */
static void fill_asks(struct consensus *c, uint32_t voter_idx, struct arena *arena,
                      struct consensus_request *out) {
    uint32_t bit = UINT32_C(1) << voter_idx;
    size_t count = 0;
    for (const struct consensus_op *op = c->ops; op != NULL && count < c->cfg.batch_count_max;
         op = op->next) {
        count += is_due(op, bit) ? 1 : 0;
    }
    out->asks = count == 0 ? NULL : arena_take(arena, count * sizeof(*out->asks));
    size_t bytes = 0;
    for (struct consensus_op *op = c->ops;
         op != NULL && out->asks != NULL && out->ask_count < count; op = op->next) {
        if (!is_due(op, bit)) {
            continue;
        }
        struct consensus_ask *ask = &out->asks[out->ask_count];
        *ask = op->round.ask;
        bytes += proposal_bytes(&ask->proposal);
        if ((out->ask_count > 0 && bytes > CONSENSUS_BATCH_BYTES_MAX) ||
            proposal_move(&ask->proposal, arena).err != E_OK) {
            return;
        }
        op->round.asked_mask |= bit;
        op->round.awaited_mask |= bit;
        op->round.places[voter_idx] = (uint8_t)out->ask_count++;
    }
}

static bool is_self(const struct consensus *c, uint32_t voter_idx) {
    return voter_idx == c->voters.own_idx ||
           store_writer_is_of(c->incarnation, c->voters.at[voter_idx].incarnation);
}

bool consensus_next_request(struct consensus *c, const struct consensus_env *env,
                            struct arena *arena, struct consensus_outgoing *out) {
    consensus_refresh(c, env);
    for (uint32_t i = 0; i < c->voters.count; i++) {
        struct link *link = &c->links[i];
        if (link->ticket != 0 || env->now.mono_ms < link->retry_at_ms || is_self(c, i)) {
            continue;
        }
        struct consensus_request *request = &out->request;
        request->asks = NULL;
        request->ask_count = 0;
        request->handover_after = link->handover_after;
        bool wants_handover = (c->voters.handover_mask >> i & 1) != 0;
        if (!wants_handover) {
            fill_asks(c, i, arena, request);
        }
        if (wants_handover || request->ask_count > 0) {
            link->ticket = ++c->last_ticket;
            link->ask_count = (uint32_t)request->ask_count;
            out->ticket = link->ticket;
            out->timeout_ms = c->cfg.ballot_ms * (wants_handover ? HANDOVER_BALLOTS : 1);
            out->to = c->voters.at[i].wallet;
            replica_own_state(env->replica, env->store, &env->now, &request->state);
            return true;
        }
    }
    return false;
}

/* ---- Responses ---- */

/* Returns the voter whose request has the ticket, or the number of voters. */
static uint32_t find_link(const struct consensus *c, uint64_t ticket) {
    uint32_t idx = 0;
    while (idx < c->voters.count && c->links[idx].ticket != ticket) {
        idx++;
    }
    return idx;
}

/* With no response, the asks become due again. */
static void count_answers(struct consensus *c, const struct consensus_env *env, uint32_t voter_idx,
                          const struct consensus_response *response) {
    uint32_t bit = UINT32_C(1) << voter_idx;
    for (struct consensus_op *op = c->ops; op != NULL; op = op->next) {
        struct round *round = &op->round;
        if ((round->awaited_mask & bit) == 0) {
            continue;
        }
        round->awaited_mask &= ~bit;
        if (response == NULL) {
            round->asked_mask &= ~bit;
        } else {
            round_count(c, env, op, &response->answers[round->places[voter_idx]]);
        }
    }
}

void consensus_take_response(struct consensus *c, const struct consensus_env *env, uint64_t ticket,
                             const struct consensus_response *response) {
    consensus_refresh(c, env);
    uint32_t idx = find_link(c, ticket);
    if (idx == c->voters.count) {
        return;
    }
    const struct voter voter = c->voters.at[idx];
    struct link *link = &c->links[idx];
    bool is_good = response != NULL &&
                   replica_hear_voters(env->replica, &voter.wallet, &response->state, &env->now);
    consensus_refresh(c, env);
    if (link->ticket != ticket) { /* The response has announced a later voter set. */
        return;
    }
    link->ticket = 0;
    /* A Paxos acceptor must never forget its promises. A restarted node has, so it is a different
     * voter. */
    is_good = is_good && response->is_served && response->answer_count == link->ask_count &&
              store_writer_is_of(voter.incarnation, response->state.incarnation);
    if (link->ask_count > 0) {
        count_answers(c, env, idx, is_good ? response : NULL);
    } else if (is_good) {
        is_good = handover_import(c, env, idx, &response->handover).err == E_OK;
    }
    if (is_good) {
        link->fail_count = 0;
    } else {
        link->retry_at_ms = env->now.mono_ms + ((uint64_t)RETRY_MIN_MS << link->fail_count);
        link->fail_count += link->fail_count < RETRY_DOUBLINGS_MAX ? 1 : 0;
    }
}

/* ---- Serving ---- */

static RC answer_asks(struct consensus *c, const struct consensus_env *env,
                      const struct consensus_request *request, struct arena *arena,
                      struct consensus_response *out) {
    out->answers = arena_take(arena, request->ask_count * sizeof(*out->answers));
    ENSURE(out->answers != NULL, NOMEM);
    size_t bytes = 0;
    for (size_t i = 0; i < request->ask_count; i++) {
        struct consensus_answer *answer = &out->answers[i];
        voter_answer(c, env, &request->asks[i], answer);
        if (answer->pending.ballot == 0) {
            continue;
        }
        if (bytes > 0 && bytes + proposal_bytes(&answer->pending) > CONSENSUS_BATCH_BYTES_MAX) {
            /* Paxos phase 1b: a promise must not count without the accepted proposal. The proposer
             * retries. */
            *answer = (struct consensus_answer){ .outranked_by = request->asks[i].proposal.ballot };
            continue;
        }
        bytes += proposal_bytes(&answer->pending);
        TRY(proposal_move(&answer->pending, arena));
    }
    out->answer_count = request->ask_count;
    return OK;
}

RC consensus_serve(struct consensus *c, const struct consensus_env *env,
                   const struct consensus_incoming *in, struct arena *arena,
                   struct consensus_response *out) {
    const struct consensus_request *request = &in->request;
    bool is_same_set = replica_hear_voters(env->replica, &in->from, &request->state, &env->now);
    consensus_refresh(c, env);
    *out = (struct consensus_response){ .is_served = is_same_set &&
                                                     (request->ask_count == 0 || can_vote(c)) };
    replica_own_state(env->replica, env->store, &env->now, &out->state);
    if (!out->is_served) {
        return OK;
    }
    return request->ask_count == 0
               ? handover_read(c, request->handover_after, arena, &out->handover)
               : answer_asks(c, env, request, arena, out);
}
