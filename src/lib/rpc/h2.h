/* SPDX-License-Identifier: Apache-2.0 */
/* The server side of HTTP/2 on one connection, built on nghttp2. It manages streams, their bodies
 * and their limits; grpc.c builds calls on top. Use it only on the connection's loop.
 *
 * Bodies are never stored in nghttp2's memory: it reads them in place and lets us write them. They
 * live in buffers that are charged to the connection's budget and wiped. Output is sent before the
 * loop sleeps. If memory for it is exhausted the connection is closed, so callers need no error
 * path.
 *
 * Some clients read nothing while their own write is blocked. Unread response bodies therefore never
 * stop input: whatever the windows have granted is read. Only a flood of unread control frames
 * does. */
#pragma once

#include <nghttp2/nghttp2.h>

#include "net/buffer.h"
#include "wire/h2_guard.h"

/* What a stream may send before h2_expect enlarges its window. */
#define H2_WINDOW_BYTES 16384u

enum h2_output {
    H2_SILENT,    /* The response has not started. */
    H2_ANSWERING, /* More of the response body may follow. */
    H2_ANSWERED,  /* The response is complete; further request data is discarded. */
};

/* The first member of the owner's per-stream struct. Read-only for the owner. */
struct h2_stream {
    int32_t id;
    struct h2_stream *prev; /* In h2->streams. */
    struct h2_stream *next;
    struct h2_stream *news_prev; /* In h2->news; NULL if not queued. */
    struct h2_stream *news_next;
    struct net_buffer in;
    struct net_buffer out;
    enum h2_output output;
    bool is_in_whole;
    bool is_in_lost;     /* The request exceeded the budget. */
    bool is_let_in;      /* The window for expected_len is open. */
    size_t expected_len; /* 0: the first window is enough. */
    uint64_t began_at_ms;
    uint64_t asked_at_ms; /* Start of the wait for the peer's data, or 0. */
};

struct h2;

struct h2_ops {
    size_t stream_bytes; /* Size of the owner's per-stream struct. */
    /* Receives a request header field, borrowed for the call. */
    void (*field)(struct h2 *h2, struct h2_stream *stream, struct span name, struct span value);
    /* The header fields, more of the body or its end have arrived. Not called while responses are
     * backlogged, or for an answered stream. */
    void (*news)(struct h2 *h2, struct h2_stream *stream);
    /* The body has been sent after h2_end_body. Must call h2_send_trailers. */
    void (*trailers)(struct h2 *h2, struct h2_stream *stream);
    /* The admitted bodies are about to total len bytes. Returns false if an increase has to wait;
     * h2_work then asks again. */
    bool (*receive)(struct h2 *h2, size_t len);
    /* The stream is about to be freed. Never called from inside the stream functions below. */
    void (*gone)(struct h2 *h2, struct h2_stream *stream);
};

/* Embed it in its owner, which sets the first fields before h2_init. */
struct h2 {
    const struct h2_ops *ops;
    struct net_conn *conn;
    size_t body_bytes_max; /* Limit for bodies received concurrently. One is always allowed. */
    bool is_invited;       /* h2_invite has sent the SETTINGS. */
    struct h2_guard guard;
    nghttp2_session *session;
    struct h2_stream *streams; /* Oldest first. */
    struct h2_stream *news;
    struct h2_stream *opening; /* The stream whose header fields are being read. */
    size_t fields_len;
    size_t let_in_len;      /* Sum of expected_len over the admitted bodies. */
    uint32_t waiting_count; /* Streams waiting for their body to be admitted. */
    size_t unsent_len;      /* Total size of all streams' out. */
    uint64_t sent_at_ms;    /* Last progress in sending that output. */
    uint64_t slice_at_us;   /* Start of the current time slice. */
    uint64_t pinged_at_ms;  /* Of h2_keep_alive's last PING. */
    const char *fault;      /* The peer's violation that closed the connection, or NULL. */
};

/* Sends h2_init's SETTINGS ahead of it, marked so that a client of frames can skip them. */
void h2_invite(struct net_conn *conn, uint32_t stream_count_max);
/* Sends our SETTINGS. Errors: NOMEM. Call h2_close even after an error. */
RC h2_init(struct h2 *h2, uint32_t stream_count_max);
/* Gives the peer the limits of an authorized client. */
void h2_trust(struct h2 *h2);
/* Frees all streams, when the connection is gone. */
void h2_close(struct h2 *h2);
/* For the connection's data and ready (struct net_conn_ops). */
size_t h2_input(struct h2 *h2, struct span input);
void h2_work(struct h2 *h2);
/* A trusted connection yields to the loop's other connections after one time slice. The owner
 * begins a slice before h2_input and h2_work and after each call, so that calls are not
 * interrupted, and checks it after other expensive responses. now_us is monotonic. */
void h2_begin_slice(struct h2 *h2, uint64_t now_us);
void h2_check_slice(const struct h2 *h2);
/* Call it once a second. Closes the connection if the peer stalls a stream beyond the connection's
 * timeouts. */
void h2_tick(struct h2 *h2, uint64_t now_ms);
/* Once a second while the peer has reason to be silent. Sends one PING when half of the idle timeout has
 * passed. A live peer's acknowledgement restarts the timeout; a dead peer is still disconnected. */
void h2_keep_alive(struct h2 *h2, uint64_t now_ms);
/* Sends GOAWAY with the message why (copied). The connection closes after its last stream. */
void h2_leave(struct h2 *h2, const char *why);
/* Sends GOAWAY with the message why and finishes the connection now. */
void h2_dismiss(struct h2 *h2, const char *why);
/* Sends SETTINGS and GOAWAY on a connection that will not be served. */
void h2_decline(struct net_conn *conn, const char *why);

/* ---- Streams ---- */

/* Queues the stream for another call of ops->news. */
void h2_add_news(struct h2 *h2, struct h2_stream *stream);
/* Declares the body's size. The window opens when body_bytes_max allows. */
void h2_expect(struct h2 *h2, struct h2_stream *stream, size_t len);
/* Wipes the first len bytes of stream->in; the peer may send as many more. */
void h2_consume(struct h2 *h2, struct h2_stream *stream, size_t len);
/* Sends REFUSED_STREAM, which tells the peer that it may retry. Requires H2_SILENT. */
void h2_refuse(struct h2 *h2, struct h2_stream *stream);

/* Fields are copied, unless their flags say otherwise. */
struct h2_fields {
    const nghttp2_nv *at;
    size_t count;
};
/* Sends a response without a body. Requires H2_SILENT. */
void h2_send_head(struct h2 *h2, struct h2_stream *stream, struct h2_fields head);
/* Returns space for len more bytes of the response body, to be filled immediately. The first call
 * sends head. Returns NULL, changing nothing, if the budget is exhausted. */
uint8_t *h2_send_body(struct h2 *h2, struct h2_stream *stream, struct h2_fields head, size_t len);
/* Ends the response body. Requires H2_ANSWERING. */
void h2_end_body(struct h2 *h2, struct h2_stream *stream);
void h2_send_trailers(struct h2 *h2, const struct h2_stream *stream, struct h2_fields trailers);
