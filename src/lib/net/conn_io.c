/* SPDX-License-Identifier: Apache-2.0 */
/* State shared by the connections of one loop: scratch buffers, deferred work and the timeout
 * sweep. */
#include <stdlib.h>

#include "base/secret.h"
#include "net/conn_internal.h"

/* Checking 10,000 connections at once would delay calls by milliseconds of cache misses. */
#define ROUND_CONNS_PER_MS 128u
#define OWNER_TICK_MS 1000u

static void on_prepare(uv_prepare_t *handle) {
    struct net_io *io = handle->data;
    while (io->ready_first != NULL) {
        struct net_conn *conn = io->ready_first;
        io->ready_first = conn->ready_next;
        if (io->ready_first == NULL) {
            io->ready_last = NULL;
        }
        conn->ready_next = NULL;
        conn->is_ready = false;
        net_conn_run_ready(conn);
    }
    uv_unref((uv_handle_t *)handle);
}

static void begin_round(struct net_io *io, uint64_t now_ms) {
    struct net_round *round = &io->round;
    round->next = io->conns;
    round->began_at_ms = now_ms;
    round->step_at_ms = now_ms - 1;
    if (now_ms - round->owner_at_ms >= OWNER_TICK_MS) {
        round->owner_at_ms = now_ms;
    }
}

/* The batch size grows with the elapsed time, so a busy loop keeps the same pace. */
static void step_round(struct net_round *round, uint64_t now_ms) {
    const bool is_owners = round->owner_at_ms == round->began_at_ms;
    const uint64_t count = (now_ms - round->step_at_ms) * ROUND_CONNS_PER_MS;
    round->step_at_ms = now_ms;
    for (uint64_t i = 0; i < count && round->next != NULL; i++) {
        struct net_conn *conn = round->next;
        round->next = conn->next;
        net_conn_check_time(conn, now_ms);
        if (is_owners && conn->owner_tick != NULL) {
            conn->owner_tick(conn, now_ms);
        }
    }
}

static void on_tick(uv_timer_t *handle) {
    struct net_io *io = handle->data;
    const uint64_t now_ms = uv_now(io->loop);
    if (io->round.next == NULL) {
        begin_round(io, now_ms);
    }
    step_round(&io->round, now_ms);
    const uint64_t took_ms = now_ms - io->round.began_at_ms;
    const bool rests = io->round.next == NULL && took_ms < NET_TICK_MS;
    (void)uv_timer_start(handle, on_tick, rests ? NET_TICK_MS - took_ms : 1, 0);
}

void net_conn_make_ready(struct net_conn *conn) {
    struct net_io *io = conn->io;
    if (conn->is_ready || conn->state == CONN_CLOSED) {
        return;
    }
    conn->is_ready = true;
    conn->ready_next = NULL;
    if (io->ready_last == NULL) {
        io->ready_first = conn;
        uv_ref((uv_handle_t *)&io->prepare); /* Keep an otherwise idle loop alive. */
    } else {
        io->ready_last->ready_next = conn;
    }
    io->ready_last = conn;
}

static void free_io(struct net_io *io) {
    free(io->cipher_in);
    free(io->plain_in);
    free(io->plain_out_base);
    free(io->cipher_out);
    free(io->carried);
    free(io);
}

RC net_io_init(struct net_io **out, uv_loop_t *loop, struct net_budget *budget) {
    *out = NULL;
    struct net_io *io = calloc(1, sizeof(*io));
    ENSURE(io != NULL, NOMEM);
    io->loop = loop;
    io->budget = budget;
    io->cipher_in = malloc(NET_READ_BYTES);
    io->plain_in = malloc(NET_PLAIN_IN_BYTES);
    io->plain_out_base = malloc(NET_PLAIN_OUT_BYTES);
    io->cipher_out = malloc(NET_CIPHER_OUT_BYTES);
    if (io->cipher_in == NULL || io->plain_in == NULL || io->plain_out_base == NULL ||
        io->cipher_out == NULL) {
        free_io(io);
        return ERR(NOMEM);
    }
    io->plain_out = (struct writer){ io->plain_out_base, 0, NET_PLAIN_OUT_BYTES };
    (void)uv_prepare_init(loop, &io->prepare); /* These cannot fail. */
    (void)uv_timer_init(loop, &io->tick);
    (void)uv_timer_init(loop, &io->turns);
    (void)uv_prepare_start(&io->prepare, on_prepare);
    io->prepare.data = io;
    io->tick.data = io;
    io->turns.data = io;
    uv_unref((uv_handle_t *)&io->prepare);
    uv_unref((uv_handle_t *)&io->tick);
    uv_unref((uv_handle_t *)&io->turns);
    io->round.owner_at_ms = uv_now(loop);
    (void)uv_timer_start(&io->tick, on_tick, NET_TICK_MS, 0);
    *out = io;
    return OK;
}

static void on_handle_closed(uv_handle_t *handle) {
    struct net_io *io = handle->data;
    io->handle_count--;
    if (io->handle_count > 0) {
        return;
    }
    void (*closed_cb)(void *ctx) = io->closed_cb;
    void *ctx = io->closed_ctx;
    free_io(io);
    if (closed_cb != NULL) {
        closed_cb(ctx);
    }
}

void net_io_close_conns(struct net_io *io, const char *why) {
    for (struct net_conn *conn = io->conns; conn != NULL; conn = conn->next) {
        net_conn_close(conn, OK, why);
    }
    for (int i = 0; i < CLOSE_TURNS_MAX && io->conns != NULL; i++) {
        (void)uv_run(io->loop, UV_RUN_NOWAIT);
    }
}

void net_io_close(struct net_io *io, void (*closed_cb)(void *ctx), void *ctx) {
    ASSERT(io->conns == NULL);
    io->closed_cb = closed_cb;
    io->closed_ctx = ctx;
    io->handle_count = 3;
    uv_close((uv_handle_t *)&io->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&io->tick, on_handle_closed);
    uv_close((uv_handle_t *)&io->turns, on_handle_closed);
}

uv_loop_t *net_io_loop(const struct net_io *io) {
    return io->loop;
}

const struct net_traffic *net_io_traffic(const struct net_io *io) {
    return &io->traffic;
}

uint64_t net_io_now_ms(const struct net_io *io) {
    return uv_now(io->loop);
}
