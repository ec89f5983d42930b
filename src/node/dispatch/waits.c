/* SPDX-License-Identifier: Apache-2.0 */
/* Parks a worker's calls, and resumes them when the store changes or their wait times out
 * (waits.h). */
#include "dispatch/waits.h"

/* The most calls checked in one critical section. */
#define LOOK_STEP 64u
/* Calls that a thread checks after changing the store. With more, it just wakes their worker. */
#define CHECK_COUNT_MAX 16u

static void list_init(struct dispatch_link *head) {
    *head = (struct dispatch_link){ head, head };
}

static void list_add(struct dispatch_link *head, struct dispatch_link *link) {
    *link = (struct dispatch_link){ head->prev, head };
    head->prev->next = link;
    head->prev = link;
}

static void list_remove(struct dispatch_link *link) {
    link->prev->next = link->next;
    link->next->prev = link->prev;
    list_init(link);
}

static struct dispatch_wait *wait_of(struct dispatch_link *link) {
    return (struct dispatch_wait *)(void *)link;
}

static void timer_cb(uv_timer_t *timer);

/* A timer that fires early is harmless, so it is only ever moved to an earlier time. */
static void set_timer(struct dispatch_waits *waits, uint64_t at_ms) {
    uint64_t now_ms = uv_now(waits->cfg.worker.loop);
    if (waits->timer_at_ms != 0 && waits->timer_at_ms <= at_ms) {
        return;
    }
    waits->timer_at_ms = at_ms == 0 ? 1 : at_ms;
    (void)uv_timer_start(&waits->timer, timer_cb, at_ms > now_ms ? at_ms - now_ms : 0, 0);
}

/* Removes the call from whichever list it is in. */
static void leave(struct dispatch_wait *wait) {
    list_remove(&wait->link);
    if (wait->waits != NULL) {
        atomic_fetch_sub(&wait->waits->count, 1);
        wait->waits->bytes -= wait->bytes;
        wait->waits = NULL;
    }
}

/* The call ended without a response: it was cancelled, timed out or lost its connection. */
static void ended_cb(void *ctx) {
    struct dispatch_wait *wait = ctx;
    struct state_store *kv = wait->waits->cfg.kv;
    (void)state_store_lock(kv);
    leave(wait);
    state_store_unlock(kv, false);
    if (wait->abandon != NULL) {
        wait->abandon(wait);
    }
}

bool dispatch_waits_has_capacity(const struct dispatch_waits *waits, const struct rpc_call *call) {
    size_t bytes = rpc_call_held_bytes(call);
    return atomic_load_explicit(&waits->count, memory_order_relaxed) < waits->cfg.count_max &&
           bytes <= waits->cfg.bytes_max && waits->bytes <= waits->cfg.bytes_max - bytes;
}

void dispatch_waits_add(struct dispatch_waits *waits, struct dispatch_wait *wait) {
    wait->waits = waits;
    atomic_fetch_add(&waits->count, 1);
    wait->bytes = rpc_call_held_bytes(wait->call);
    waits->bytes += wait->bytes;
    rpc_call_on_end(wait->call, ended_cb, wait);
    /* The event may have happened between the caller's check and the count above, without a
     * notification. */
    const struct store *store = state_store_lock(waits->cfg.kv);
    list_add(&waits->waiting, &wait->link);
    bool is_due = wait->is_due(wait, store);
    state_store_unlock(waits->cfg.kv, false);
    set_timer(waits, is_due ? 0 : wait->until_ms);
}

/* Moves the calls that are due or timed out to `ready`. Returns the next timeout of the others. */
static uint64_t take_due(struct dispatch_waits *waits, struct dispatch_link *ready) {
    uint64_t now_ms = uv_now(waits->cfg.worker.loop);
    uint64_t next_at_ms = UINT64_MAX;
    struct dispatch_link *at = waits->waiting.next;
    while (at != &waits->waiting) {
        const struct store *store = state_store_lock(waits->cfg.kv);
        for (unsigned i = 0; i < LOOK_STEP && at != &waits->waiting; i++) {
            struct dispatch_wait *wait = wait_of(at);
            at = at->next;
            wait->is_due_now = wait->is_due(wait, store);
            if (wait->is_due_now || wait->until_ms <= now_ms) {
                list_remove(&wait->link);
                list_add(ready, &wait->link);
            } else if (wait->until_ms < next_at_ms) {
                next_at_ms = wait->until_ms;
            }
        }
        state_store_unlock(waits->cfg.kv, false);
    }
    return next_at_ms;
}

static void resume_due(struct dispatch_waits *waits) {
    struct dispatch_link ready;
    list_init(&ready);
    uint64_t next_at_ms = take_due(waits, &ready);
    if (next_at_ms != UINT64_MAX) {
        set_timer(waits, next_at_ms);
    }
    while (ready.next != &ready) {
        struct dispatch_wait *wait = wait_of(ready.next);
        leave(wait);
        rpc_call_on_end(wait->call, NULL, NULL);
        wait->resume(wait, wait->is_due_now);
    }
}

static void timer_cb(uv_timer_t *timer) {
    struct dispatch_waits *waits = timer->data;
    waits->timer_at_ms = 0;
    resume_due(waits);
}

static void wake(void *arg) {
    struct dispatch_waits *waits = arg;
    atomic_store(&waits->is_wake_posted, false);
    resume_due(waits);
}

void dispatch_waits_wake(struct dispatch_waits *waits) {
    const struct dispatch_waits_cfg *cfg = &waits->cfg;
    if (!atomic_exchange(&waits->is_wake_posted, true) &&
        !cfg->worker.post(cfg->worker.post_ctx, cfg->worker.idx, wake, waits)) {
        atomic_store(&waits->is_wake_posted, false);
    }
}

/* On any thread. Most changes end no wait, and waking a worker costs far more than this check. */
static bool may_be_due(struct dispatch_waits *waits) {
    const struct store *store = state_store_lock(waits->cfg.kv);
    bool may = atomic_load(&waits->count) > CHECK_COUNT_MAX;
    for (struct dispatch_link *at = waits->waiting.next; !may && at != &waits->waiting;
         at = at->next) {
        may = wait_of(at)->is_due(wait_of(at), store);
    }
    state_store_unlock(waits->cfg.kv, false);
    return may;
}

/* On any thread. */
static void store_changed_cb(void *ctx) {
    struct dispatch_waits *waits = ctx;
    if (atomic_load(&waits->count) > 0 && !atomic_load(&waits->is_wake_posted) &&
        may_be_due(waits)) {
        dispatch_waits_wake(waits);
    }
}

RC dispatch_waits_init(struct dispatch_waits *waits, const struct dispatch_waits_cfg *cfg) {
    *waits = (struct dispatch_waits){ .cfg = *cfg };
    list_init(&waits->waiting);
    TRY(state_store_listen(cfg->kv, store_changed_cb, waits));
    ASSERT(uv_timer_init(cfg->worker.loop, &waits->timer) == 0);
    waits->timer.data = waits;
    uv_unref((uv_handle_t *)&waits->timer);
    return OK;
}

void dispatch_waits_stop(struct dispatch_waits *waits) {
    if (uv_is_closing((uv_handle_t *)&waits->timer) == 0) {
        uv_close((uv_handle_t *)&waits->timer, NULL);
    }
}
