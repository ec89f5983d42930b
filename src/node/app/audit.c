/* SPDX-License-Identifier: Apache-2.0 */
/* The periodic work of the audit log (audit.h). */
#include "app/audit.h"

#include <inttypes.h>

#include "app/internal.h"
#include "state/audit_queue.h"
#include "state/moment.h"

/* A worker's new events are queued after one tick, and written in the next. */
#define TICK_MS 500u
#define TRIM_MS 10000u

/* ---- On a worker ---- */

static void collect_new(void *arg) {
    const struct node_worker *worker = arg;
    service_kms_collect_audit(worker->kms, false);
}

static void collect_all(void *arg) {
    const struct node_worker *worker = arg;
    service_kms_collect_audit(worker->kms, true);
}

static void collect_last(void *arg) {
    struct node_worker *worker = arg;
    collect_all(worker);
    atomic_fetch_sub(worker->flush_count, 1);
}

/* ---- On the controlling thread ---- */

/* Logs the voters of `set` that `other` lacks. */
static void note_missing(const struct node *node, const struct voter_set *set,
                         const struct voter_set *other, enum audit_kind kind) {
    const struct voter_set *now = kind == AUDIT_VOTER_ADDED ? set : other;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct wallet *wallet = &set->voters[i].wallet;
        /* The voters of the first set that this node hears of were not added just now. */
        const bool is_news = other->count > 0 || wallet_equal(wallet, &node->wallet);
        if (is_news && voter_set_find(other, &set->voters[i]) == other->count) {
            audit_note(node->shared.audit, kind, wallet, "set=%" PRIu64 " voters=%" PRIu32,
                       now->number, now->count);
        }
    }
}

/* A node that joins also records the loss, in case the survivors ran 0.2.0 or have crashed since. It skips the
 * large numbers that follow a loss of all nodes: a wait for a restore records its own gap. */
static void watch_majority(struct node_audit *audit, uint64_t loss_number, bool is_held) {
    if (loss_number != audit->loss_number &&
        (loss_number == 0 || is_held || (audit->voters.count == 0 && loss_number > UINT32_MAX) ||
         audit_writer_note_majority(&audit->writer, loss_number))) {
        audit->loss_number = loss_number;
    }
}

static void watch_voters(struct node *node) {
    struct replica_now now;
    struct replica_state state;
    uint8_t hold[REPLICA_HOLD_BYTES];
    const struct store *store = service_lock_now(&node->shared, &now);
    replica_own_state(node->replica, store, &now, &state);
    const uint64_t loss_number = replica_loss_number(node->replica);
    const bool is_held = replica_is_held(node->replica, hold);
    service_kv_unlock(node->kv, false);
    if (state.voter_set.count > 0) {
        watch_majority(&node->audit, loss_number, is_held);
        note_missing(node, &node->audit.voters, &state.voter_set, AUDIT_VOTER_REMOVED);
        note_missing(node, &state.voter_set, &node->audit.voters, AUDIT_VOTER_ADDED);
        node->audit.voters = state.voter_set;
    }
}

static void tick_cb(uv_timer_t *timer) {
    struct node *node = timer->data;
    struct node_audit *audit = &node->audit;
    const uint64_t now_ms = uv_now(&node->loop);
    const uint64_t period_ms = node->cfg->config->audit_period_s * 1000;
    const bool ends_period = now_ms - audit->period_at_ms >= period_ms;
    if (ends_period) {
        audit->period_at_ms = now_ms;
        audit_collect(node->shared.audit, NULL, true);
    }
    watch_voters(node);
    audit_writer_write(&audit->writer, false);
    if (ends_period || now_ms - audit->trim_at_ms >= TRIM_MS) {
        audit->trim_at_ms = now_ms;
        audit_writer_trim(&audit->writer);
    }
    for (uint32_t i = 0; i < node->worker_count; i++) {
        /* If the post fails, the worker keeps counting until the next. */
        (void)node_post_run(&node->post, i, ends_period ? collect_all : collect_new,
                            &node->workers[i]);
    }
}

void node_audit_start(struct node *node) {
    if (node->shared.audit == NULL) {
        return;
    }
    node->audit.period_at_ms = uv_now(&node->loop);
    ASSERT(uv_timer_init(&node->loop, &node->audit.timer) == 0);
    node->audit.timer.data = node;
    ASSERT(uv_timer_start(&node->audit.timer, tick_cb, TICK_MS, TICK_MS) == 0);
}

bool node_audit_flush(struct node *node) {
    struct node_audit *audit = &node->audit;
    if (node->shared.audit == NULL) {
        return true;
    }
    for (uint32_t i = 0; i < node->worker_count && !audit->is_flushing; i++) {
        node->workers[i].flush_count = &audit->flush_count;
        atomic_fetch_add(&audit->flush_count, 1);
        if (!node_post_run(&node->post, i, collect_last, &node->workers[i])) {
            atomic_fetch_sub(&audit->flush_count, 1);
        }
    }
    audit->is_flushing = true;
    if (atomic_load(&audit->flush_count) > 0) {
        return false;
    }
    audit_collect(node->shared.audit, NULL, true);
    audit_writer_write(&audit->writer, false);
    return true;
}

/* ---- Lifecycle ---- */

static uint64_t now_cb(void *ctx) {
    return node_unix_ms(ctx);
}

static void commit_cb(void *ctx) {
    struct node *node = ctx;
    audit_writer_write(&node->audit.writer, true);
}

RC node_audit_init(struct node *node) {
    const struct node_config *config = node->cfg->config;
    if (!config->has_audit_log) {
        return OK;
    }
    const struct audit_cfg queue = { .now_unix_ms = now_cb, .commit = commit_cb, .ctx = node };
    TRY(audit_init(&node->shared.audit, &queue));
    const struct audit_writer_cfg writer = { &node->shared, node->status, config->audit_bytes_max };
    audit_writer_init(&node->audit.writer, &writer);
    return OK;
}

void node_audit_finish(struct node *node) {
    if (node->shared.audit != NULL && node->has_running_workers) {
        audit_collect(node->shared.audit, NULL, true);
        audit_writer_finish(&node->audit.writer);
    }
}

void node_audit_close(struct node *node) {
    audit_writer_close(&node->audit.writer);
    audit_close(&node->shared.audit);
}
