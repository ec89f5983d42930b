/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS handshake pool. Its threads accept connections and run a bounded number of handshakes at
 * a lower priority than the workers, so that a connection storm does not slow established
 * clients. */
#define _GNU_SOURCE /* accept4 */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "net/listen.h"
#include "net/thread.h"
#include "rpc/shared.h"

/* A handshake with no input for this long may be evicted. */
#define SILENT_HANDSHAKE_MS 2000u
/* The time that a handshake in progress gets during shutdown. */
#define DRAIN_HANDSHAKE_MS 1000u

static void update_listener(struct rpc_pool *pool);
static void let_in_visitors(struct rpc_pool *pool);

static void count_handshake(struct rpc_pool *pool, enum rpc_handshake result) {
    count_up(&pool->handshakes[result], 1);
}

/* ---- After the handshake ---- */

struct verdict {
    enum rpc_handshake result;
    enum status_code code;
    const char *text;
    enum status_reason reason;
};

static const struct verdict too_many = { RPC_HANDSHAKE_LIMIT, STATUS_RESOURCE_EXHAUSTED,
                                         RPC_TOO_MANY_CONNECTIONS, REASON_UNSPECIFIED };

/* In order of preference. Browsers and curl offer the last two, and want the HTTP pages. */
#define PROTOCOLS(X)                     \
    X(TLS_ALPN_NOVAKMS, frames_protocol) \
    X(TLS_ALPN_HTTP, stream_protocol)    \
    X(TLS_ALPN_GRPC, grpc_protocol)

#define ALPN(alpn, protocol) alpn,
#define PROTOCOL(alpn, protocol) &(protocol),
const char *const rpc_server_alpn[] = { PROTOCOLS(ALPN) NULL };
static const struct protocol *const protocols[] = { PROTOCOLS(PROTOCOL) };

static const struct protocol *protocol_of(const struct tls *tls) {
    const char *alpn = tls_alpn(tls);
    for (size_t i = 0; alpn != NULL && i < sizeof(protocols) / sizeof(protocols[0]); i++) {
        if (span_equal(span_str(alpn), span_str(rpc_server_alpn[i]))) {
            return protocols[i];
        }
    }
    return &stream_protocol;
}

static bool has_bad_identity(const struct tls *tls) {
    return protocol_of(tls)->has_callers && tls_peer(tls) == NULL && tls_peer_has_certificate(tls);
}

static struct verdict judge(struct rpc_pool *pool, const struct tls *tls) {
    struct rpc_server *server = pool->server;
    const struct protocol *protocol = protocol_of(tls);
    if (atomic_load_explicit(&server->is_draining, memory_order_relaxed)) {
        return (struct verdict){ RPC_HANDSHAKE_DRAINING, STATUS_OK, "the node is stopping",
                                 REASON_UNSPECIFIED };
    }
    if (!protocol->is_served(&server->workers[0]->cfg)) {
        return (struct verdict){ RPC_HANDSHAKE_PROTOCOL, STATUS_UNIMPLEMENTED,
                                 "this protocol is not served here", REASON_UNSPECIFIED };
    }
    if (has_bad_identity(tls) && !protocol->refuses_by_calls) {
        const struct status *why = tls_peer_why(tls);
        return (struct verdict){ RPC_HANDSHAKE_IDENTITY, why->code, why->text, why->reason };
    }
    return (struct verdict){ RPC_HANDSHAKE_OK, STATUS_OK, "", REASON_UNSPECIFIED };
}

/* Reserves a connection slot. Returns false at the limit. */
static bool take_place(struct rpc_server *server) {
    unsigned count = atomic_fetch_add_explicit(&server->conn_count, 1, memory_order_relaxed);
    if (count < server->cfg.conn_count_max) {
        return true;
    }
    atomic_fetch_sub_explicit(&server->conn_count, 1, memory_order_relaxed);
    return false;
}

/* Sends the reason, if the protocol can, and closes gracefully. */
static void refuse(struct net_conn *conn, const struct verdict *verdict) {
    struct rpc_pool *pool = net_conn_user(conn);
    struct status why;
    count_handshake(pool, verdict->result);
    status_set(&why, verdict->code, "%s", verdict->text);
    why.reason = verdict->reason;
    protocol_of(conn->tls)->decline(conn, &why);
    net_conn_finish(conn);
}

