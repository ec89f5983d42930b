/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP connections of agent/platform.h. They are on the loop that has the client, where an rpc_server's
 * plain port would have a thread of its own. That loop's thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

#define AGENT_PLATFORM_CONN_COUNT_MAX 128u
/* The slots above the limit hold refused connections until their peers have read the reason. */
#define AGENT_PLATFORM_SLOT_COUNT (AGENT_PLATFORM_CONN_COUNT_MAX + 32u)

/* Embedded, and zeroed before. */
struct agent_platform_port {
    struct net_budget budget; /* First: by it a connection finds its port. */
    struct net_io *io;
    struct http_site site;
    struct net_conn_ops ops; /* HTTP's, but that the port hears of a connection's end. */
    void (*http_closed)(struct net_conn *conn);
    struct net_conn *conns[AGENT_PLATFORM_SLOT_COUNT]; /* NULL: a free place. */
    uv_timer_t close_timer;
    void (*closed_cb)(void *ctx);
    void *closed_ctx;
};

/* loop and upstream are lent until it is closed. NOMEM. */
RC agent_platform_port_init(struct agent_platform_port *port, uv_loop_t *loop,
                            struct agent_upstream *upstream);
/* Takes ownership of fd, a connection. Over the limit it gets 503, unless many others are being refused. */
void agent_platform_port_take(struct agent_platform_port *port, int fd);
/* Ends its connections; closed_cb(ctx) runs when they are gone. */
void agent_platform_port_close(struct agent_platform_port *port, void *ctx,
                               void (*closed_cb)(void *ctx));
