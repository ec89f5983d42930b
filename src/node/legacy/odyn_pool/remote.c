/* SPDX-License-Identifier: Apache-2.0 */
/* The pool's worker that calls Odyn: it drives one connection (conn.h) from a libuv loop. */
#include <stdlib.h>

#include "odyn_pool/worker.h"

struct remote {
    struct odyn_worker worker;
    struct odyn_worker_cfg cfg;
    struct odyn_conn conn;
    uv_poll_t *poll; /* Watches the current socket, or is NULL. */
    int events;      /* What poll is waiting for. */
    /* One for the owner, and one for each poll handle that libuv has not finished closing. libuv does
     * that only after ready_cb returns, so done_cb may close the worker and still use the result. */
    unsigned ref_count;
    void (*closed_cb)(void *);
    void *closed_ctx;
};

static void release(struct remote *remote) {
    remote->ref_count--;
    if (remote->ref_count > 0) {
        return;
    }
    void (*closed_cb)(void *) = remote->closed_cb;
    void *closed_ctx = remote->closed_ctx;
    odyn_conn_close(&remote->conn);
    free(remote);
    closed_cb(closed_ctx);
}

static void poll_closed_cb(uv_handle_t *handle) {
    struct remote *remote = handle->data;
    free(handle);
    release(remote);
}

/* libuv must stop watching a socket before it is closed. */
static void closing_cb(void *ctx) {
    struct remote *remote = ctx;
    if (remote->poll != NULL) {
        uv_close((uv_handle_t *)remote->poll, poll_closed_cb);
        remote->poll = NULL;
    }
    remote->events = 0;
}

static void ready_cb(uv_poll_t *poll, int status, int events);

/* Waits for what the connection needs next. */
static RC watch(struct remote *remote) {
    const int events = UV_READABLE | (odyn_conn_wants_write(&remote->conn) ? UV_WRITABLE : 0);
    if (remote->conn.fd < 0 || events == remote->events) {
        return OK;
    }
    if (remote->poll == NULL) {
        uv_poll_t *poll = calloc(1, sizeof(*poll));
        ENSURE(poll != NULL, NOMEM);
        if (uv_poll_init_socket(remote->cfg.loop, poll, remote->conn.fd) != 0) {
            free(poll);
            return ERR(NOMEM);
        }
        poll->data = remote;
        remote->poll = poll;
        remote->ref_count++;
    }
    ENSURE(uv_poll_start(remote->poll, events, ready_cb) == 0, NOMEM);
    remote->events = events;
    return OK;
}

static void ready_cb(uv_poll_t *poll, int status, int events) {
    (void)events;
    struct remote *remote = poll->data;
    struct odyn_conn *conn = &remote->conn;
    if (status != 0) {
        remote->events = 0; /* libuv has stopped the handle. The step finds the socket's error. */
    }
    const bool is_done = odyn_conn_step(conn);
    const struct rc rc = watch(remote);
    if (rc.err != E_OK) {
        odyn_conn_disconnect(conn);
    }
    if (rc.err != E_OK && !is_done) {
        odyn_request_explain(conn->request.kind, rc.err, &conn->why);
        conn->done = (struct odyn_done){ .rc = rc, .why = &conn->why };
    }
    if (rc.err != E_OK || is_done) {
        remote->cfg.done_cb(remote->cfg.ctx, &conn->done);
    }
}

static RC start_remote(struct odyn_worker *worker, const struct odyn_request *request) {
    struct remote *remote = (struct remote *)worker;
    TRY(odyn_conn_start(&remote->conn, request));
    return watch(remote);
}

static void forget_remote(struct odyn_worker *worker) {
    odyn_conn_forget(&((struct remote *)worker)->conn);
}

static void close_remote(struct odyn_worker *worker, void *closed_ctx, void (*closed_cb)(void *)) {
    struct remote *remote = (struct remote *)worker;
    remote->closed_cb = closed_cb;
    remote->closed_ctx = closed_ctx;
    odyn_conn_disconnect(&remote->conn);
    release(remote);
}

static const struct odyn_worker_ops remote_ops = { start_remote, forget_remote, close_remote };

RC odyn_remote_init(struct odyn_worker **out, const struct odyn_worker_cfg *cfg,
                    const struct odyn_endpoint *endpoint, struct odyn_identity *identity) {
    *out = NULL;
    struct remote *remote = calloc(1, sizeof(*remote));
    ENSURE(remote != NULL, NOMEM);
    remote->worker.ops = &remote_ops;
    remote->cfg = *cfg;
    remote->ref_count = 1;
    const struct odyn_conn_cfg conn_cfg = { .endpoint = endpoint,
                                            .identity = identity,
                                            .may_resend = true,
                                            .closing_cb = closing_cb,
                                            .ctx = remote };
    struct rc rc = odyn_conn_init(&remote->conn, &conn_cfg);
    if (rc.err != E_OK) {
        odyn_conn_close(&remote->conn);
        free(remote);
        return rc;
    }
    *out = (struct odyn_worker *)remote;
    return OK;
}
