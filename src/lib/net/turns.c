/* SPDX-License-Identifier: Apache-2.0 */
/* Throttles work that unauthenticated clients can request cheaply. It gets a tenth of a loop's
 * time, one connection at a time (net_conn_begin_turn in conn.h). */
#include <utlist.h>

#include "base/clock.h"
#include "net/conn_internal.h"

#define REST_FACTOR 9u
/* A longer turn means that the thread was preempted, so the excess is not charged. */
#define TURN_US_MAX 20000u

static void on_turn(uv_timer_t *timer);

static void wait_for_turn(struct net_io *io) {
    uint64_t now_us = clock_mono_us();
    uint64_t left_us = io->turn_free_at_us > now_us ? io->turn_free_at_us - now_us : 0;
    (void)uv_timer_start(&io->turns, on_turn, left_us / 1000 + 1, 0);
}

void net_conn_leave_turns(struct net_conn *conn) {
    struct net_io *io = conn->io;
    if (!conn->is_waiting) {
        return;
    }
    DL_DELETE2(io->turn_first, conn, turn_prev, turn_next);
    conn->is_waiting = false;
}

static void on_turn(uv_timer_t *timer) {
    struct net_io *io = timer->data;
    struct net_conn *conn = io->turn_first;
    if (conn == NULL) {
        return;
    }
    if (clock_mono_us() >= io->turn_free_at_us) {
        net_conn_leave_turns(conn);
        /* A backlogged connection queues again instead of saving its turn. */
        conn->has_turn = !net_conn_is_backlogged(conn);
        net_conn_make_ready(conn);
    }
    wait_for_turn(io);
}

static void queue_up(struct net_conn *conn) {
    struct net_io *io = conn->io;
    conn->is_waiting = true;
    DL_APPEND2(io->turn_first, conn, turn_prev, turn_next);
    if (io->turn_first == conn) {
        wait_for_turn(io);
    }
    net_conn_make_ready(conn); /* The polled events change. */
}

bool net_conn_begin_turn(struct net_conn *conn) {
    struct net_io *io = conn->io;
    uint64_t now_us = clock_mono_us();
    if (!conn->has_turn && (io->turn_first != NULL || now_us < io->turn_free_at_us)) {
        queue_up(conn);
        return false;
    }
    conn->has_turn = false;
    io->turn_began_us = now_us;
    return true;
}

void net_conn_end_turn(struct net_conn *conn) {
    struct net_io *io = conn->io;
    uint64_t now_us = clock_mono_us();
    uint64_t took_us = now_us - io->turn_began_us;
    took_us = took_us < TURN_US_MAX ? took_us : TURN_US_MAX;
    io->turn_free_at_us = now_us + REST_FACTOR * took_us;
}
