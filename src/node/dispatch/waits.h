/* SPDX-License-Identifier: Apache-2.0 */
/* The parked calls of one worker. They wait for a write to arrive, for the log to change, or for
 * members' acknowledgements. Everything runs on the worker's loop, except for the store's change
 * notification. */
#pragma once

#include <stdatomic.h>

#include <uv.h>

#include "rpc/server.h"
#include "state/store.h"

/* Runs fn(arg) on a worker's loop. Any thread. Returns false if the loop has stopped. */
typedef bool (*dispatch_post_fn)(void *ctx, uint32_t worker_idx, void (*fn)(void *arg), void *arg);

/* A worker, as services see it. The loop is borrowed for the service's lifetime. */
struct dispatch_worker_cfg {
    uv_loop_t *loop;
    dispatch_post_fn post;
    void *post_ctx;
    uint32_t idx;
};

struct dispatch_waits_cfg {
    struct state_store *kv; /* Borrowed until stop, and until the last call has ended. */
    struct dispatch_worker_cfg worker;
    uint32_t count_max;
    size_t bytes_max; /* Limit for the memory of all parked calls. */
};

/* A link of a circular list, so that an element can remove itself without knowing the list. */
struct dispatch_link {
    struct dispatch_link *prev;
    struct dispatch_link *next;
};

/* A parked call. It lives in the call's arena. */
struct dispatch_wait {
    struct dispatch_link link;    /* First. The list owns this and the next three fields. */
    struct dispatch_waits *waits; /* NULL while the call is not parked. */
    bool is_due_now;
    size_t bytes;
    struct rpc_call *call;
    uint64_t until_ms; /* Monotonic: when the wait times out. */
    /* Returns true if the awaited event has happened. Runs on any thread under the store's lock, so
     * it must be O(1) and free of side effects. */
    bool (*is_due)(const struct dispatch_wait *wait, const struct store *store);
    /* Continues the call. is_due is false if the wait timed out. */
    void (*resume)(struct dispatch_wait *wait, bool is_due);
    /* The call has ended otherwise, and is not resumed. Its arena is still valid. May be NULL. */
    void (*abandon)(struct dispatch_wait *wait);
};

/* Embedded. */
struct dispatch_waits {
    struct dispatch_waits_cfg cfg;
    struct dispatch_link waiting; /* Changed only on the loop, and under the store's lock. */
    atomic_uint count;
    size_t bytes; /* Memory of the parked calls, as of the time each was added. */
    uv_timer_t timer;
    uint64_t timer_at_ms; /* 0: not set. */
    atomic_bool is_wake_posted;
};

/* Copies cfg. Call it before the worker starts. QUOTA if the store has too many listeners. */
RC dispatch_waits_init(struct dispatch_waits *waits, const struct dispatch_waits_cfg *cfg);
/* Closes the timer. Call it on the loop, or after the loop has stopped. */
void dispatch_waits_stop(struct dispatch_waits *waits);

/* Returns true if the call can be parked within count_max and bytes_max. The call must already hold
 * the memory that it needs for parking. */
bool dispatch_waits_has_capacity(const struct dispatch_waits *waits, const struct rpc_call *call);
/* Parks a call. The caller fills all fields of `wait` that the list does not own. The call is
 * resumed later, never from within this function, or is dropped if it ends in another way. */
void dispatch_waits_add(struct dispatch_waits *waits, struct dispatch_wait *wait);
/* Schedules a check of all parked calls. Any thread. */
void dispatch_waits_wake(struct dispatch_waits *waits);
