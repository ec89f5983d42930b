/* SPDX-License-Identifier: Apache-2.0 */
/* The module's lifetime, the operations' lifetimes, and the step that drives them. */
#include "consensus/consensus.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "consensus/internal.h"

/* Pending proposals are checked this many times per cleanup_ms. */
#define SWEEPS_PER_CLEANUP 4u
/* The most transitions that an operation makes in a row, and the most passes of a step. */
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
    AUTO(consensus_close) struct consensus *c = calloc(1, sizeof(*c));
    ENSURE(c != NULL, NOMEM);
    c->cfg = *cfg;
    c->hash_key = siphash_key_from(cfg->hash_key);
    c->slots = calloc(cfg->slot_count, sizeof(*c->slots));
    c->parents = calloc(cfg->history_count, sizeof(*c->parents));
    ENSURE(c->slots != NULL && c->parents != NULL, NOMEM);
    *out = c;
    c = NULL;
    return OK;
}

static void op_free(struct consensus_op *op) {
    free(op->found);
    free(op->value);
    free(op);
}

void consensus_close(struct consensus **consensus) {
    struct consensus *c = *consensus;
    if (c == NULL) {
        return;
    }
    for (struct consensus_op *op = c->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        op_free(op);
    }
    pending_clear(c);
    free(c->slots);
    free(c->parents);
    free(c);
    *consensus = NULL;
}

/* ---- Changes of the incarnation and of the voter set ---- */

/* The store was emptied, or belongs to another master secret. The new incarnation has promised nothing. */
static void start_over(struct consensus *c, const struct consensus_env *env) {
    for (struct consensus_op *op = c->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        if (op->state != OP_DONE) {
            op_fail(c, op, "the node dropped its data during the call");
        }
    }
    pending_clear(c);
    memset(c->slots, 0, c->cfg.slot_count * sizeof(*c->slots));
    memset(c->parents, 0, c->cfg.history_count * sizeof(*c->parents));
    memset(c->links, 0, sizeof(c->links));
    c->promised_floor = 0;
    c->promised_top = 0;
    c->forgotten_hlc = 0;
    c->last_ballot = 0;
    memcpy(c->incarnation, store_writer(env->store), STORE_WRITER_BYTES);
}

static void enter_voters(struct consensus *c, const struct consensus_env *env,
                         uint64_t former_epoch) {
    /* Answers of two voter sets must never be mixed. */
    memset(c->links, 0, sizeof(c->links));
    for (struct consensus_op *op = c->ops; op != NULL; op = op->next) {
        if (op->state == OP_ASKING) {
            round_end(c, env, op, 0);
        }
    }
    /* No handover asks a node outside the voter set, and its proposals could outlive a tombstone. */
    if (!c->voters.is_voter) {
        pending_clear(c);
    }
    /* Versions must keep growing although the highest may be lost. A lost ballot was at most the skew
     * ahead of a clock that was at most the skew ahead of this one. */
    if (c->voters.loss_epoch > former_epoch) {
        uint64_t unix_ms = env->now.unix_ms + 2 * (uint64_t)c->cfg.clock_skew_ms;
        voter_raise_floor(c, unix_ms << STORE_HLC_LOGICAL_BITS);
    }
}

void consensus_refresh(struct consensus *c, const struct consensus_env *env) {
    if (!store_writer_is_of(c->incarnation, store_writer(env->store))) {
        start_over(c, env);
    }
    uint64_t epoch = c->voters.epoch;
    replica_voters(env->replica, &c->voters);
    c->agreement = replica_agreement(env->replica, env->store);
    if (c->voters.epoch != epoch) {
        enter_voters(c, env, epoch);
    }
}

/* ---- Operations ---- */

static RC op_add(struct consensus *c, const struct consensus_call *call,
                 struct consensus_op **out) {
    ENSURE(c->stats.op_count < c->cfg.op_count_max, QUOTA);
    struct consensus_op *op = malloc(sizeof(*op) + call->key.len + call->ciphertext.len);
    ENSURE(op != NULL, NOMEM);
    *op = (struct consensus_op){ .call = *call, .hash = key_hash(c, call->app_id, call->key) };
    memcpy(op->bytes, call->key.ptr, call->key.len);
    if (call->ciphertext.len > 0) {
        memcpy(op->bytes + call->key.len, call->ciphertext.ptr, call->ciphertext.len);
    }
    op->call.key.ptr = op->bytes;
    op->call.ciphertext.ptr = op->bytes + call->key.len;
    DL_APPEND(c->ops, op);
    c->stats.op_count++;
    *out = op;
    return OK;
}

