/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the protocol of an adopted Unix socket, which has no ALPN, by the client's first byte. A
 * frame is shorter than 16 MiB, so its length starts with 0. HTTP/2 starts with "PRI".
 *
 * Some gRPC clients wait for the server's SETTINGS, so a silent client gets them as an invitation,
 * which decides nothing (docs/reference/protocol.md, section 20). */
#include "rpc/h2.h"
#include "rpc/shared.h"

/* An earlier invitation would make the SDKs of 0.3.0 and 0.4.0 fall back to gRPC. */
#define SILENT_MS 10u

/* After an invitation, only this ping selects frames. A client that sends another frame takes
 * SETTINGS as proof that nothing was executed. */
static const uint8_t opening[] = "\0\0\0\x0d\0\x0b\x22\x09\x09novakms1";

static void choose(struct link *link, const struct protocol *protocol) {
    link->protocol = protocol;
    link_begin(link);
}

static size_t on_data(struct net_conn *conn, struct span input) {
    struct link *link = net_conn_user(conn);
    const struct span start = { opening, link->is_invited ? sizeof(opening) - 1 : 1 };
    if (input.len < start.len && span_has_prefix(start, input)) {
        return 0;
    }
    choose(link, span_has_prefix(input, start) ? &frames_protocol : &grpc_protocol);
    return net_conn_is_closing(conn) ? input.len : conn->ops->data(conn, input);
}

static void on_silence(uv_timer_t *timer) {
    const struct rpc_worker *w = timer->data;
    for (struct link *link = w->links; link != NULL; link = link->next) {
        struct net_conn *conn = link->session.conn;
        if (link->protocol != &detect_protocol || link->is_invited || net_conn_is_closing(conn)) {
            continue;
        }
        if (uv_now(timer->loop) - conn->created_at_ms < SILENT_MS || net_conn_has_unread(conn)) {
            (void)uv_timer_start(timer, on_silence, SILENT_MS, 0);
        } else if (link->is_surplus) {
            choose(link, &grpc_protocol); /* It declines, as in on_leave. */
        } else {
            link->is_invited = true;
            h2_invite(conn, RPC_CALLS_IN_FLIGHT_MAX);
        }
    }
}

/* Clients of both protocols understand HTTP/2's refusal: nothing was executed. */
static void on_leave(struct rpc_session *s, const struct status *why) {
    grpc_protocol.decline(s->conn, why);
    net_conn_finish(s->conn);
}

static void begin(struct link *link) {
    static const struct wire wire = { .leave = on_leave };
    static const struct net_conn_ops ops = { .data = on_data };
    uv_timer_t *timer = &link->session.worker->detect_timer;
    link->session.wire = &wire;
    link->session.conn->ops = &ops;
    if (uv_is_active((uv_handle_t *)timer) == 0) {
        (void)uv_timer_start(timer, on_silence, SILENT_MS, 0);
    }
}

const struct protocol detect_protocol = { .begin = begin };
