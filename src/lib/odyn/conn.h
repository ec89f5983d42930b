/* SPDX-License-Identifier: Apache-2.0 */
/* One connection to Odyn, which carries one call at a time: it writes the request, receives the
 * response and has it verified. Both stay in locked memory, which is wiped after the call.
 *
 * The connection never blocks and has no timeouts. Its owner waits until the socket is ready and then
 * calls odyn_conn_step: odyn.c waits with poll(), odyn_pool/remote.c with libuv.
 * One owner thread. Raises no SIGPIPE and never uses a proxy. */
#pragma once

#include "base/secret.h"
#include "odyn/http.h"
#include "odyn/response.h"

/* Where Odyn listens. Whoever listens there acts as this process's identity, so only loopback
 * addresses are allowed. */
struct odyn_endpoint {
    char host[32]; /* "127.0.0.1:18000" */
    uint16_t port;
    bool has_ipv4; /* "localhost" has both, and IPv4 is tried first. */
    bool has_ipv6;
};

/* Parses Odyn's base URL; NULL means ODYN_DEFAULT_URL. BAD_CONFIG, with *why, unless it is an http
 * URL of a loopback host without a path. */
RC odyn_endpoint_parse(const char *url, struct odyn_endpoint *out, struct status *why);

/* The pointers are borrowed until odyn_conn_close. */
struct odyn_conn_cfg {
    const struct odyn_endpoint *endpoint;
    struct odyn_identity *identity;
    size_t response_bytes_max; /* 0: odyn_response_bytes_max of each request. */
    /* Whether to resend a repeatable request, once, if the connection breaks. A request that Odyn
     * cannot have received completely is resent in either case. */
    bool may_resend;
    void (*closing_cb)(void *ctx); /* Runs before a socket is closed. May be NULL. */
    void *ctx;
};

/* Locked memory that can grow for the duration of one call. */
struct odyn_buffer {
    struct secret own;
    struct secret larger; /* Replaces own while it is open. */
    size_t used;          /* The number of bytes to wipe. */
};

/* Embedded in its owner, which may read the first six fields. */
struct odyn_conn {
    int fd; /* -1: no socket. */
    bool is_connecting;
    bool was_sent;         /* Odyn may have received the current request. */
    bool was_resent;       /* The current request is on its second connection. */
    struct odyn_done done; /* The result, valid until odyn_conn_forget. */
    struct status why;

    struct odyn_conn_cfg cfg;
    bool is_ipv6;
    bool is_busy;
    uint64_t idle_since_ms;
    struct odyn_request request;
    uint8_t signed_text[ODYN_TEXT_BYTES_MAX];
    struct odyn_buffer out;
    struct span message; /* Head and body, in out. */
    size_t sent_len;
    struct odyn_buffer in;
    size_t in_len;
    struct odyn_http http;
};

/* Copies cfg and allocates the buffers; the first call connects. NOMEM. */
RC odyn_conn_init(struct odyn_conn *conn, const struct odyn_conn_cfg *cfg);
/* Closes the socket, and wipes and frees the buffers. Also accepts a conn whose init failed. */
void odyn_conn_close(struct odyn_conn *conn);

/* Starts a call, on the open socket if that is still usable. Copies the request, except for
 * request->tx, which is borrowed until the call is done. Errors, with conn->why: UNAVAILABLE, NOMEM.
 * Call odyn_conn_forget after every call, also after an error. */
RC odyn_conn_start(struct odyn_conn *conn, const struct odyn_request *request);
/* The owner always waits for conn->fd to become readable, and also writable if this returns true. */
bool odyn_conn_wants_write(const struct odyn_conn *conn);
/* Makes progress after the socket became ready; may close or replace the socket. Returns true once
 * per call, when the call is done and conn->done holds its result. */
bool odyn_conn_step(struct odyn_conn *conn);
/* Wipes the request and the response. Aborts a call in progress by closing the socket. */
void odyn_conn_forget(struct odyn_conn *conn);
/* Closes the socket, if there is one. conn->done stays valid. */
void odyn_conn_disconnect(struct odyn_conn *conn);
