/* SPDX-License-Identifier: Apache-2.0 */
/* The handler's view of the HTTP server. An exchange is one request and its response. A site is
 * a table of routes, and http/stream.h serves a site on a port. A handler responds at once or
 * later, on the connection's event loop.
 *
 * A connection's requests are handled in order: the next request is read after the previous
 * response. */
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"

/* The limit for request line and headers together. A longer head gets 431, a longer target 414. */
#define HTTP_HEAD_BYTES_MAX 8192
#define HTTP_TARGET_BYTES_MAX 4096
/* The most that a handler can allocate from an exchange's arena. */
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
    struct span path;  /* Without the query; not percent-decoded. */
    struct span query; /* Without the "?". */
    bool has_query;
    struct span body; /* The whole body, with chunks joined. Wiped when the exchange ends. */
    /* The last entry of X-Forwarded-For, trimmed; otherwise the peer's address. */
    struct span address;
    bool is_plain; /* It arrived on the plain port. */
};
/* Returns the request, which is valid until the exchange ends. */
const struct http_request *http_exchange_request(const struct http_exchange *x);
/* Sets *value to a header's trimmed value, which is valid until the exchange ends. Names are
 * case-insensitive. NOT_FOUND. MALFORMED: the header occurs more than once. */
RC http_exchange_field(const struct http_exchange *x, const char *name, struct span *value);
/* Returns an arena that is wiped when the exchange ends. */
struct arena *http_exchange_arena(struct http_exchange *x);

struct http_answer {
    unsigned code;
    const char *content_type; /* May be NULL if the body is empty. */
    struct span body;         /* Copied. */
    const char *fields;       /* Additional headers, each as "Name: value\r\n". May be NULL. */
};
/* Sends the response and ends the exchange. Call it exactly once, in the handler or later on the
 * same loop. Respond to HEAD as to GET: the server omits the body. */
void http_exchange_answer(struct http_exchange *x, const struct http_answer *answer);
/* Registers end_cb, which runs once if the connection closes before the response. x is invalid
 * after that. */
void http_exchange_on_end(struct http_exchange *x, void (*end_cb)(void *ctx), void *ctx);

/* One bit of http_route.verbs. */
#define HTTP_VERB_BIT(name) (1U << HTTP_VERB_##name)

struct http_route {
    /* Matched exactly. A path that ends in "/" also matches everything below it, except for "/"
     * itself. */
    const char *path;
    unsigned verbs; /* GET includes HEAD. Other methods get 405 with an Allow header. */
    /* 0: no body is allowed. A larger body is read, dropped, and gets 413. */
    size_t body_bytes_max;
    /* Not served on the TLS port. Its 413 uses the Python and Rust nodes' message. */
    bool is_plain_only;
    /* Exempts the route from the time budget for unauthenticated clients (net_conn_begin_turn)
     * on the plain port, whose worker has no other work. Set it if the handler is cheap or
     * limits its callers itself. On the TLS port the budget applies to every route. */
    bool is_cheap;
    void (*handle)(void *ctx, struct http_exchange *x);
    void *ctx;
};

#define HTTP_ROUTE_COUNT_MAX 32U
/* The routes of a port. Embedded; zero is empty. Ports borrow it for as long as they run, so add
 * all routes first. If several routes match a path, the longest wins. */
struct http_site {
    struct http_route routes[HTTP_ROUTE_COUNT_MAX];
    size_t route_count;
    /* Returns true if the request's sender is subject to the time budget even on a cheap route.
     * May be NULL. */
    bool (*is_over_auth_budget)(void *ctx, const struct http_request *request);
    void *auth_budget_ctx;
    /* The port does not belong to an rpc_server, so it cannot upgrade to TLS. */
    bool has_no_upgrade;
    /* A refusal repeats its "error" as "message", the only member that AWS's clients show. */
    bool has_message_field;
    /* The error message when the port's memory budget is used up. NULL: that of a node. */
    const char *no_memory;
};
/* Copies route. Its path and ctx are borrowed for the life of the site. */
void http_site_add(struct http_site *site, const struct http_route *route);