/* Converts the expiry to monotonic time, so that setting the clock back cannot extend it. */
static uint64_t identity_until_ms(const struct rpc_server *server, const struct tls *tls) {
    int64_t left_ms = tls_peer_left_ms(tls) + (int64_t)server->cfg.identity_skew_ms;
    const uint64_t until_ms = clock_mono_ms() + (left_ms > 0 ? (uint64_t)left_ms : 0);
    const struct identity_ticket *ticket = tls_peer_ticket(tls);
    return ticket != NULL && ticket->expires_at_ms < until_ms ? ticket->expires_at_ms : until_ms;
}

/* Mailbox function: frees parts.bytes after the worker has copied them. */
static void free_bytes(void *arg) {
    struct link *link = arg;
    free(link->parts.bytes);
    link->parts.bytes = NULL;
}

/* Mailbox function: releases the slot of a link whose connection is gone, and frees it. */
static void bury(void *arg) {
    struct link *link = arg;
    struct rpc_server *server = link->session.worker->server;
    placement_remove(server->placement, rpc_session_wallet(&link->session), &link->placed);
    atomic_fetch_sub_explicit(&server->conn_count, 1, memory_order_relaxed);
    tls_close(&link->parts.tls);
    if (link->parts.fd >= 0) {
        (void)close(link->parts.fd);
    }
    free(link->parts.bytes);
    if (link->visitor != NULL) {
        visitor_go_home(link->visitor);
    }
    free(link);
}

static struct link *new_link(struct rpc_pool *pool, struct net_conn *conn) {
    const struct protocol *protocol = protocol_of(conn->tls);
    struct link *link = calloc(1, protocol->link_bytes);
    if (link == NULL) {
        return NULL;
    }
    const struct identity_peer *peer = tls_peer(conn->tls);
    link->protocol = protocol;
    link->home = &pool->thread.mailbox;
    link->home_mail = (struct mail){ .fn = bury, .arg = link };
    link->bytes_mail = (struct mail){ .fn = free_bytes, .arg = link };
    link->parts.fd = -1;
    link->session.has_wallet = peer != NULL && link->protocol->has_callers;
    if (link->session.has_wallet) {
        link->session.wallet = peer->wallet;
        link->identity_until_ms = identity_until_ms(pool->server, conn->tls);
    }
    return link;
}

static void conn_left(struct rpc_pool *pool);

/* Assigns the link to a worker. */
static RC place(struct rpc_pool *pool, struct link *link) {
    ENSURE(link != NULL, NOMEM);
    TRY(placement_add(pool->server->placement, rpc_session_wallet(&link->session), &link->placed));
    link->session.worker = pool->server->workers[link->placed.worker_idx];
    return OK;
}

static void hand_over(struct rpc_pool *pool, struct net_conn *conn) {
    struct link *link = new_link(pool, conn);
    struct rc rc = place(pool, link);
    if (rc.err != E_OK) {
        free(link);
        atomic_fetch_sub_explicit(&pool->server->conn_count, 1, memory_order_relaxed);
        if (rc.err == E_QUOTA) {
            refuse(conn, &too_many);
            return;
        }
        count_handshake(pool, RPC_HANDSHAKE_INTERNAL);
        net_conn_close(conn, rc, "no memory left for a connection");
        return;
    }
    net_conn_detach(conn, &link->parts);
    if (link->parts.fd < 0) { /* No memory: on_closed runs. */
        count_handshake(pool, RPC_HANDSHAKE_INTERNAL);
        bury(link);
        return;
    }
    link->visitor = conn->owner;
    if (link->visitor != NULL && link->session.has_wallet) {
        visitor_go_home(link->visitor);
        link->visitor = NULL;
    }
    /* Before anybody can see it served. */
    count_handshake(pool,
                    has_bad_identity(link->parts.tls) ? RPC_HANDSHAKE_IDENTITY : RPC_HANDSHAKE_OK);
    atomic_fetch_add_explicit(&pool->server->conn_total, 1, memory_order_relaxed);
    link->mail = (struct mail){ .fn = link_arrive, .arg = link };
    if (!mailbox_put(&link->session.worker->thread.mailbox, &link->mail)) {
        bury(link);
    }
    conn_left(pool);
}

