/* SPDX-License-Identifier: Apache-2.0 */
/* One HTTP request and its answer, at once or later, on the connection's loop. Who serves paths adds
 * routes to a site; http/stream.h serves a site on a port.
 *
 * Requests of one connection are answered in order, one at a time: the next is read when the one
 * before was answered. */
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"

/* Request line and header fields together: longer ones are answered with 431 (414 for the target). */
#define HTTP_HEAD_BYTES_MAX 8192
#define HTTP_TARGET_BYTES_MAX 4096
/* What a handler may take of an exchange's arena. */
#define HTTP_ARENA_BYTES_MAX ((size_t)16 * 1024 * 1024)

enum http_verb {
    HTTP_VERB_GET,
    HTTP_VERB_HEAD,
    HTTP_VERB_POST,
    HTTP_VERB_PUT,
    HTTP_VERB_DELETE,
    HTTP_VERB_OTHER,
};

struct http_exchange; /* Opaque. */

struct http_request {
    enum http_verb verb;
    struct span path;  /* As sent, percents and all, without the query. */
    struct span query; /* Without the "?". */
    bool has_query;
    struct span body;    /* All of it, chunks joined. Wiped when the exchange ends. */
    struct span address; /* The last of X-Forwarded-For, trimmed; or else who has connected. */
    bool is_plain;       /* It came through the plain port. */
};
/* Lends it until the exchange ends. */
const struct http_request *http_exchange_request(const struct http_exchange *x);
/* Lends a header field's value, trimmed, until the exchange ends. Names count without regard to
 * case. NOT_FOUND; MALFORMED when it is there more than once. */
RC http_exchange_field(const struct http_exchange *x, const char *name, struct span *value);
/* Wiped when the exchange ends. */
struct arena *http_exchange_arena(struct http_exchange *x);

struct http_answer {
    unsigned code;
    const char *content_type; /* NULL with an empty body: none. */
    struct span body;         /* Copied. */
    const char *fields;       /* More header fields, "Name: value\r\n" each; NULL: none. */
};
/* Ends the exchange, now or later on the same loop, exactly once. A HEAD's answer is given like a
 * GET's: its body does not leave. */
void http_exchange_answer(struct http_exchange *x, const struct http_answer *answer);
/* end_cb runs once if the connection goes before the answer; x must not be touched after it. */
void http_exchange_on_end(struct http_exchange *x, void (*end_cb)(void *ctx), void *ctx);

/* One bit of http_route.verbs. */
#define HTTP_VERB_BIT(name) (1U << HTTP_VERB_##name)

struct http_route {
    const char *path;      /* Exactly; or, with a "/" at its end, everything below it too. "/" is
                            * one page. */
    unsigned verbs;        /* HEAD comes with GET. Others are answered 405, with Allow. */
    size_t body_bytes_max; /* 0: a body is refused. Over it: 413, after reading the rest. */
    bool is_plain_only;    /* Not there on the TLS port. Its 413 has the words of the old nodes. */
    /* Takes no turn (net_conn_begin_turn) on the plain port, whose worker does nothing else: it costs
     * little, or bounds its callers itself. On the TLS port all do. */
    bool is_cheap;
    void (*handle)(void *ctx, struct http_exchange *x);
    void *ctx;
};

#define HTTP_ROUTE_COUNT_MAX 32U
/* What a port serves. Embedded; zero is empty. Lent for good to the ports that serve it, so it is
 * complete before they do. Of several routes that match a path the longest counts. */
struct http_site {
    struct http_route routes[HTTP_ROUTE_COUNT_MAX];
    size_t route_count;
    /* Whether a request takes a turn although its route is cheap, for whom it comes from. NULL: none. */
    bool (*is_doubted)(void *ctx, const struct http_request *request);
    void *doubt_ctx;
    bool has_no_upgrade; /* Its port is no rpc_server's: there is no TLS to go on with. */
};
/* Copies route; its strings and ctx are lent for good. */
void http_site_add(struct http_site *site, const struct http_route *route);
