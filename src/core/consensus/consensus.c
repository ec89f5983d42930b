/* SPDX-License-Identifier: Apache-2.0 */
/* The module's lifetime, the operations' lifetimes, and the step that drives them. */
#include "consensus/consensus.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "consensus/internal.h"

/* Pending proposals are checked so many times per cleanup_ms. */
#define SWEEPS_PER_CLEANUP 4u
/* An operation makes at most so many transitions in a row, and a step so many passes. */
#define TRANSITION_COUNT_MAX 16u
#define PASS_COUNT_MAX 4u

static RC check_cfg(const struct consensus_cfg *cfg) {
    ENSURE(cfg->ballot_ms > 0 && cfg->ballot_ms <= cfg->clock_skew_ms / 2, BAD_CONFIG);
    ENSURE(cfg->cleanup_ms >= SWEEPS_PER_CLEANUP, BAD_CONFIG);
    ENSURE(cfg->slot_count > 0 && cfg->history_count > 0, BAD_CONFIG);
    ENSURE(cfg->op_count_max > 1 && cfg->pending_count_max > 0, BAD_CONFIG);
    ENSURE(cfg->batch_count_max > 0 && cfg->batch_count_max <= CONSENSUS_BATCH_COUNT_MAX,
           BAD_CONFIG);
    return OK;
}

RC consensus_init(struct consensus **out, const struct consensus_cfg *cfg) {
    *out = NULL;
    TRY(check_cfg(cfg));
    AUTO(consensus_close) struct consensus *a = calloc(1, sizeof(*a));
    ENSURE(a != NULL, NOMEM);
    a->cfg = *cfg;
    a->hash_key = siphash_key_from(cfg->hash_key);
    a->slots = calloc(cfg->slot_count, sizeof(*a->slots));
    a->parents = calloc(cfg->history_count, sizeof(*a->parents));
    ENSURE(a->slots != NULL && a->parents != NULL, NOMEM);
    *out = a;
    a = NULL;
    return OK;
}

static void op_free(struct consensus_op *op) {
    free(op->found);
    free(op->value);
    free(op);
}

void consensus_close(struct consensus **consensus) {
    struct consensus *a = *consensus;
    if (a == NULL) {
        return;
    }
    for (struct consensus_op *op = a->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        op_free(op);
    }
    pending_clear(a);
    free(a->slots);
    free(a->parents);
    free(a);
    *consensus = NULL;
}

/* ---- Changes of the incarnation and of the voter set ---- */

/* The store was emptied, or belongs to another master secret. The new incarnation has promised nothing. */
static void start_over(struct consensus *a, const struct consensus_env *env) {
    for (struct consensus_op *op = a->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        if (op->state != OP_DONE) {
            op_fail(a, op, "the node dropped its data during the call");
        }
    }
    pending_clear(a);
    memset(a->slots, 0, a->cfg.slot_count * sizeof(*a->slots));
    memset(a->parents, 0, a->cfg.history_count * sizeof(*a->parents));
    memset(a->links, 0, sizeof(a->links));
    a->promised_floor = 0;
    a->promised_top = 0;
    a->forgotten_hlc = 0;
    a->last_ballot = 0;
    memcpy(a->incarnation, store_writer(env->store), STORE_WRITER_BYTES);
}

static void enter_voters(struct consensus *a, const struct consensus_env *env,
                         uint64_t former_epoch) {
    /* Answers of two voter sets must never be mixed. */
    memset(a->links, 0, sizeof(a->links));
    for (struct consensus_op *op = a->ops; op != NULL; op = op->next) {
        if (op->state == OP_ASKING) {
            round_end(a, env, op, 0);
        }
    }
    /* No handover asks a node outside the voter set, and its proposals could outlive a tombstone. */
    if (!a->voters.is_voter) {
        pending_clear(a);
    }
    /* Versions must keep growing although the highest may be lost. A lost ballot was at most the skew
     * ahead of a clock that was at most the skew ahead of this one. */
    if (a->voters.loss_epoch > former_epoch) {
        uint64_t unix_ms = env->now.unix_ms + 2 * (uint64_t)a->cfg.clock_skew_ms;
        voter_raise_floor(a, unix_ms << STORE_HLC_LOGICAL_BITS);
    }
}

void consensus_refresh(struct consensus *a, const struct consensus_env *env) {
    if (!store_writer_is_of(a->incarnation, store_writer(env->store))) {
        start_over(a, env);
    }
    uint64_t epoch = a->voters.epoch;
    replica_voters(env->replica, &a->voters);
    a->agreement = replica_agreement(env->replica, env->store);
    if (a->voters.epoch != epoch) {
        enter_voters(a, env, epoch);
    }
}

/* ---- Operations ---- */

static RC op_add(struct consensus *a, const struct consensus_call *call,
                 struct consensus_op **out) {
    ENSURE(a->stats.op_count < a->cfg.op_count_max, QUOTA);
    struct consensus_op *op = malloc(sizeof(*op) + call->key.len + call->ciphertext.len);
    ENSURE(op != NULL, NOMEM);
    *op = (struct consensus_op){ .call = *call, .hash = key_hash(a, call->app_id, call->key) };
    memcpy(op->bytes, call->key.ptr, call->key.len);
    if (call->ciphertext.len > 0) {
        memcpy(op->bytes + call->key.len, call->ciphertext.ptr, call->ciphertext.len);
    }
    op->call.key.ptr = op->bytes;
    op->call.ciphertext.ptr = op->bytes + call->key.len;
    DL_APPEND(a->ops, op);
    a->stats.op_count++;
    *out = op;
    return OK;
}