static bool app_has_room(const struct consensus *c, uint64_t app_id) {
    uint32_t count_max = c->cfg.op_count_max / 2;
    if (c->stats.op_count < count_max) {
        return true;
    }
    uint32_t count = 0;
    for (const struct consensus_op *op = c->ops; op != NULL; op = op->next) {
        count += op->call.app_id == app_id ? 1 : 0;
    }
    return count < count_max;
}

/* Returns true if the operation has moved. */
static bool run(struct consensus *c, const struct consensus_env *env, struct consensus_op *op) {
    unsigned count = 0;
    while (count < TRANSITION_COUNT_MAX && op_advance(c, env, op)) {
        count++;
    }
    return count > 0;
}

RC consensus_begin(struct consensus *c, const struct consensus_env *env,
                   const struct consensus_call *call, struct consensus_op **out) {
    *out = NULL;
    consensus_refresh(c, env);
    ENSURE(app_has_room(c, call->app_id), QUOTA);
    TRY(op_add(c, call, out));
    /* A node that is its own majority completes the operation here. */
    for (unsigned i = 0; i < PASS_COUNT_MAX && run(c, env, *out); i++) {
        (void)op_commit_decided(c, env);
    }
    return OK;
}

const struct consensus_result *consensus_result(const struct consensus_op *op) {
    return op->state == OP_DONE ? &op->result : NULL;
}

void consensus_end(struct consensus *c, struct consensus_op **op) {
    if (*op != NULL) {
        consensus_give_up(c, *op);
        op_free(*op);
        *op = NULL;
    }
}

/* ---- The step ---- */

/* The proposer of an old pending proposal has probably gone. Completing it frees the voters' memory. */
static void start_cleanups(struct consensus *c, const struct consensus_env *env) {
    uint64_t now_ms = env->now.mono_ms;
    for (struct pending *at = c->pendings; at != NULL && can_vote(c); at = at->next) {
        const struct consensus_call call = { .app_id = at->proposal.app_id,
                                             .key = at->proposal.key,
                                             .give_up_at_ms = now_ms + c->cfg.ballot_ms };
        struct consensus_op *op = NULL;
        if (now_ms >= at->cleanup_at_ms && c->stats.op_count < c->cfg.op_count_max / 4 &&
            op_add(c, &call, &op).err == E_OK) {
            op->is_cleanup = true;
            at->cleanup_at_ms = call.give_up_at_ms + c->cfg.cleanup_ms;
        }
    }
}

static void free_cleanups(struct consensus *c) {
    for (struct consensus_op *op = c->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        if (op->state == OP_DONE) {
            DL_DELETE(c->ops, op);
            c->stats.op_count--;
            op_free(op);
        }
    }
}

/* Returns true if another pass may find more to do. */
static bool run_all(struct consensus *c, const struct consensus_env *env) {
    bool has_moved = false;
    for (struct consensus_op *op = c->ops, *next = NULL; op != NULL; op = next) {
        next = op->next;
        has_moved = run(c, env, op) || has_moved;
    }
    return op_commit_decided(c, env) || has_moved;
}

static uint64_t earlier(uint64_t next_at_ms, uint64_t at_ms, uint64_t now_ms) {
    return at_ms > now_ms ? min_u64(next_at_ms, at_ms) : next_at_ms;
}

static uint64_t next_timer_ms(const struct consensus *c, uint64_t now_ms) {
    uint64_t at_ms = c->pendings == NULL ? UINT64_MAX : c->sweep_at_ms;
    for (const struct consensus_op *op = c->ops; op != NULL; op = op->next) {
        at_ms = earlier(at_ms, op->due_at_ms, now_ms);
        at_ms = earlier(at_ms, op->call.give_up_at_ms, now_ms);
    }
    for (uint32_t i = 0; i < c->voters.count; i++) {
        at_ms = earlier(at_ms, c->links[i].retry_at_ms, now_ms);
    }
    return at_ms;
}

void consensus_step(struct consensus *c, const struct consensus_env *env,
                    struct consensus_progress *out) {
    uint64_t now_ms = env->now.mono_ms;
    consensus_refresh(c, env);
    if (now_ms >= c->sweep_at_ms) {
        c->sweep_at_ms = now_ms + c->cfg.cleanup_ms / SWEEPS_PER_CLEANUP;
        pending_sweep(c, env, true);
        start_cleanups(c, env);
    }
    bool has_more = true;
    for (unsigned i = 0; i < PASS_COUNT_MAX && has_more; i++) {
        has_more = run_all(c, env);
    }
    free_cleanups(c);
    *out =
        (struct consensus_progress){ has_more ? now_ms : next_timer_ms(c, now_ms), c->has_changed };
    c->has_changed = false;
}

void consensus_stats(const struct consensus *c, struct consensus_stats *out) {
    *out = c->stats;
}
