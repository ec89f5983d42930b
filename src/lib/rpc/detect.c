/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the protocol of an adopted Unix socket, which has no ALPN, by the client's first byte. A
 * frame is shorter than 16 MiB, so its length starts with 0. HTTP/2 starts with "PRI". */
#include "rpc/link.h"

/* How long a connection beyond the limit may stay silent before it is refused as gRPC. */
#define SURPLUS_SILENT_MS 1000u

static void choose(struct link *link, const struct protocol *protocol) {
    link->protocol = protocol;
    link_begin(link);
}

static size_t on_data(struct net_conn *conn, struct span input) {
    choose(net_conn_user(conn), input.ptr[0] == 0 ? &frames_protocol : &grpc_protocol);
    return net_conn_is_closing(conn) ? input.len : conn->ops->data(conn, input);
}

/* Clients of both protocols understand HTTP/2's refusal: nothing was executed. */
static void decline(struct net_conn *conn, const struct status *why) {
    grpc_protocol.decline(conn, why);
    net_conn_finish(conn);
}

static void on_expired(struct net_conn *conn, const char *text) {
    const struct link *link = net_conn_user(conn);
    struct status why;
    status_set(&why, STATUS_UNAVAILABLE, "%s", link->is_surplus ? RPC_TOO_MANY_CONNECTIONS : text);
    decline(conn, &why);
}

static void on_leave(struct rpc_session *s, const struct status *why) {
    decline(s->conn, why);
}

static void begin(struct link *link) {
    static const struct wire wire = { .leave = on_leave };
    static const struct net_conn_ops ops = { .data = on_data, .expired = on_expired };
    link->session.wire = &wire;
    link->session.conn->ops = &ops;
    if (link->is_surplus) {
        net_conn_limits(link->session.conn)->idle_timeout_ms = SURPLUS_SILENT_MS;
    }
}

const struct protocol detect_protocol = { .begin = begin };
