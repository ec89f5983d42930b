/* SPDX-License-Identifier: Apache-2.0 */
/* Hands HTTP connections of the TLS port to the configured handler (struct rpc_stream in
 * server.h). */
#include "rpc/worker.h"

static void leave_stream(struct rpc_session *s, const struct status *why) {
    (void)why;
    net_conn_finish(s->conn);
}

static void begin_stream(struct link *link) {
    static const struct wire wire = { .leave = leave_stream }; /* It makes no calls. */
    struct rpc_session *s = &link->session;
    const struct rpc_stream *stream = &s->worker->cfg.http;
    s->wire = &wire;
    const struct net_conn_ops *ops = stream->accept(stream->ctx, s->conn);
    if (ops == NULL) {
        net_conn_close(s->conn, ERR(UNAVAILABLE), "the protocol's handler refused it");
        return;
    }
    s->conn->ops = ops;
}

static bool is_stream_served(const struct rpc_worker_cfg *cfg) {
    return cfg->http.accept != NULL;
}

static void decline_stream(struct net_conn *conn, const struct status *why) {
    (void)conn;
    (void)why; /* The connection closes without a message. */
}

const struct protocol stream_protocol = {
    .link_bytes = sizeof(struct link),
    .is_served = is_stream_served,
    .decline = decline_stream,
    .begin = begin_stream,
};