static void on_open(struct net_conn *conn) {
    struct rpc_pool *pool = net_conn_user(conn);
    struct verdict verdict = judge(pool, conn->tls);
    if (verdict.result == RPC_HANDSHAKE_OK && !take_place(pool->server)) {
        verdict = too_many;
    }
    if (verdict.result != RPC_HANDSHAKE_OK) {
        refuse(conn, &verdict);
        return;
    }
    hand_over(pool, conn);
}

/* Discards input from a refused peer. */
static size_t on_data(struct net_conn *conn, struct span input) {
    (void)conn;
    return input.len;
}

static void check_drained(struct rpc_pool *pool) {
    if (pool->is_draining && !pool->is_drained && pool->conn_count == 0) {
        pool->is_drained = true;
        server_thread_drained(pool->server);
    }
}

static void conn_left(struct rpc_pool *pool) {
    pool->conn_count--;
    atomic_store_explicit(&pool->handshaking, pool->conn_count, memory_order_relaxed);
    let_in_visitors(pool);
    update_listener(pool);
    check_drained(pool);
}

static enum rpc_handshake result_of(struct rc rc) {
    switch (err_class(rc.err)) {
    case ERR_PEER:
        return RPC_HANDSHAKE_TLS;
    case ERR_RETRY:
        return rc.err == E_TIMEOUT ? RPC_HANDSHAKE_TIMEOUT : RPC_HANDSHAKE_CLOSED;
    case ERR_NONE:
    case ERR_USAGE:
    case ERR_FATAL:
        break;
    }
    return RPC_HANDSHAKE_INTERNAL;
}

static void on_closed(struct net_conn *conn) {
    struct rpc_pool *pool = net_conn_user(conn);
    if (!tls_is_up(conn->tls)) { /* After it the result was counted. */
        struct rc rc = OK;
        const char *why = net_conn_why(conn, &rc);
        count_handshake(pool, result_of(rc));
        /* Event tls.handshake: A connection failed in the handshake. */
        LOG_LIMITED(DEBUG, "tls.handshake", "err=%s why=\"%s\"", err_name(rc.err), why);
    }
    if (conn->owner != NULL) {
        visitor_go_home(conn->owner);
    }
    conn_left(pool);
}

static const struct net_conn_ops handshake_ops = {
    .open = on_open,
    .data = on_data,
    .closed = on_closed,
};

/* ---- Before the handshake ---- */

/* Takes ownership of fd, and on success of visitor, which is NULL for the TLS port. */
static RC start_handshake(struct rpc_pool *pool, int fd, struct visitor *visitor) {
    struct rpc_server *server = pool->server;
    struct tls_config *config = server_tls_ref(server);
    struct tls *tls = NULL;
    struct rc rc = tls_server_init(&tls, config);
    tls_config_close(&config);
    if (rc.err != E_OK) {
        (void)close(fd);
        return rc;
    }
    struct net_conn_cfg cfg = { .io = pool->io,
                                .fd = fd,
                                .tls = tls,
                                .ops = &handshake_ops,
                                .user = pool,
                                .limits = NET_CONN_LIMITS_DEFAULT };
    cfg.limits.handshake_timeout_ms = server->cfg.handshake_timeout_ms;
    struct net_conn *conn = NULL;
    TRY(net_conn_init(&conn, &cfg));
    conn->owner = visitor;
    pool->conn_count++;
    atomic_store_explicit(&pool->handshaking, pool->conn_count, memory_order_relaxed);
    return OK;
}

/* Returns true if the server is full and the pool is busy. A handshake just to report that would
 * cost too much. */
static bool is_flooded(const struct rpc_pool *pool) {
    const struct rpc_server *server = pool->server;
    unsigned count = atomic_load_explicit(&server->conn_count, memory_order_relaxed);
    return count >= server->cfg.conn_count_max && pool->conn_count >= pool->conn_count_max / 2;
}

/* Whether a connection, or bytes on one, wait in the kernel. */
static bool is_readable(int fd) {
    struct pollfd p = { .fd = fd, .events = POLLIN };
    return poll(&p, 1, 0) > 0;
}

/* Evicts silent peers when the pool is full and clients are waiting. Peers with unread input are
 * spared, because the delay is ours. */
static void evict_idle(struct rpc_pool *pool) {
    uint64_t now_ms = uv_now(&pool->thread.loop);
    uint32_t closed_count = 0;
    for (struct net_conn *conn = pool->io->conns; conn != NULL; conn = conn->next) {
        bool is_silent = conn->state == CONN_HANDSHAKE &&
                         now_ms - conn->read_at_ms >= SILENT_HANDSHAKE_MS && !is_readable(conn->fd);
        if (is_silent && closed_count < ACCEPT_BATCH_MAX) {
            net_conn_close(conn, ERR(TIMEOUT), "silent while others wait");
            closed_count++;
        }
    }
}

