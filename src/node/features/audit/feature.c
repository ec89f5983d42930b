/* SPDX-License-Identifier: Apache-2.0 */
/* Drives the audit log from the controlling thread: it has the workers queue what they have counted, notices
 * changes of the voter set, and writes the queue to the store. */
#include "features/audit/feature.h"

#include <inttypes.h>
#include <stdlib.h>

#include "audit/queue.h"
#include "features/audit/pages.h"
#include "features/audit/writer.h"
#include "state/moment.h"

/* A worker's new events are queued after one tick, and written in the next. */
#define TICK_MS 500u
#define TRIM_MS 10000u

/* One worker's part of a flush. */
struct flush {
    struct dispatch_runner *kms;
    atomic_bool is_pending;
};

struct node_audit {
    struct feature_env *env;
    struct audit_writer writer;
    uv_timer_t timer;
    uint64_t period_at_ms; /* When the counts were last collected. */
    uint64_t trim_at_ms;
    struct voter_set voters; /* As last logged. */
    uint64_t loss_number;    /* The last replica_loss_number whose gap is recorded. */
    bool was_held;           /* The node has awaited a restore. */
    struct flush flushes[RPC_WORKER_IDX_COUNT];
};

/* ---- On a worker ---- */

static void collect_new(void *kms) {
    dispatch_runner_collect_audit(kms, false);
}

static void collect_all(void *kms) {
    dispatch_runner_collect_audit(kms, true);
}

static void collect_last(void *arg) {
    struct flush *flush = arg;
    collect_all(flush->kms);
    atomic_store(&flush->is_pending, false);
}

/* ---- On the controlling thread ---- */

/* Logs the voters of `set` that `other` lacks. */
static void note_missing(const struct feature_env *env, const struct voter_set *set,
                         const struct voter_set *other, enum audit_kind kind) {
    const struct voter_set *now = kind == AUDIT_VOTER_ADDED ? set : other;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct wallet *wallet = &set->voters[i].wallet;
        /* The voters of the first set that this node hears of were not added just now. */
        const bool is_news = other->count > 0 || wallet_equal(wallet, &env->wallet);
        if (is_news && voter_set_find(other, &set->voters[i]) == other->count) {
            audit_note(env->shared.audit, kind, wallet, "set=%" PRIu64 " voters=%" PRIu32,
                       now->number, now->count);
        }
    }
}

/* A node that joins also records the loss, in case the survivors ran 0.2.0 or have crashed since. It skips the
 * large numbers that follow a loss of all nodes: a wait for a restore records its own gap. So does a node that
 * has waited under the placeholder set, whose voters had no data to lose. */
static void watch_majority(struct node_audit *audit, uint64_t loss_number, bool is_held) {
    audit->was_held = audit->was_held || is_held;
    const bool is_new = audit->voters.count == 0 ||
                        (audit->was_held && audit->voters.number == VOTER_SET_AMONG_LISTED);
    if (loss_number != audit->loss_number &&
        (loss_number == 0 || is_held || (is_new && loss_number > UINT32_MAX) ||
         audit_writer_note_majority(&audit->writer, loss_number))) {
        audit->loss_number = loss_number;
    }
}

static void watch_voters(struct node_audit *audit) {
    const struct feature_env *env = audit->env;
    struct replica_now now;
    struct replica_state state;
    uint8_t hold[REPLICA_HOLD_BYTES];
    const struct store *store = state_lock_now(&env->shared, &now);
    replica_own_state(env->shared.replica, store, &now, &state);
    const uint64_t loss_number = replica_loss_number(env->shared.replica);
    const bool is_held = replica_is_held(env->shared.replica, hold);
    state_store_unlock(env->shared.kv, false);
    if (state.voter_set.count > 0) {
        watch_majority(audit, loss_number, is_held);
        note_missing(env, &audit->voters, &state.voter_set, AUDIT_VOTER_REMOVED);
        note_missing(env, &state.voter_set, &audit->voters, AUDIT_VOTER_ADDED);
        audit->voters = state.voter_set;
    }
}

