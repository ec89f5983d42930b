/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/exchange.h"

#include "consensus/internal.h"

/* After a failed request a voter is asked again with exponential backoff, up to 320 ms. */
#define RETRY_MIN_MS 5u
#define RETRY_DOUBLINGS_MAX 6u
/* A handover may take several ballot lifetimes: a slow link must not block changes of the voter set. */
#define HANDOVER_BALLOTS 4u

/* ---- Requests ---- */

static bool is_due(const struct agree_op *op, uint32_t bit) {
    return op->state == OP_ASKING && (op->round.asked_mask & bit) == 0;
}

/* Adds the asks that the voter has not seen yet. If memory runs out, the rest wait for the next request. */
static void fill_asks(struct agree *a, uint32_t seat_idx, struct arena *arena,
                      struct agree_request *out) {
    uint32_t bit = UINT32_C(1) << seat_idx;
    size_t count = 0;
    for (const struct agree_op *op = a->ops; op != NULL && count < a->cfg.batch_count_max;
         op = op->next) {
        count += is_due(op, bit) ? 1 : 0;
    }
    out->asks = count == 0 ? NULL : arena_take(arena, count * sizeof(*out->asks));
    size_t bytes = 0;
    for (struct agree_op *op = a->ops; op != NULL && out->asks != NULL && out->ask_count < count;
         op = op->next) {
        if (!is_due(op, bit)) {
            continue;
        }
        struct agree_ask *ask = &out->asks[out->ask_count];
        *ask = op->round.ask;
        bytes += proposal_bytes(&ask->proposal);
        if ((out->ask_count > 0 && bytes > AGREE_BATCH_BYTES_MAX) ||
            proposal_move(&ask->proposal, arena).err != E_OK) {
            return;
        }
        op->round.asked_mask |= bit;
        op->round.awaited_mask |= bit;
        op->round.places[seat_idx] = (uint8_t)out->ask_count++;
    }
}

static bool is_self(const struct agree *a, uint32_t seat_idx) {
    return seat_idx == a->voters.own_idx ||
           store_writer_is_of(a->incarnation, a->voters.seats[seat_idx].boot);
}

bool agree_next_request(struct agree *a, const struct agree_env *env, struct arena *arena,
                        struct agree_outgoing *out) {
    agree_refresh(a, env);
    for (uint32_t i = 0; i < a->voters.count; i++) {
        struct link *link = &a->links[i];
        if (link->ticket != 0 || env->now.mono_ms < link->retry_at_ms || is_self(a, i)) {
            continue;
        }
        struct agree_request *request = &out->request;
        request->asks = NULL;
        request->ask_count = 0;
        request->handover_after = link->handover_after;
        bool wants_handover = (a->voters.handover_mask >> i & 1) != 0;
        if (!wants_handover) {
            fill_asks(a, i, arena, request);
        }
        if (wants_handover || request->ask_count > 0) {
            link->ticket = ++a->last_ticket;
            link->ask_count = (uint32_t)request->ask_count;
            out->ticket = link->ticket;
            out->timeout_ms = a->cfg.ballot_ms * (wants_handover ? HANDOVER_BALLOTS : 1);
            out->to = a->voters.seats[i].wallet;
            replica_own_state(env->replica, env->store, &env->now, &request->state);
            return true;
        }
    }
    return false;
}

/* ---- Responses ---- */

/* Returns the voter whose request has the ticket, or the number of voters. */
static uint32_t find_link(const struct agree *a, uint64_t ticket) {
    uint32_t idx = 0;
    while (idx < a->voters.count && a->links[idx].ticket != ticket) {
        idx++;
    }
    return idx;
}

/* With no response, the asks become due again. */
static void count_answers(struct agree *a, const struct agree_env *env, uint32_t seat_idx,
                          const struct agree_response *response) {
    uint32_t bit = UINT32_C(1) << seat_idx;
    for (struct agree_op *op = a->ops; op != NULL; op = op->next) {
        struct round *round = &op->round;
        if ((round->awaited_mask & bit) == 0) {
            continue;
        }
        round->awaited_mask &= ~bit;
        if (response == NULL) {
            round->asked_mask &= ~bit;
        } else {
            round_count(a, env, op, &response->answers[round->places[seat_idx]]);
        }
    }
}

void agree_take_response(struct agree *a, const struct agree_env *env, uint64_t ticket,
                         const struct agree_response *response) {
    agree_refresh(a, env);
    uint32_t idx = find_link(a, ticket);
    if (idx == a->voters.count) {
        return;
    }
    const struct replica_seat seat = a->voters.seats[idx];
    struct link *link = &a->links[idx];
    bool is_good = response != NULL &&
                   replica_hear_voters(env->replica, &seat.wallet, &response->state, &env->now);
    agree_refresh(a, env);
    if (link->ticket != ticket) { /* The response has told of a later voter set. */
        return;
    }
    link->ticket = 0;
    /* A restarted node has forgotten its promises, and is not the voter that it was. */
    is_good = is_good && response->is_served && response->answer_count == link->ask_count &&
              store_writer_is_of(seat.boot, response->state.incarnation);
    if (link->ask_count > 0) {
        count_answers(a, env, idx, is_good ? response : NULL);
    } else if (is_good) {
        is_good = handover_import(a, env, idx, &response->handover).err == E_OK;
    }
    if (is_good) {
        link->fail_count = 0;
    } else {
        link->retry_at_ms = env->now.mono_ms + ((uint64_t)RETRY_MIN_MS << link->fail_count);
        link->fail_count += link->fail_count < RETRY_DOUBLINGS_MAX ? 1 : 0;
    }
}

/* ---- Serving ---- */

static RC answer_asks(struct agree *a, const struct agree_env *env,
                      const struct agree_request *request, struct arena *arena,
                      struct agree_response *out) {
    out->answers = arena_take(arena, request->ask_count * sizeof(*out->answers));
    ENSURE(out->answers != NULL, NOMEM);
    size_t bytes = 0;
    for (size_t i = 0; i < request->ask_count; i++) {
        struct agree_answer *answer = &out->answers[i];
        voter_answer(a, env, &request->asks[i], answer);
        if (answer->pending.ballot == 0) {
            continue;
        }
        if (bytes > 0 && bytes + proposal_bytes(&answer->pending) > AGREE_BATCH_BYTES_MAX) {
            /* A promise without its proposal must not count. The proposer tries again. */
            *answer = (struct agree_answer){ .outranked_by = request->asks[i].proposal.ballot };
            continue;
        }
        bytes += proposal_bytes(&answer->pending);
        TRY(proposal_move(&answer->pending, arena));
    }
    out->answer_count = request->ask_count;
    return OK;
}

RC agree_serve(struct agree *a, const struct agree_env *env, const struct agree_incoming *in,
               struct arena *arena, struct agree_response *out) {
    const struct agree_request *request = &in->request;
    bool is_same_set = replica_hear_voters(env->replica, &in->from, &request->state, &env->now);
    agree_refresh(a, env);
    *out = (struct agree_response){ .is_served =
                                        is_same_set && (request->ask_count == 0 || can_vote(a)) };
    replica_own_state(env->replica, env->store, &env->now, &out->state);
    if (!out->is_served) {
        return OK;
    }
    return request->ask_count == 0
               ? handover_read(a, request->handover_after, arena, &out->handover)
               : answer_asks(a, env, request, arena, out);
}
