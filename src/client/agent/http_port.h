/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the HTTP connections of --platform-port or --aws-kms-port.
 * They run on the same loop as the libnovakms client, whereas an rpc_server's plain port would have its
 * own thread. Use it only on that loop's thread. */
#pragma once

#include "http/exchange.h"
#include "net/conn.h"

#define AGENT_HTTP_CONN_COUNT_MAX 512u
/* The slots above the limit hold refused connections until their peers have read the reason. */
#define AGENT_HTTP_SLOT_COUNT (AGENT_HTTP_CONN_COUNT_MAX + 32u)

/* Embed it in its owner, zeroed. The owner adds the routes to `site`. */
struct agent_http_port {
    struct net_budget budget; /* Must be first: a connection finds its port by it. */
    struct net_io *io;
    const char *name;
    unsigned conn_count_max;
    struct http_site site;
    struct net_conn_ops ops; /* The HTTP server's callbacks, with closed intercepted. */
    void (*http_closed)(struct net_conn *conn);
    struct net_conn *conns[AGENT_HTTP_SLOT_COUNT]; /* NULL: a free slot. */
    uv_timer_t close_timer;
    void (*closed_cb)(void *ctx);
    void *closed_ctx;
};

/* Borrows loop and name, which is for the log, until the port is closed. conn_count_max is at most
 * AGENT_HTTP_CONN_COUNT_MAX. Errors: NOMEM. */
RC agent_http_port_init(struct agent_http_port *port, uv_loop_t *loop, const char *name,
                        unsigned conn_count_max);
/* Takes ownership of fd, a connection. Over the limit it gets 503, unless many others are being refused. */
void agent_http_port_take(struct agent_http_port *port, int fd);
/* Closes all connections, then calls closed_cb(ctx). */
void agent_http_port_close(struct agent_http_port *port, void *ctx, void (*closed_cb)(void *ctx));