static void tick_cb(uv_timer_t *timer) {
    struct node_audit *audit = timer->data;
    struct feature_env *env = audit->env;
    const uint64_t now_ms = uv_now(&env->loop);
    const uint64_t period_ms = env->cfg->config->audit_period_s * 1000;
    const bool ends_period = now_ms - audit->period_at_ms >= period_ms;
    if (ends_period) {
        audit->period_at_ms = now_ms;
        audit_collect(env->shared.audit, NULL, true);
    }
    watch_voters(audit);
    audit_writer_write(&audit->writer, false);
    if (ends_period || now_ms - audit->trim_at_ms >= TRIM_MS) {
        audit->trim_at_ms = now_ms;
        audit_writer_trim(&audit->writer);
    }
    for (uint32_t i = 0; i < env->worker_count; i++) {
        /* If the post fails, the worker keeps counting until the next. */
        (void)node_post_run(&env->post, i, ends_period ? collect_all : collect_new,
                            env->workers[i].kms);
    }
}

static RC start_cb(struct feature_env *env, void *state) {
    struct node_audit *audit = state;
    audit->period_at_ms = uv_now(&env->loop);
    ASSERT(uv_timer_init(&env->loop, &audit->timer) == 0);
    audit->timer.data = audit;
    ASSERT(uv_timer_start(&audit->timer, tick_cb, TICK_MS, TICK_MS) == 0);
    return OK;
}

static bool flush_cb(void *state) {
    struct node_audit *audit = state;
    struct feature_env *env = audit->env;
    bool is_pending = false;
    for (uint32_t i = 0; i < env->worker_count; i++) {
        struct flush *flush = &audit->flushes[i];
        if (flush->kms == NULL) {
            flush->kms = env->workers[i].kms;
            atomic_store(&flush->is_pending, true);
            if (!node_post_run(&env->post, i, collect_last, flush)) {
                atomic_store(&flush->is_pending, false);
            }
        }
        is_pending = is_pending || atomic_load(&flush->is_pending);
    }
    if (is_pending) {
        return false;
    }
    audit_collect(env->shared.audit, NULL, true);
    audit_writer_write(&audit->writer, false);
    return true;
}

/* ---- Lifecycle ---- */

static uint64_t now_cb(void *ctx) {
    const struct node_audit *audit = ctx;
    return node_unix_ms(audit->env);
}

static void commit_cb(void *ctx, bool is_cluster_only) {
    struct node_audit *audit = ctx;
    audit_writer_write(&audit->writer, is_cluster_only);
}

static RC init_cb(struct feature_env *env, void **state) {
    const struct node_config *config = env->cfg->config;
    if (!config->has_audit_log) {
        return OK;
    }
    struct node_audit *audit = calloc(1, sizeof(*audit));
    ENSURE(audit != NULL, NOMEM);
    audit->env = env;
    *state = audit;
    const struct audit_cfg queue = { .now_unix_ms = now_cb, .commit = commit_cb, .ctx = audit };
    TRY(audit_init(&env->shared.audit, &queue));
    const struct audit_writer_cfg writer = { &env->shared, env->status, config->audit_bytes_max };
    audit_writer_init(&audit->writer, &writer);
    return OK;
}

/* Writes the last events. All other threads have stopped. */
static void close_cb(void *state) {
    struct node_audit *audit = state;
    if (audit->env->has_running_workers) {
        audit_collect(audit->env->shared.audit, NULL, true);
        audit_writer_finish(&audit->writer);
    }
    audit_writer_close(&audit->writer);
    audit_close(&audit->env->shared.audit);
    free(audit);
}

const struct feature feature_audit = {
    .init = init_cb,
    .start = start_cb,
    .flush = flush_cb,
    .close = close_cb,
    .metrics = http_write_audit,
};
