/* SPDX-License-Identifier: Apache-2.0 */
/* An HTTP server for one connection: it consumes bytes, passes requests to the routes of a site,
 * and produces bytes. It supports HTTP/1.0 and 1.1, keep-alive, pipelining, and bodies with a
 * length or in chunks. It does no I/O: http/stream.h drives it on the plain port and the TLS
 * port. One owner thread.
 *
 * A reverse proxy shares its connections among all its clients. To prevent request smuggling, a
 * request whose end is ambiguous gets an error and closes the connection; see http/lines.h and
 * http/head.h. */
#pragma once

#include "base/status.h"
#include "http/exchange.h"
#include "net/buffer.h"

/* The path and the protocol name of an upgrade to TLS (http_is_upgrade). */
#define HTTP_UPGRADE_PATH "/novakms"
#define HTTP_UPGRADE_PROTOCOL "novakms"

struct http_cfg {
    const struct http_site *site; /* Borrowed until http_close. */
    /* Limits the memory of buffered requests. Borrowed until http_close. */
    struct net_budget *budget;
    bool is_plain;             /* On the plain port, which serves all routes and upgrades. */
    struct span peer;          /* The peer's address. Borrowed until http_close. */
    uint64_t (*unix_ms)(void); /* The clock for the Date field. NULL: clock_unix_ms. */
    /* Sends bytes, in order. */
    void (*write)(void *ctx, struct span bytes);
    /* Called after a response that was written outside http_handle. */
    void (*answered)(void *ctx);
    void *ctx;
};

/* The time limit for receiving a request, from its first byte to its last. */
#define HTTP_REQUEST_TIMEOUT_MS 30000U

struct http; /* Opaque. */

enum http_state {
    HTTP_READING,   /* Accepts input. */
    HTTP_READY,     /* A request is complete: call http_handle or http_upgrade. */
    HTTP_ANSWERING, /* The route's handler has not responded yet. */
    HTTP_FINISHED,  /* Close the connection once the output is sent. Input is ignored. */
};

/* Creates a server that the caller owns; *out is NULL on error. Copies cfg. NOMEM. */
RC http_init(struct http **out, const struct http_cfg *cfg);
/* Ends the current exchange, wipes and frees *http, and sets it to NULL. Accepts NULL. */
void http_close(struct http **http);

enum http_state http_state(const struct http *http);
/* In HTTP_READING: consumes input, at most up to the end of one request. */
void http_input(struct http *http, struct reader *in);
/* In HTTP_READY: passes the request to its route, or refuses it. */
void http_handle(struct http *http);
/* Returns true if the ready request is exempt from the time budget (http_route.is_cheap). */
bool http_is_cheap(const struct http *http);

/* Returns true if the ready request asks for an upgrade to TLS. Sets *address to the client's
 * address as the proxy reports it, valid until the response. */
bool http_is_upgrade(const struct http *http, struct span *address);
/* Accepts the upgrade if why is OK; the caller then hands the connection over. Otherwise
 * responds with the error and finishes the connection. */
void http_upgrade(struct http *http, const struct status *why);

/* Responds 503 with the message why before any request is read, and finishes the connection. */
void http_decline(struct http *http, const char *why);

/* Returns true if a request is partly received. Such a connection has a shorter idle timeout. */
bool http_is_mid_request(const struct http *http);
/* Finishes a connection that has been idle for too long. A partly received request gets 408. */
void http_expire(struct http *http);
/* Call it after input, with the monotonic time. Finishes a connection whose request takes too
 * long, even if bytes keep trickling in. */
void http_tick(struct http *http, uint64_t now_ms);
