/* SPDX-License-Identifier: Apache-2.0 */
/* The proposer's rounds. A round sends one ask to every voter and sums up the answers. This node's own
 * voter answers at once; exchange.c carries the ask to the others. */
#include <stdlib.h>

#include <utlist.h>

#include "consensus/internal.h"

#define BACKOFF_DOUBLINGS_MAX 6u

uint32_t round_majority(const struct consensus *c) {
    /* Of all voters. A threshold that shrank when one exits could turn old answers into a majority. */
    return c->voters.count / 2 + 1;
}

uint64_t round_backoff_ms(const struct consensus_env *env, const struct consensus_op *op) {
    uint64_t window_ms = UINT64_C(2) << min_u64(op->retry_count, BACKOFF_DOUBLINGS_MAX);
    return 1 + (env->now.random ^ op->hash) % window_ms;
}

/* Voters collect a dead record at different times. Such a record and its absence are the same state. */
static struct store_stamp record_of(const struct consensus_env *env, const struct round *round,
                                    const struct consensus_answer *answer) {
    if (answer->has_collected && !round->is_known_live) {
        return round->ask.known;
    }
    bool is_collected_here = store_stamp_is_none(&round->ask.known) && !answer->is_live &&
                             !store_is_after_collected(env->store, &answer->record) &&
                             store_covers(env->store, &answer->record);
    return is_collected_here ? STORE_STAMP_NONE : answer->record;
}

/* Paxos phase 2a needs the accepted proposal with the highest ballot among the promises. */
static void note_pending(struct consensus_op *op, const struct consensus_proposal *pending) {
    if (pending->ballot <= (op->found == NULL ? 0 : op->found->proposal.ballot)) {
        return;
    }
    struct consensus_proposal own = *pending;
    own.app_id = op->call.app_id;
    own.key = op->call.key;
    free(op->found);
    op->found = pending_copy(&own);
    /* A voter that has promised this ballot cannot hold a higher proposal. */
    op->round.is_void = op->round.is_void || op->found == NULL || pending->ballot >= op->ballot;
}

void round_count(const struct consensus *c, const struct consensus_env *env,
                 struct consensus_op *op, const struct consensus_answer *answer) {
    struct round *round = &op->round;
    if (!answer->is_granted) {
        /* No ballot can exceed a promise far ahead of the clock. The other voters may suffice. */
        bool can_exceed =
            answer->outranked_by != 0 &&
            !store_hlc_is_future(answer->outranked_by, env->now.unix_ms, c->cfg.clock_skew_ms);
        round->refused_count++;
        round->is_void = round->is_void || can_exceed;
        op->call.after_hlc = max_u64(op->call.after_hlc, can_exceed ? answer->outranked_by : 0);
        return;
    }
    round->granted_count++;
    if (round->ask.phase == CONSENSUS_ACCEPT) {
        return;
    }
    const struct store_stamp record = record_of(env, round, answer);
    int order = store_stamp_compare(&record, &round->top);
    if (order > 0) {
        round->top = record;
        round->top_count = 0;
    }
    round->top_count += order >= 0 ? 1 : 0;
    if (round->ask.phase == CONSENSUS_PREPARE) {
        round->has_child = round->has_child || answer->fate == CONSENSUS_FATE_HAS_CHILD;
        round->no_child_count += answer->fate == CONSENSUS_FATE_NO_CHILD ? 1 : 0;
        note_pending(op, &answer->pending);
    }
}

static void ask_self(struct consensus *c, const struct consensus_env *env,
                     struct consensus_op *op) {
    op->state = OP_ASKING;
    op->due_at_ms = op->ballot_ends_at_ms;
    if (can_vote(c)) {
        struct consensus_answer answer;
        voter_answer(c, env, &op->round.ask, &answer);
        op->round.asked_mask = UINT32_C(1) << c->voters.own_idx;
        round_count(c, env, op, &answer);
    }
}

/* Paxos phase 1a: chooses a ballot above every ballot and record that this node knows for the key. */
static RC open_ballot(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
                      uint64_t record_hlc) {
    uint64_t after = max_u64(max_u64(c->last_ballot, op->call.after_hlc),
                             max_u64(record_hlc, store_horizon_hlc(env->store)));
    uint64_t promised = voter_promised(c, op->hash);
    if (!store_hlc_is_future(promised, env->now.unix_ms, c->cfg.clock_skew_ms)) {
        after = max_u64(after, promised);
    }
    TRY(store_hlc_next(env->now.unix_ms, after, c->cfg.clock_skew_ms, &op->ballot));
    c->last_ballot = op->ballot;
    DL_APPEND2(c->ballots, op, earlier, later);
    return OK;
}

void round_begin(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
                 enum consensus_phase phase) {
    const struct store_record record = key_record(env, op->call.app_id, op->call.key);
    if (phase == CONSENSUS_PREPARE && open_ballot(c, env, op, record.stamp.hlc).err != E_OK) {
        round_retry(c, env, op);
        return;
    }
    op->ballot_ends_at_ms = env->now.mono_ms + c->cfg.ballot_ms;
    op->round = (struct round){
        .ask = { .phase = phase,
                 .proposal = { .app_id = op->call.app_id,
                               .key = op->call.key,
                               .ballot = op->ballot },
                 .known = record.stamp,
                 .attempt_hlc = op->attempt.proposal.version.hlc },
        .is_known_live = record.state == STORE_LIVE,
    };
    ask_self(c, env, op);
}

void round_propose(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
                   const struct consensus_proposal *p) {
    op->round = (struct round){ .ask = { .phase = CONSENSUS_ACCEPT, .proposal = *p } };
    op->round.ask.proposal.ballot = op->ballot;
    ask_self(c, env, op);
}

static void close_round(struct consensus *c, struct consensus_op *op) {
    if (op->ballot != 0) {
        DL_DELETE2(c->ballots, op, earlier, later);
        op->ballot = 0;
    }
    free(op->found);
    op->found = NULL;
    op->round = (struct round){ 0 };
}

void round_end(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
               uint64_t delay_ms) {
    close_round(c, op);
    op->state = OP_WAITING;
    op->due_at_ms = env->now.mono_ms + delay_ms;
}

void round_retry(struct consensus *c, const struct consensus_env *env, struct consensus_op *op) {
    round_end(c, env, op, round_backoff_ms(env, op));
    op->retry_count++;
    c->stats.retry_count++;
}

void op_complete(struct consensus *c, struct consensus_op *op, enum consensus_outcome outcome) {
    close_round(c, op);
    struct slot *slot = slot_of(c, op->hash);
    slot->owner = slot->owner == op ? NULL : slot->owner;
    op->state = OP_DONE;
    op->result.outcome = outcome;
    if (!op->is_cleanup) { /* consensus_step unlinks and frees those. */
        DL_DELETE(c->ops, op);
        c->stats.op_count--;
        c->stats.outcome_counts[outcome]++;
        c->has_changed = true;
    }
}

void op_fail(struct consensus *c, struct consensus_op *op, const char *reason) {
    op->result = (struct consensus_result){ .reason = reason };
    op_complete(c, op, has_attempt(op) ? CONSENSUS_UNKNOWN : CONSENSUS_UNAVAILABLE);
}

void consensus_give_up(struct consensus *c, struct consensus_op *op) {
    if (op->state != OP_DONE) {
        op_fail(c, op, "no majority of the voters agreed in time");
    }
}
