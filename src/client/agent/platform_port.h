/* SPDX-License-Identifier: Apache-2.0 */
/* Serves HTTP connections on the platform port (--platform-port; the routes are in platform.h and
 * app_wallet.h). They run on the same loop as the libnovakms client, whereas an rpc_server's plain
 * port would have its own thread. Use it only on that loop's thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

#define AGENT_PLATFORM_CONN_COUNT_MAX 128u
/* The slots above the limit hold refused connections until their peers have read the reason. */
#define AGENT_PLATFORM_SLOT_COUNT (AGENT_PLATFORM_CONN_COUNT_MAX + 32u)

/* Embed it in its owner, zeroed. */
struct agent_platform_port {
    struct net_budget budget; /* Must be first: a connection finds its port by it. */
    struct net_io *io;
    struct http_site site;
    struct net_conn_ops ops; /* The HTTP server's callbacks, with closed intercepted. */
    void (*http_closed)(struct net_conn *conn);
    struct net_conn *conns[AGENT_PLATFORM_SLOT_COUNT]; /* NULL: a free slot. */
    uv_timer_t close_timer;
    void (*closed_cb)(void *ctx);
    void *closed_ctx;
};

/* Borrows loop and upstream until the port is closed. Errors: NOMEM. */
RC agent_platform_port_init(struct agent_platform_port *port, uv_loop_t *loop,
                            struct agent_upstream *upstream);
/* Takes ownership of fd, a connection. Over the limit it gets 503, unless many others are being refused. */
void agent_platform_port_take(struct agent_platform_port *port, int fd);
/* Closes all connections, then calls closed_cb(ctx). */
void agent_platform_port_close(struct agent_platform_port *port, void *ctx,
                               void (*closed_cb)(void *ctx));
