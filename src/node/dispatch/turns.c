/* SPDX-License-Identifier: Apache-2.0 */
/* Round-robin queues of slow calls, one for each application that has any (turns.h). */
#include "dispatch/turns.h"

#include <stdlib.h>

#include <utlist.h>

struct dispatch_lane {
    struct dispatch_turns *turns;
    struct dispatch_lane *prev;
    struct dispatch_lane *next;
    uint64_t app_id;
    struct dispatch_turn *first; /* Never NULL: an empty lane is freed. */
    size_t bytes;
};

void dispatch_turns_init(struct dispatch_turns *turns, uv_loop_t *loop, uint64_t (*now_us)(void)) {
    *turns = (struct dispatch_turns){ .now_us = now_us };
    ASSERT(uv_idle_init(loop, &turns->idle) == 0);
    turns->idle.data = turns;
}

void dispatch_turns_stop(struct dispatch_turns *turns) {
    if (uv_is_closing((uv_handle_t *)&turns->idle) == 0) {
        uv_close((uv_handle_t *)&turns->idle, NULL);
    }
}

void dispatch_turns_end(struct dispatch_turns *turns) {
    if (turns->began_us != 0) {
        turns->spent_us += turns->now_us() - turns->began_us;
        turns->began_us = 0;
    }
    turns->is_granted = false;
}

bool dispatch_turns_begin(struct dispatch_turns *turns) {
    bool is_granted = turns->is_granted;
    dispatch_turns_end(turns);
    if (!is_granted && (turns->lanes != NULL || turns->spent_us >= DISPATCH_SLICE_US)) {
        return false;
    }
    turns->began_us = turns->now_us();
    return true;
}

static void unlink_lane(struct dispatch_lane *lane) {
    DL_DELETE(lane->turns->lanes, lane);
}

static void append_lane(struct dispatch_lane *lane) {
    DL_APPEND(lane->turns->lanes, lane);
}

/* Removes a call from its queue. */
static void leave_cb(void *ctx) {
    struct dispatch_turn *turn = ctx;
    struct dispatch_lane *lane = turn->lane;
    DL_DELETE(lane->first, turn);
    lane->bytes -= turn->bytes;
    lane->turns->bytes -= turn->bytes;
    if (lane->first == NULL) {
        unlink_lane(lane);
        free(lane);
    }
}

static void resume_next(struct dispatch_turns *turns) {
    struct dispatch_lane *lane = turns->lanes;
    struct dispatch_turn *turn = lane->first;
    unlink_lane(lane);
    append_lane(lane);
    leave_cb(turn);
    rpc_call_on_end(turn->call, NULL, NULL);
    turns->is_granted = true;
    turns->began_us = turns->now_us();
    turn->resume(turn->ctx);
    dispatch_turns_end(turns);
}

/* Runs once in each iteration of the loop, and keeps the loop from sleeping. */
static void idle_cb(uv_idle_t *idle) {
    struct dispatch_turns *turns = idle->data;
    turns->spent_us = 0;
    while (turns->lanes != NULL && turns->spent_us < DISPATCH_SLICE_US) {
        resume_next(turns);
    }
    if (turns->lanes == NULL) {
        (void)uv_idle_stop(idle);
    }
}

RC dispatch_turns_add(struct dispatch_turns *turns, uint64_t app_id, struct dispatch_turn *turn) {
    ENSURE(uv_is_closing((uv_handle_t *)&turns->idle) == 0, QUOTA);
    struct dispatch_lane *lane = NULL;
    DL_SEARCH_SCALAR(turns->lanes, lane, app_id, app_id);
    turn->bytes = rpc_call_held_bytes(turn->call);
    if (lane == NULL) {
        lane = malloc(sizeof(*lane));
        ENSURE(lane != NULL, NOMEM);
        *lane = (struct dispatch_lane){ .turns = turns, .app_id = app_id };
        append_lane(lane);
    } else {
        ENSURE(lane->bytes + turn->bytes <= DISPATCH_TURNS_APP_BYTES_MAX, QUOTA);
        ENSURE(turns->bytes + turn->bytes <= DISPATCH_TURNS_BYTES_MAX, QUOTA);
    }
    turn->lane = lane;
    DL_APPEND(lane->first, turn);
    lane->bytes += turn->bytes;
    turns->bytes += turn->bytes;
    rpc_call_on_end(turn->call, leave_cb, turn);
    (void)uv_idle_start(&turns->idle, idle_cb);
    return OK;
}
