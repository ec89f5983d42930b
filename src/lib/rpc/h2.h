/* SPDX-License-Identifier: Apache-2.0 */
/* The server's side of HTTP/2 on a connection, by nghttp2: streams, their bytes and their bounds. It knows
 * nothing of calls. All on the connection's loop.
 *
 * Bodies never lie in nghttp2's memory: it reads them in place and leaves their writing to us. They are in
 * buffers that are charged to the connection's budget, and wiped. What is sent leaves before the loop sleeps;
 * without memory for it the connection is closed, so that callers need no error path. */
#pragma once

#include <nghttp2/nghttp2.h>

#include "net/buffer.h"
#include "wire/h2_guard.h"

/* What a stream may send before h2_expect lets more in. */
#define H2_WINDOW_BYTES 16384u

enum h2_output {
    H2_SILENT,    /* Nothing of the answer yet. */
    H2_ANSWERING, /* More of its body may follow. */
    H2_ANSWERED,  /* All of it is on its way; what else comes of the request is thrown away. */
};

/* The beginning of what the owner keeps of a stream. He may read it; its functions write it. */
struct h2_stream {
    int32_t id;
    struct h2_stream *prev; /* Among all. */
    struct h2_stream *next;
    struct h2_stream *news_prev; /* Among those with news; NULL: it has none. */
    struct h2_stream *news_next;
    struct net_buffer in;
    struct net_buffer out;
    enum h2_output output;
    bool is_in_whole;
    bool is_in_lost;     /* The budget had no room for it. */
    bool is_let_in;      /* The window for expected_len is open. */
    size_t expected_len; /* 0: the first window is enough. */
    uint64_t began_at_ms;
    uint64_t asked_at_ms; /* Since when it waits for the peer's bytes; 0: it does not. */
};

struct h2;

struct h2_ops {
    size_t stream_bytes; /* Of the owner's struct, which begins with a struct h2_stream. */
    /* A header field of the request, lent for the call. */
    void (*field)(struct h2 *h2, struct h2_stream *stream, struct span name, struct span value);
    /* The fields are there, or more of the body, or its end. Not while answers pile up, and not for a stream
     * that is answered. */
    void (*news)(struct h2 *h2, struct h2_stream *stream);
    /* After h2_end_body the body has left: it calls h2_send_trailers. */
    void (*trailers)(struct h2 *h2, struct h2_stream *stream);
    /* The stream is about to be freed. Never inside the functions for streams below. */
    void (*gone)(struct h2 *h2, struct h2_stream *stream);
};

/* Embedded. Its owner sets the first fields before h2_init, and guard.is_trusted at any time. */
struct h2 {
    const struct h2_ops *ops;
    struct net_conn *conn;
    size_t body_bytes_max; /* Of the bodies that are let in at once; one always is. */
    struct h2_guard guard;
    nghttp2_session *session;
    struct h2_stream *streams; /* Oldest first. */
    struct h2_stream *news;
    struct h2_stream *opening; /* Whose fields are being read. */
    size_t fields_len;
    size_t let_in_len;      /* Sum of the expected_len that are let in, */
    uint32_t waiting_count; /* and how many streams wait for that. */
    size_t unsent_len;      /* Of all streams' out. */
    uint64_t sent_at_ms;    /* Since when none of it has left. */
    uint64_t slice_at_us;   /* Since when it has kept the loop without making a call. */
    uint64_t pinged_at_ms;  /* Of h2_keep_alive's last PING. */
    const char *fault;      /* What the peer did that ended the connection; NULL: nothing. */
};

/* Sends our settings. NOMEM; h2_close follows in any case. */
RC h2_init(struct h2 *h2, uint32_t stream_count_max);
/* Frees all streams, when the connection is gone. */
void h2_close(struct h2 *h2);
/* For the connection's data and ready (struct net_conn_ops). */
size_t h2_input(struct h2 *h2, struct span input);
void h2_work(struct h2 *h2);
/* A trusted connection lets the loop's others go first when it has worked for a slice of time. Its owner
 * begins one before h2_input and h2_work and after each call, so that calls are not cut up, and has it checked
 * after costly answers of another kind. now_us is monotonic. */
void h2_begin_slice(struct h2 *h2, uint64_t now_us);
void h2_check_slice(const struct h2 *h2);
/* Once a second: ends the connection of a peer that keeps a stream waiting past the connection's limits. */
void h2_tick(struct h2 *h2, uint64_t now_ms);
/* Once a second while the peer has reason to be silent. Sends one PING when half of the idle timeout has
 * passed. A live peer's acknowledgement restarts the timeout; a dead peer is still disconnected. */
void h2_keep_alive(struct h2 *h2, uint64_t now_ms);
/* No new streams; the connection ends with its last one. why is a sentence for the GOAWAY, copied. */
void h2_leave(struct h2 *h2, const char *why);
/* Says why, and ends the connection now. */
void h2_dismiss(struct h2 *h2, const char *why);
/* All that a connection is told which is not served. */
void h2_decline(struct net_conn *conn, const char *why);

/* ---- Streams ---- */

/* news runs for it again, after the others. */
void h2_add_news(struct h2 *h2, struct h2_stream *stream);
/* Its body will have so many bytes: they are let in when there is room. */
void h2_expect(struct h2 *h2, struct h2_stream *stream, size_t len);
/* Wipes the first len bytes of stream->in; the peer may send as many more. */
void h2_consume(struct h2 *h2, struct h2_stream *stream, size_t len);
/* Tells the peer that nothing was done, and that he may ask again. While H2_SILENT. */
void h2_refuse(struct h2 *h2, struct h2_stream *stream);

/* Fields are copied, unless their flags say otherwise. */
struct h2_fields {
    const nghttp2_nv *at;
    size_t count;
};
/* An answer without a body. While H2_SILENT. */
void h2_send_head(struct h2 *h2, struct h2_stream *stream, struct h2_fields head);
/* Lends len more bytes of the answer's body, to be filled at once; head goes before the first. NULL: the
 * budget is spent, and nothing has changed. */
uint8_t *h2_send_body(struct h2 *h2, struct h2_stream *stream, struct h2_fields head, size_t len);
/* While H2_ANSWERING. */
void h2_end_body(struct h2 *h2, struct h2_stream *stream);
void h2_send_trailers(struct h2 *h2, const struct h2_stream *stream, struct h2_fields trailers);