static void on_retry(uv_timer_t *timer) {
    struct rpc_pool *pool = timer->data;
    if (pool->conn_count >= pool->conn_count_max &&
        (pool->first_visitor != NULL || is_readable(pool->server->listen_fd))) {
        evict_idle(pool);
    }
    update_listener(pool);
}

/* Out of descriptors or memory: the connection stays in the kernel's queue for a while. */
static void pause_accepting(struct rpc_pool *pool, int error) {
    /* Event net.accept: Accepting a connection on the TLS port failed. */
    LOG_LIMITED(WARN, "net.accept", "reason=\"%s\"", uv_strerror(uv_translate_sys_error(error)));
    (void)uv_poll_stop(&pool->listener);
    pool->is_listening = false;
    (void)uv_timer_start(&pool->retry, on_retry, ACCEPT_RETRY_MS, ACCEPT_RETRY_MS);
}

static void on_listener(uv_poll_t *handle, int status, int events) {
    struct rpc_pool *pool = handle->data;
    (void)status;
    (void)events;
    for (uint32_t i = 0; i < ACCEPT_BATCH_MAX && pool->conn_count < pool->conn_count_max; i++) {
        int fd = accept4(pool->server->listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && errno == EAGAIN) {
            break; /* Another of the pool's threads was faster. */
        }
        if (fd < 0 && listen_goes_on(errno)) {
            continue;
        }
        if (fd < 0) {
            pause_accepting(pool, errno);
            return;
        }
        if (is_flooded(pool)) {
            (void)close(fd);
            count_handshake(pool, RPC_HANDSHAKE_LIMIT);
            continue;
        }
        struct rc rc = start_handshake(pool, fd, NULL);
        if (rc.err != E_OK) {
            count_handshake(pool, RPC_HANDSHAKE_INTERNAL);
        }
    }
    let_in_visitors(pool); /* Visitors may have deferred to the listener. */
    update_listener(pool);
}

/* ---- Connections upgraded from the plain port ---- */

static struct visitor *next_visitor(struct rpc_pool *pool) {
    struct visitor *visitor = pool->first_visitor;
    pool->first_visitor = visitor->next;
    if (pool->first_visitor == NULL) {
        pool->last_visitor = NULL;
    }
    return visitor;
}

/* While both ports have a queue, they alternate in filling free slots. */
static void let_in_visitors(struct rpc_pool *pool) {
    while (pool->first_visitor != NULL && pool->conn_count < pool->conn_count_max) {
        pool->is_listeners_turn = !pool->is_listeners_turn;
        if (pool->is_listeners_turn && is_readable(pool->server->listen_fd)) {
            return;
        }
        struct visitor *visitor = next_visitor(pool);
        struct rc rc = start_handshake(pool, visitor->fd, visitor);
        if (rc.err != E_OK) {
            count_handshake(pool, RPC_HANDSHAKE_INTERNAL);
            visitor_go_home(visitor);
        }
    }
}

/* Closes queued visitors without a handshake; they see end of file. */
static void turn_away_visitors(struct rpc_pool *pool) {
    while (pool->first_visitor != NULL) {
        struct visitor *visitor = next_visitor(pool);
        count_handshake(pool, RPC_HANDSHAKE_DRAINING);
        (void)close(visitor->fd);
        visitor_go_home(visitor);
    }
}

void pool_take_visitor(void *arg) {
    struct visitor *visitor = arg;
    struct rpc_pool *pool = visitor->pool;
    visitor->next = NULL;
    if (pool->last_visitor == NULL) {
        pool->first_visitor = visitor;
    } else {
        pool->last_visitor->next = visitor;
    }
    pool->last_visitor = visitor;
    if (pool->is_draining) {
        turn_away_visitors(pool);
    } else {
        let_in_visitors(pool);
        update_listener(pool);
    }
}

