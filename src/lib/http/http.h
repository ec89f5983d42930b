/* SPDX-License-Identifier: Apache-2.0 */
/* One connection of a site: bytes in, requests to their routes, bytes out. HTTP/1.0 and 1.1,
 * keep-alive, pipelining, bodies with a length or in chunks. It opens no socket: http/stream.h drives
 * it on the plain port and on the TLS port. One owner thread.
 *
 * A proxy shares its connections among all its clients, so whatever makes it uncertain where a
 * request ends is answered, and ends the connection: see http/lines.h and http/head.h. */
#pragma once

#include "base/status.h"
#include "http/exchange.h"
#include "net/buffer.h"

/* The path that an upgrade is asked for at (http_is_upgrade), and the protocol's name there. */
#define HTTP_UPGRADE_PATH "/novakms"
#define HTTP_UPGRADE_PROTOCOL "novakms"

struct http_cfg {
    const struct http_site *site; /* Lent for good. */
    struct net_budget *budget;    /* For what is read of a request. Lent until the close. */
    bool is_plain;                /* The plain port's: with all of the site, and upgrades. */
    struct span peer;             /* The address of who has connected. Lent until the close. */
    uint64_t (*unix_ms)(void);    /* The clock for the Date field. NULL: clock_unix_ms. */
    /* Sends, in order. */
    void (*write)(void *ctx, struct span bytes);
    /* An answer was written that did not come inside http_handle. */
    void (*answered)(void *ctx);
    void *ctx;
};

/* For a request, from its first byte to its last. */
#define HTTP_REQUEST_TIMEOUT_MS 30000U

struct http; /* Opaque. */

enum http_state {
    HTTP_READING,   /* Takes input. */
    HTTP_READY,     /* A request has come: http_handle, or http_upgrade. */
    HTTP_ANSWERING, /* Its route has it. */
    HTTP_FINISHED,  /* To be closed when what was written has left; input is ignored. */
};

/* Gives *out, NULL on error. Copies cfg. NOMEM. */
RC http_init(struct http **out, const struct http_cfg *cfg);
/* Takes *http: ends the exchange under way, wipes, frees, sets NULL. Accepts a closed one. */
void http_close(struct http **http);

enum http_state http_state(const struct http *http);
/* While it is HTTP_READING: takes input, up to the end of a request at most. */
void http_input(struct http *http, struct reader *in);
/* While it is HTTP_READY: gives the request to its route, or refuses it. */
void http_handle(struct http *http);
/* Whether the request that is ready is answered without a turn (http_route.is_cheap). */
bool http_is_cheap(const struct http *http);

/* Whether the request that is ready asks to go on with TLS; from whom, for the proxy. Lends it. */
bool http_is_upgrade(const struct http *http, struct span *address);
/* Answers it, with the reason when why is not OK. Then the connection ends, or is another's. */
void http_upgrade(struct http *http, const struct status *why);

/* Responds 503 with the message why before any request is read, and finishes the connection. */
void http_decline(struct http *http, const char *why);

/* Whether a request has begun and not ended: such a connection may not stay silent for long. */
bool http_is_mid_request(const struct http *http);
/* Ends a connection that has been silent for too long; with an answer in the middle of a request. */
void http_expire(struct http *http);
/* After input: what time it is, monotonic. Ends a connection whose request takes too long, also when
 * its bytes come one by one. */
void http_tick(struct http *http, uint64_t now_ms);