static bool app_has_room(const struct consensus *a, uint64_t app_id) {
    uint32_t count_max = a->cfg.op_count_max / 2;
    if (a->stats.op_count < count_max) {
        return true;
    }
    uint32_t count = 0;
    for (const struct consensus_op *op = a->ops; op != NULL; op = op->next) {
        count += op->call.app_id == app_id ? 1 : 0;
    }
    return count < count_max;
}

/* Returns true if the operation has moved. */
static bool run(struct consensus *a, const struct consensus_env *env, struct consensus_op *op) {
    unsigned count = 0;
    while (count < TRANSITION_COUNT_MAX && op_advance(a, env, op)) {
        count++;
    }
    return count > 0;
}

RC consensus_begin(struct consensus *a, const struct consensus_env *env,
                   const struct consensus_call *call, struct consensus_op **out) {
    *out = NULL;
    consensus_refresh(a, env);
    ENSURE(app_has_room(a, call->app_id), QUOTA);
    TRY(op_add(a, call, out));
    /* A node that is its own majority completes the operation here. */
    for (unsigned i = 0; i < PASS_COUNT_MAX && run(a, env, *out); i++) {
        (void)op_commit_decided(a, env);
    }
    return OK;
}

const struct consensus_result *consensus_result(const struct consensus_op *op) {
    return op->state == OP_DONE ? &op->result : NULL;
}

void consensus_give_up(struct consensus *a, struct consensus_op *op) {
    if (op->state != OP_DONE) {
        op_fail(a, op, "no majority of the voters agreed in time");
    }
}

void consensus_end(struct consensus *a, struct consensus_op **op) {
    if (*op != NULL) {
        consensus_give_up(a, *op);
        op_free(*op);
        *op = NULL;
    }
}

/* ---- The step ---- */

/* The proposer of an old pending proposal has probably gone. Completing it frees the voters' memory. */
static void start_cleanups(struct consensus *a, const struct consensus_env *env) {
    uint64_t now_ms = env->now.mono_ms;
    for (struct pending *at = a->pendings; at != NULL && can_vote(a); at = at->next) {
        const struct consensus_call call = { .app_id = at->proposal.app_id,
                                             .key = at->proposal.key,
                                             .give_up_at_ms = now_ms + a->cfg.ballot_ms };
        struct consensus_op *op = NULL;
        if (now_ms >= at->cleanup_at_ms && a->stats.op_count < a->cfg.op_count_max / 4 &&
            op_add(a, &call, &op).err == E_OK) {
            op->is_cleanup = true;
            at->cleanup_at_ms = call.give_up_at_ms + a->cfg.cleanup_ms;
        }
    }
}

static void free_cleanups(struct consensus *a) {
    for (struct consensus_op *op = a->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        if (op->state == OP_DONE) {
            DL_DELETE(a->ops, op);
            a->stats.op_count--;
            op_free(op);
        }
    }
}

/* Returns true if another pass may find more to do. */
static bool run_all(struct consensus *a, const struct consensus_env *env) {
    bool has_moved = false;
    for (struct consensus_op *op = a->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        has_moved = run(a, env, op) || has_moved;
    }
    return op_commit_decided(a, env) || has_moved;
}

static uint64_t earlier(uint64_t next_at_ms, uint64_t at_ms, uint64_t now_ms) {
    return at_ms > now_ms ? min_u64(next_at_ms, at_ms) : next_at_ms;
}

static uint64_t next_timer_ms(const struct consensus *a, uint64_t now_ms) {
    uint64_t at_ms = a->pendings == NULL ? UINT64_MAX : a->sweep_at_ms;
    for (const struct consensus_op *op = a->ops; op != NULL; op = op->next) {
        at_ms = earlier(at_ms, op->due_at_ms, now_ms);
        at_ms = earlier(at_ms, op->call.give_up_at_ms, now_ms);
    }
    for (uint32_t i = 0; i < a->voters.count; i++) {
        at_ms = earlier(at_ms, a->links[i].retry_at_ms, now_ms);
    }
    return at_ms;
}

void consensus_step(struct consensus *a, const struct consensus_env *env,
                    struct consensus_progress *out) {
    uint64_t now_ms = env->now.mono_ms;
    consensus_refresh(a, env);
    if (now_ms >= a->sweep_at_ms) {
        a->sweep_at_ms = now_ms + a->cfg.cleanup_ms / SWEEPS_PER_CLEANUP;
        pending_sweep(a, env, true);
        start_cleanups(a, env);
    }
    bool has_more = true;
    for (unsigned i = 0; i < PASS_COUNT_MAX && has_more; i++) {
        has_more = run_all(a, env);
    }
    free_cleanups(a);
    *out =
        (struct consensus_progress){ has_more ? now_ms : next_timer_ms(a, now_ms), a->has_changed };
    a->has_changed = false;
}

void consensus_stats(const struct consensus *a, struct consensus_stats *out) {
    *out = a->stats;
}
