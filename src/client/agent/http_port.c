/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks and limits the HTTP connections of a port. */
#include "agent/http_port.h"

#include <unistd.h>

#include "base/log.h"
#include "http/stream.h"

#define BUFFER_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* Returns conn's slot, or NULL. */
static struct net_conn **place_of(struct agent_http_port *port, const struct net_conn *conn) {
    for (size_t i = 0; i < AGENT_HTTP_SLOT_COUNT; i++) {
        if (port->conns[i] == conn) {
            return &port->conns[i];
        }
    }
    return NULL;
}

static void on_closed(struct net_conn *conn) {
    struct agent_http_port *port = (struct agent_http_port *)net_conn_budget(conn);
    struct net_conn **place = place_of(port, conn);
    ASSERT(place != NULL);
    *place = NULL;
    if (net_conn_user(conn) != NULL) {
        port->http_closed(conn);
    }
}

RC agent_http_port_init(struct agent_http_port *port, uv_loop_t *loop, const char *name,
                        unsigned conn_count_max) {
    ASSERT(conn_count_max <= AGENT_HTTP_CONN_COUNT_MAX);
    port->budget.bytes_max = BUFFER_BYTES_MAX;
    port->ops.closed = on_closed;
    port->site.has_no_upgrade = true;
    port->site.no_memory = "novakms-agent has no memory for more requests on this port; try again";
    port->name = name;
    port->conn_count_max = conn_count_max;
    return net_io_init(&port->io, loop, &port->budget);
}

void agent_http_port_take(struct agent_http_port *port, int fd) {
    struct net_conn **place = place_of(port, NULL);
    const bool is_surplus = place == NULL || place >= &port->conns[port->conn_count_max];
    if (is_surplus) {
        LOG_LIMITED(WARN, "agent.refuse", "%s takes %u connections at most", port->name,
                    port->conn_count_max);
    }
    if (place == NULL) {
        (void)close(fd);
        return;
    }
    const struct net_conn_cfg cfg = {
        .io = port->io, .fd = fd, .ops = &port->ops, .limits = NET_CONN_LIMITS_DEFAULT
    };
    if (net_conn_init(place, &cfg).err != E_OK) {
        return;
    }
    const struct rpc_stream http = http_stream(&port->site);
    const struct net_conn_ops *ops = http.accept(http.ctx, *place);
    if (ops == NULL) {
        net_conn_close(*place, ERR(NOMEM), NULL);
        return;
    }
    port->ops = *ops; /* The same for every connection. */
    port->ops.closed = on_closed;
    port->http_closed = ops->closed;
    if (is_surplus) {
        http_stream_decline(*place, RPC_TOO_MANY_CONNECTIONS);
    }
}

/* Repeats until an iteration finds no connection, as net_io_close requires. */
static void on_closing(uv_timer_t *timer) {
    struct agent_http_port *port = timer->data;
    bool is_empty = true;
    for (size_t i = 0; i < AGENT_HTTP_SLOT_COUNT; i++) {
        if (port->conns[i] != NULL) {
            net_conn_close(port->conns[i], OK, "the agent stops");
            is_empty = false;
        }
    }
    if (is_empty) {
        uv_close((uv_handle_t *)timer, NULL);
        net_io_close(port->io, port->closed_cb, port->closed_ctx);
    }
}

void agent_http_port_close(struct agent_http_port *port, void *ctx, void (*closed_cb)(void *ctx)) {
    port->closed_cb = closed_cb;
    port->closed_ctx = ctx;
    (void)uv_timer_init(net_io_loop(port->io), &port->close_timer);
    port->close_timer.data = port;
    (void)uv_timer_start(&port->close_timer, on_closing, 0, 1);
}
