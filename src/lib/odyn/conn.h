/* SPDX-License-Identifier: Apache-2.0 */
/* One connection to Odyn that is kept from call to call, on a libuv loop. One call at a time; what
 * passes through lies in memory that is wiped after it. For odyn/pool.c, which has the
 * deadlines. */
#pragma once

#include <sys/socket.h>

#include <uv.h>

#include "base/bytes.h"

/* Odyn's limit. */
#define ODYN_CONN_BODY_BYTES_MAX (10 * 1024 * 1024)

struct odyn_conn; /* Opaque. */

/* What a call came to. */
struct odyn_conn_answer {
    /* UNAVAILABLE: no connection. IO: it ended before the answer did. MALFORMED: no HTTP. TOO_BIG.
     * NOMEM. */
    struct rc rc;
    unsigned status;
    uint8_t *body; /* Lent until odyn_conn_forget; may be changed. */
    size_t body_len;
};

struct odyn_conn_cfg {
    uv_loop_t *loop;
    struct sockaddr_storage address;
    const char *host; /* For the field Host. Lent for good. */
    /* Never inside odyn_conn_call. The connection may be closed in it. */
    void (*answered_cb)(void *ctx, const struct odyn_conn_answer *answer);
    void *ctx;
};

/* Gives *out, NULL on error. Copies cfg. Connects with the first call. NOMEM. */
RC odyn_conn_init(struct odyn_conn **out, const struct odyn_conn_cfg *cfg);
/* Takes *conn, sets NULL. answered_cb runs no more; closed_cb(closed_ctx) does when everything is
 * wiped and gone, maybe in here. */
void odyn_conn_close(struct odyn_conn **conn, void *closed_ctx, void (*closed_cb)(void *));

/* Lends room for a request's body, until the call is over. NOMEM. */
RC odyn_conn_write(struct odyn_conn *conn, size_t bytes, struct writer *out);

struct odyn_conn_call {
    const char *path; /* Lent for good. */
    size_t body_len;  /* Of what was written; 0: a GET. */
    size_t answer_bytes_max;
    /* Whether a second execution does no harm. Otherwise it is sent again only if Odyn cannot have
     * seen it. */
    bool is_repeatable;
};
/* On error answered_cb does not run: UNAVAILABLE, NOMEM. Either way odyn_conn_forget comes next. */
RC odyn_conn_call(struct odyn_conn *conn, const struct odyn_conn_call *call);
/* Wipes request and answer. A call under way is given up, and its connection with it. */
void odyn_conn_forget(struct odyn_conn *conn);