static void update_listener(struct rpc_pool *pool) {
    bool wants = !pool->is_draining && pool->conn_count < pool->conn_count_max;
    if (wants == pool->is_listening || uv_is_closing((uv_handle_t *)&pool->listener)) {
        return;
    }
    pool->is_listening = wants;
    if (wants) {
        (void)uv_timer_stop(&pool->retry);
        (void)uv_poll_start(&pool->listener, UV_READABLE, on_listener);
    } else {
        (void)uv_poll_stop(&pool->listener);
        (void)uv_timer_start(&pool->retry, on_retry, ACCEPT_RETRY_MS, ACCEPT_RETRY_MS);
    }
}

/* ---- The thread ---- */

static RC init_handles(struct rpc_pool *pool) {
    (void)uv_timer_init(&pool->thread.loop, &pool->retry);
    (void)uv_timer_init(&pool->thread.loop, &pool->drain_timer);
    pool->drain_timer.data = pool;
    ENSURE(uv_poll_init(&pool->thread.loop, &pool->listener, pool->server->listen_fd) == 0, NOMEM);
    pool->retry.data = pool;
    pool->listener.data = pool;
    return net_io_init(&pool->io, &pool->thread.loop, &pool->server->newcomers);
}

RC pool_init(struct rpc_pool **out, struct rpc_server *server, uint32_t idx) {
    struct rpc_pool *pool = calloc(1, sizeof(*pool));
    ENSURE(pool != NULL, NOMEM);
    pool->server = server;
    pool->idx = idx;
    uint32_t threads = server->cfg.handshake_threads;
    pool->conn_count_max = (server->cfg.handshake_count_max + threads - 1) / threads;
    struct rc rc = net_thread_init(&pool->thread);
    if (rc.err == E_OK) {
        rc = init_handles(pool);
    }
    if (rc.err != E_OK) {
        free(pool); /* Happens only at startup and is fatal, so the handles are abandoned. */
        return rc;
    }
    *out = pool;
    return OK;
}

static void run(void *arg) {
    struct rpc_pool *pool = arg;
    thread_begin("kms-tls", pool->idx, THREAD_BACKGROUND);
    update_listener(pool);
    (void)uv_run(&pool->thread.loop, UV_RUN_DEFAULT);
}

RC pool_start(struct rpc_pool *pool) {
    return net_thread_start(&pool->thread, run, pool);
}

static void close_loop(struct rpc_pool *pool) {
    mailbox_close(&pool->thread.mailbox);
    pool->is_draining = true;
    pool->is_drained = true; /* Suppresses the drained notification. */
    turn_away_visitors(pool);
    uv_close((uv_handle_t *)&pool->listener, NULL);
    uv_close((uv_handle_t *)&pool->retry, NULL);
    uv_close((uv_handle_t *)&pool->drain_timer, NULL);
    net_io_close_conns(pool->io, "the server stops");
    net_io_close(pool->io, NULL, NULL);
    bool is_closed = net_thread_close(&pool->thread);
    ASSERT(is_closed);
}

void pool_stop(struct rpc_pool *pool) {
    net_thread_stop(&pool->thread);
}

void pool_close(struct rpc_pool **p) {
    struct rpc_pool *pool = *p;
    *p = NULL;
    if (pool == NULL) {
        return;
    }
    close_loop(pool);
    free(pool);
}

static void on_drain_timeout(uv_timer_t *timer) {
    struct rpc_pool *pool = timer->data;
    for (struct net_conn *conn = pool->io->conns; conn != NULL; conn = conn->next) {
        net_conn_close(conn, OK, "the server stops");
    }
}

/* Shortens the handshake timeout: a silent peer cannot delay shutdown, and an active one still gets
 * its goaway. */
static void hurry(struct net_conn *conn, uint64_t now_ms) {
    uint64_t left_ms = now_ms - conn->created_at_ms + DRAIN_HANDSHAKE_MS;
    if (conn->state == CONN_HANDSHAKE && left_ms < conn->limits.handshake_timeout_ms) {
        conn->limits.handshake_timeout_ms = (uint32_t)left_ms;
    }
}

void pool_drain(void *arg) {
    struct rpc_pool *pool = arg;
    pool->is_draining = true;
    turn_away_visitors(pool);
    update_listener(pool);
    for (struct net_conn *conn = pool->io->conns; conn != NULL; conn = conn->next) {
        hurry(conn, net_io_now_ms(pool->io));
    }
    (void)uv_timer_stop(&pool->retry);
    (void)uv_timer_start(&pool->drain_timer, on_drain_timeout, pool->server->drain_timeout_ms, 0);
    check_drained(pool);
}
