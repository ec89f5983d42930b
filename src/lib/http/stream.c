/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the HTTP server (http/http.h) to a network connection: input, output, flow control
 * and idle timeouts. */
#include "http/stream.h"

#include <stdlib.h>

#include "http/http.h"

struct stream {
    struct http *http;
    struct net_conn *conn;
    /* The ready request waits for time in the budget of unauthenticated clients. Its last byte
     * stays unconsumed, because the connection calls back only while it has unconsumed input. */
    bool is_waiting;
    bool is_given; /* The connection was handed over to TLS. */
    char peer[NET_PEER_BYTES];
};

static bool is_plain(const struct net_conn *conn) {
    return net_conn_tls(conn) == NULL;
}

static void write_cb(void *ctx, struct span bytes) {
    net_conn_write(((struct stream *)ctx)->conn, bytes);
}

static void check_time(struct stream *stream) {
    uint32_t idle_ms =
        is_plain(stream->conn) ? HTTP_PLAIN_IDLE_TIMEOUT_MS : HTTP_TLS_IDLE_TIMEOUT_MS;
    http_tick(stream->http, net_io_now_ms(net_conn_io(stream->conn)));
    net_conn_limits(stream->conn)->idle_timeout_ms =
        http_is_mid_request(stream->http) ? HTTP_SILENCE_TIMEOUT_MS : idle_ms;
}

/* Returns false if the request must wait for its turn. */
static bool handle(struct stream *stream) {
    if (http_is_cheap(stream->http)) {
        http_handle(stream->http);
        return true;
    }
    if (!net_conn_begin_turn(stream->conn)) {
        return false;
    }
    http_handle(stream->http);
    net_conn_end_turn(stream->conn);
    return true;
}

/* Hands the connection to the TLS port's handshake pool, or responds with an error. */
static void upgrade(struct stream *stream, struct span address) {
    struct status why = { .code = STATUS_OK };
    if (!rpc_conn_may_upgrade(stream->conn, address, &why)) {
        http_upgrade(stream->http, &why);
        return;
    }
    http_upgrade(stream->http, &(struct status){ .code = STATUS_OK });
    rpc_conn_upgrade(stream->conn);
    stream->is_given = true;
}

/* Handles at most one request. Returns false if no further request can be read now. */
static bool take_request(struct stream *stream, struct reader *in) {
    struct net_conn *conn = stream->conn;
    struct span address = SPAN_EMPTY;
    http_input(stream->http, in);
    if (http_state(stream->http) == HTTP_READY && http_is_upgrade(stream->http, &address)) {
        upgrade(stream, address);
        if (stream->is_given) {
            return false; /* If the client sent more bytes too early, net closes the connection. */
        }
    }
    stream->is_waiting = http_state(stream->http) == HTTP_READY && !handle(stream);
    check_time(stream);
    switch (http_state(stream->http)) {
    case HTTP_READING:
        return in->len > 0 && !net_conn_is_closing(conn) && !net_conn_is_backlogged(conn);
    case HTTP_READY:
        return false;
    case HTTP_ANSWERING:
        net_conn_pause(conn);
        return false;
    case HTTP_FINISHED:
        net_conn_finish(conn);
        return false;
    }
    return false;
}

static size_t data_cb(struct net_conn *conn, struct span input) {
    struct stream *stream = net_conn_user(conn);
    struct reader in = { input.ptr, input.len };
    if (stream->is_waiting) {
        in = (struct reader){ in.ptr + 1, in.len - 1 };
    }
    while (take_request(stream, &in)) {
    }
    return net_conn_is_closing(conn) ? input.len
                                     : input.len - in.len - (stream->is_waiting ? 1 : 0);
}

static void answered_cb(void *ctx) {
    struct stream *stream = ctx;
    check_time(stream);
    net_conn_resume(stream->conn);
    if (http_state(stream->http) == HTTP_FINISHED) {
        net_conn_finish(stream->conn);
    }
}

static void expired_cb(struct net_conn *conn, const char *why) {
    (void)why;
    struct stream *stream = net_conn_user(conn);
    if (http_state(stream->http) != HTTP_ANSWERING) { /* The route has its own timeout. */
        http_expire(stream->http);
        net_conn_finish(conn);
    }
}

static void closed_cb(struct net_conn *conn) {
    struct stream *stream = net_conn_user(conn);
    http_close(&stream->http);
    free(stream);
}

static const struct net_conn_ops ops = { .data = data_cb,
                                         .expired = expired_cb,
                                         .closed = closed_cb };

static const struct net_conn_ops *accept_cb(void *ctx, struct net_conn *conn) {
    struct stream *stream = calloc(1, sizeof(*stream));
    if (stream == NULL) {
        return NULL;
    }
    net_conn_peer(conn, stream->peer);
    const struct http_cfg cfg = { .site = ctx,
                                  .budget = net_conn_budget(conn),
                                  .is_plain = is_plain(conn),
                                  .peer = span_str(stream->peer),
                                  .write = write_cb,
                                  .answered = answered_cb,
                                  .ctx = stream };
    stream->conn = conn;
    if (http_init(&stream->http, &cfg).err != E_OK) {
        free(stream);
        return NULL;
    }
    net_conn_set_user(conn, stream);
    net_conn_limits(conn)->backlog_bytes_max = 1; /* One response at a time. */
    check_time(stream);
    return &ops;
}

void http_stream_decline(struct net_conn *conn, const char *why) {
    const struct stream *stream = net_conn_user(conn);
    http_decline(stream->http, why);
    net_conn_finish(conn);
}

struct rpc_stream http_stream(const struct http_site *site) {
    /* net only passes ctx back, so the site is never modified. */
    return (struct rpc_stream){ .ctx = (void *)(uintptr_t)site, .accept = accept_cb };
}
