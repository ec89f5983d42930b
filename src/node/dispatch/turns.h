/* SPDX-License-Identifier: Apache-2.0 */
/* Shares a worker's time between slow calls, such as signatures, and everything else. Slow work runs at once
 * until it has used a slice of time. Further slow calls are queued by application. The worker then alternates
 * between polling its connections and one slice of queued calls, taken from each application in turn. A call
 * therefore waits for about one slice, or for one call of each busy application, however many calls those
 * have sent. Everything runs on the worker's loop. */
#pragma once

#include <uv.h>

#include "rpc/server.h"

#define DISPATCH_SLICE_US 500u
/* Limits for the memory of queued calls: of one application, and of all. An application with an empty queue
 * may always add one call. */
#define DISPATCH_TURNS_APP_BYTES_MAX ((size_t)32 * 1024 * 1024)
#define DISPATCH_TURNS_BYTES_MAX ((size_t)128 * 1024 * 1024)

struct dispatch_lane; /* One application's queue. */

/* A queued call. It lives in the call's arena. */
struct dispatch_turn {
    struct rpc_call *call;
    /* Continues the call. Its next dispatch_turns_begin succeeds. */
    void (*resume)(void *ctx);
    void *ctx;
    /* The queue owns the rest. */
    struct dispatch_lane *lane;
    struct dispatch_turn *prev;
    struct dispatch_turn *next;
    size_t bytes;
};

/* Embedded. */
struct dispatch_turns {
    uint64_t (*now_us)(void); /* Monotonic, and never 0. */
    uv_idle_t idle;           /* Active while calls are queued. */
    struct dispatch_lane *lanes;
    size_t bytes;
    uint64_t spent_us; /* Of the current slice. */
    uint64_t began_us; /* 0 unless slow work is running. */
    bool is_granted;
};

/* Call it before the worker starts. */
void dispatch_turns_init(struct dispatch_turns *turns, uv_loop_t *loop, uint64_t (*now_us)(void));
/* Closes the handle. Queued calls stay until they end. Call it on the loop, or after the loop has stopped. */
void dispatch_turns_stop(struct dispatch_turns *turns);

/* Returns true if slow work may run now. Its time counts until dispatch_turns_end. A long call may ask again
 * between its steps. */
bool dispatch_turns_begin(struct dispatch_turns *turns);
/* Does nothing unless slow work is running. */
void dispatch_turns_end(struct dispatch_turns *turns);
/* Queues a call. It is resumed later, or dropped if it ends in another way. QUOTA, NOMEM. */
RC dispatch_turns_add(struct dispatch_turns *turns, uint64_t app_id, struct dispatch_turn *turn);
