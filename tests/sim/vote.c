/* SPDX-License-Identifier: Apache-2.0 */
/* Carries the consensus module's messages between machines, as cluster/vote.c and answer_vote.c do. */
#include <stdlib.h>

#include "sim.h"

#define VOTE_BYTES_MAX ((size_t)1 << 20)

struct vote {
    unsigned use_count;
    struct arena arena;
    union {
        struct consensus_request request;
        struct consensus_response response;
    };
};

static struct vote *vote_make(void) {
    struct vote *vote = malloc(sizeof(*vote));
    ASSERT(vote != NULL);
    vote->use_count = 1;
    arena_init(&vote->arena, VOTE_BYTES_MAX);
    return vote;
}

void vote_share(struct vote *vote) {
    if (vote != NULL) {
        vote->use_count++;
    }
}

void vote_release(struct vote *vote) {
    if (vote != NULL && --vote->use_count == 0) {
        arena_close(&vote->arena);
        free(vote);
    }
}

/* Small tables, so that keys share slots, the history overflows and a handover has pages. */
void vote_open(struct world *w, struct machine *m) {
    struct consensus_cfg cfg = { .clock_skew_ms = SKEW_MS,
                                 .ballot_ms = SKEW_MS / 2,
                                 .cleanup_ms = w->conditional.cleanup_ms,
                                 .slot_count = 4,
                                 .history_count = 2 + rng_below(&w->rng, 8),
                                 .op_count_max = 16,
                                 .pending_count_max = rng_once_in(&w->rng, 8) ? 4 : 16,
                                 .pending_bytes_max = 1000,
                                 .batch_count_max = 1 + rng_below(&w->rng, 3) };
    rng_fill(&w->rng, cfg.hash_key, sizeof(cfg.hash_key));
    struct rc rc = consensus_init(&m->consensus, &cfg);
    ASSERT(rc.err == E_OK);
    m->vote_at_ms = UINT64_MAX;
}

/* The linker sends the module's calls of store_commit here, so that the checker sees every decision. */
static struct world *committing_world;
/* NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming): the linker's names. */
RC __real_store_commit(struct store *s, const struct store_remote *r, uint64_t now_unix_ms);
RC __wrap_store_commit(struct store *s, const struct store_remote *r, uint64_t now_unix_ms);
RC __wrap_store_commit(struct store *s, const struct store_remote *r, uint64_t now_unix_ms) {
    struct world *w = committing_world;
    struct machine *m = w->machines;
    while (m->store != s) {
        m++;
    }
    TRY(__real_store_commit(s, r, now_unix_ms));
    linear_commit(w, m, r);
    if (w->conditional.crashes_committers && rng_once_in(&w->rng, 8)) {
        world_after(
            w, 0,
            (struct event){ .kind = EVENT_STUMBLE, .process_id = m->process_id, .a = m->idx });
    }
    node_changed(w, m);
    return OK;
}
/* NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming) */

struct consensus_env vote_env(struct world *w, const struct machine *m) {
    committing_world = w;
    return (struct consensus_env){ m->store, m->replica, node_now(w, m) };
}

/* A lost Accept or a lost response to one leaves a proposal in doubt. */
static void send(struct world *w, struct message *message,
                 const struct consensus_request *request) {
    bool is_accept = request->ask_count > 0 && request->asks[0].phase == CONSENSUS_ACCEPT;
    if (is_accept && !w->is_healed && rng_below(&w->rng, 100) < w->conditional.loss_percent) {
        message_give(w, message);
    } else {
        net_send(w, message);
    }
}

/* Returns false if no request is due. */
static bool send_request(struct world *w, struct machine *m, const struct consensus_env *env) {
    struct consensus_outgoing out;
    struct arena arena;
    arena_init(&arena, VOTE_BYTES_MAX);
    if (!consensus_next_request(m->consensus, env, &arena, &out)) {
        arena_close(&arena);
        return false;
    }
    struct message *message = message_take(w);
    message->kind = MESSAGE_VOTE;
    message->from = m->idx;
    message->to = out.to.bytes[1];
    message->ticket = (uint32_t)out.ticket;
    message->process_id = m->process_id;
    message->from_wallet = m->wallet;
    message->to_wallet = out.to;
    message->vote = vote_make();
    message->vote->arena = arena;
    message->vote->request = out.request;
    world_after(w, out.timeout_ms,
                (struct event){ .kind = EVENT_VOTE_OVER,
                                .process_id = m->process_id,
                                .a = m->idx,
                                .b = message->ticket });
    send(w, message, &out.request);
    return true;
}

void vote_pump(struct world *w, struct machine *m) {
    if (m->is_old || m->is_previous) {
        return;
    }
    const struct consensus_env env = vote_env(w, m);
    struct consensus_progress progress;
    consensus_step(m->consensus, &env, &progress);
    for (unsigned count = 0; send_request(w, m, &env); count++) {
        ASSERT(count < VOTER_COUNT_MAX);
    }
    if (progress.has_changed) {
        conditional_poll(w, m);
    }
    if (progress.next_at_ms != UINT64_MAX) {
        uint64_t span_ms =
            progress.next_at_ms > env.now.mono_ms ? progress.next_at_ms - env.now.mono_ms : 1;
        if (m->vote_at_ms <= w->now_ms || w->now_ms + span_ms < m->vote_at_ms) {
            m->vote_at_ms = w->now_ms + span_ms;
            world_after(w, span_ms,
                        (struct event){
                            .kind = EVENT_VOTE_STEP, .process_id = m->process_id, .a = m->idx });
        }
    }
}

void vote_take_request(struct world *w, struct machine *m, struct message *message) {
    if (m->is_old || m->is_previous) {
        peer_refuse(w, message, false);
        message_give(w, message);
        return;
    }
    const struct consensus_env env = vote_env(w, m);
    const struct consensus_incoming in = { message->from_wallet, message->vote->request };
    uint64_t epoch = replica_voters_epoch(m->replica);
    struct message *answer = peer_answer_to(w, message, MESSAGE_VOTE_ANSWER);
    answer->vote = vote_make();
    struct rc rc =
        consensus_serve(m->consensus, &env, &in, &answer->vote->arena, &answer->vote->response);
    ASSERT(rc.err == E_OK);
    world_count_by(w, TALLY_PROPOSAL_HANDED, answer->vote->response.handover.count);
    send(w, answer, &in.request);
    message_give(w, message);
    if (replica_voters_epoch(m->replica) != epoch) {
        node_hurry(w, m);
    }
}

/* A message without a vote is a refusal. */
void vote_take_response(struct world *w, struct machine *m, struct message *message) {
    if (message->process_id == m->process_id) {
        const struct consensus_env env = vote_env(w, m);
        const struct consensus_response *response =
            message->vote == NULL ? NULL : &message->vote->response;
        consensus_take_response(m->consensus, &env, message->ticket, response);
        if (response != NULL && response->answer_count == 0) {
            node_hurry(w, m); /* A handover, or news of the voter set. */
        } else {
            vote_pump(w, m);
        }
    }
    message_give(w, message);
}

void vote_time_out(struct world *w, struct machine *m, uint32_t ticket) {
    const struct consensus_env env = vote_env(w, m);
    consensus_take_response(m->consensus, &env, ticket, NULL);
    vote_pump(w, m);
}
