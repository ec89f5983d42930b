/* SPDX-License-Identifier: Apache-2.0 */
/* The plain (non-TLS) HTTP port. It has a dedicated worker, so it keeps responding during handshake
 * storms and heavy call load. */
#define _GNU_SOURCE /* accept4 */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "net/listen.h"
#include "rpc/shared.h"

/* Reverse proxies keep idle connections for 2 minutes. Closing first could lose a request that is
 * in transit. */
#define IDLE_MS 180000u
#define REQUEST_MS 10000u
#define STALL_MS 30000u
#define INPUT_BYTES_MAX ((size_t)128 * 1024)
/* A connection that has been idle this long is evicted if the port is full. */
#define SPARE_MS 10000u
#define DRAIN_LOOK_MS 10u

/* ---- Connections ---- */

static void set_count(struct plain *plain, uint32_t count) {
    plain->conn_count = count;
    atomic_store_explicit(&plain->shown_count, count, memory_order_relaxed);
}

static void conn_left(struct plain *plain) {
    set_count(plain, plain->conn_count - 1);
}

/* Uncounts and frees visitor. */
static void forget(struct visitor *visitor) {
    if (visitor->is_counted) {
        visitors_remove(visitor->among, &visitor->address);
    }
    free(visitor);
}

static void come_home(void *visitor) {
    forget(visitor);
}

static struct plain *plain_of(const struct net_conn *conn) {
    const struct visitor *visitor = conn->owner;
    return (struct plain *)((uintptr_t)visitor->among - offsetof(struct plain, visitors));
}

static void on_conn_closed(struct net_conn *conn) {
    conn_left(plain_of(conn));
    forget(conn->owner);
}

static void start_conn(struct plain *plain, int fd) {
    static const struct net_conn_ops no_ops = { 0 };
    struct rpc_worker *w = plain->worker;
    struct net_conn *conn = NULL;
    struct net_conn_cfg cfg = {
        .io = w->io, .fd = fd, .ops = &no_ops, .limits = NET_CONN_LIMITS_DEFAULT
    };
    cfg.limits.idle_timeout_ms = IDLE_MS;
    cfg.limits.input_timeout_ms = REQUEST_MS;
    cfg.limits.stall_timeout_ms = STALL_MS;
    cfg.limits.input_bytes_max = INPUT_BYTES_MAX;
    struct visitor *visitor = calloc(1, sizeof(*visitor));
    struct rc rc = ERR(NOMEM);
    if (visitor == NULL) {
        (void)close(fd);
    } else {
        rc = net_conn_init(&conn, &cfg);
    }
    if (rc.err != E_OK) {
        /* Event http.accept: Accepting a connection on the plain port failed. */
        LOG_LIMITED(WARN, "http.accept", "err=%s", err_name(rc.err));
        free(visitor);
        return;
    }
    visitor->among = &plain->visitors;
    visitor->home = &w->thread.mailbox;
    visitor->home_mail = (struct mail){ .fn = come_home, .arg = visitor };
    conn->owner = visitor;
    conn->owner_closed = on_conn_closed;
    set_count(plain, plain->conn_count + 1);
    const struct net_conn_ops *ops = w->cfg.http.accept(w->cfg.http.ctx, conn);
    if (ops == NULL) {
        net_conn_close(conn, ERR(UNAVAILABLE), "the protocol's handler refused it");
        return;
    }
    conn->ops = ops;
}

/* Returns true if a response is being prepared or sent. */
static bool is_busy(const struct net_conn *conn) {
    return conn->state == CONN_OPEN && (conn->is_paused || conn->output.len > 0);
}

/* ---- The listener ---- */

static bool is_full(const struct plain *plain) {
    return plain->conn_count >= plain->worker->server->cfg.conn_count_max;
}

/* Closes a connection that has been idle for SPARE_MS, so that idle ones cannot lock out new clients. Returns
 * false if there is none. */
static bool evict_idle(struct plain *plain) {
    uint64_t now_ms = uv_now(&plain->worker->thread.loop);
    if (now_ms < plain->evict_at_ms) {
        return false;
    }
    for (struct net_conn *conn = plain->worker->io->conns; conn != NULL; conn = conn->next) {
        if (conn->state == CONN_OPEN && !is_busy(conn) && !conn->is_waiting &&
            now_ms - conn->read_at_ms >= SPARE_MS) {
            net_conn_close(conn, OK, "idle while the port is full");
            return true;
        }
    }
    plain->evict_at_ms = now_ms + ACCEPT_RETRY_MS;
    return false;
}

/* A surplus connection must not wait in the kernel's queue. An enclave's runtime holds two descriptors for it,
 * and loses its key service when it runs out of them. */
static void take_conn(struct plain *plain, int fd) {
    if (!is_full(plain) || evict_idle(plain)) {
        start_conn(plain, fd);
        return;
    }
    /* Event http.full: The plain port is at its limit, and closes new connections. */
    LOG_LIMITED(WARN, "http.full", "connections=%u", plain->conn_count);
    (void)close(fd);
}

static void on_listener(uv_poll_t *handle, int status, int events);

static void on_retry(uv_timer_t *timer) {
    struct plain *plain = timer->data;
    (void)uv_poll_start(&plain->listener, UV_READABLE, on_listener);
}

static void stop_listening(struct plain *plain) {
    (void)uv_poll_stop(&plain->listener);
    (void)uv_timer_start(&plain->retry, on_retry, ACCEPT_RETRY_MS, 0);
}

static void on_listener(uv_poll_t *handle, int status, int events) {
    struct plain *plain = handle->data;
    (void)status;
    (void)events;
    for (uint32_t i = 0; i < ACCEPT_BATCH_MAX; i++) {
        int fd = accept4(plain->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && errno == EAGAIN) {
            break;
        }
        if (fd < 0 && listen_goes_on(errno)) {
            continue;
        }
        /* Out of descriptors or memory: the connection stays in the kernel's queue. */
        if (fd < 0) {
            LOG_LIMITED(WARN, "http.accept", "reason=\"%s\"",
                        uv_strerror(uv_translate_sys_error(errno)));
            stop_listening(plain);
            return;
        }
        take_conn(plain, fd);
    }
}

/* ---- Upgrades ---- */

static bool may_come_in(struct plain *plain, const struct visitor *visitor, struct status *why) {
    const struct rpc_server *server = plain->worker->server;
    if (atomic_load(&server->is_draining)) {
        status_set(why, STATUS_UNAVAILABLE, "%s", "the node is stopping");
    } else if (atomic_load(&server->pool_count) == 0) {
        status_set(why, STATUS_UNAVAILABLE, "%s", "the node has no TLS credential yet");
    } else if (atomic_load(&server->conn_count) >= server->cfg.conn_count_max) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "%s", RPC_TOO_MANY_CONNECTIONS);
    } else if (visitors_add(&plain->visitors, &visitor->address).err != E_OK) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "%s",
                   "too many connections, in all or from this address, have proved no wallet yet; "
                   "try again");
    } else {
        return true;
    }
    return false;
}

bool rpc_conn_may_upgrade(struct net_conn *conn, struct span address, struct status *why) {
    if (conn->tls != NULL) {
        status_set(why, STATUS_UNIMPLEMENTED, "%s", "this connection has TLS already");
        return false;
    }
    struct visitor *visitor = conn->owner;
    if (!visitor->is_counted) {
        visitor->address = visitor_address_of(address);
        visitor->is_counted = may_come_in(plain_of(conn), visitor, why);
    }
    return visitor->is_counted;
}

static void on_given(struct net_conn *conn) {
    struct visitor *visitor = conn->owner;
    struct plain *plain = plain_of(conn);
    struct rpc_server *server = plain->worker->server;
    struct net_parts parts;
    net_conn_detach(conn, &parts);
    ASSERT(
        parts.bytes ==
        NULL); /* All output was sent, and only connections from another loop have unread bytes. */
    conn_left(plain);
    visitor->fd = parts.fd;
    visitor->pool = server->pools[plain->next_pool_idx++ % atomic_load(&server->pool_count)];
    visitor->mail = (struct mail){ .fn = pool_take_visitor, .arg = visitor };
    if (!mailbox_put(&visitor->pool->thread.mailbox, &visitor->mail)) {
        (void)close(visitor->fd);
        forget(visitor);
    }
}

void rpc_conn_upgrade(struct net_conn *conn) {
    const struct visitor *visitor = conn->owner;
    ASSERT(visitor->is_counted);
    net_conn_give(conn, on_given);
}

/* ---- Lifecycle ---- */

RC plain_init(struct plain *plain, struct rpc_worker *w) {
    plain->worker = w;
    plain->fd = -1;
    (void)uv_timer_init(&w->thread.loop, &plain->retry);
    plain->retry.data = plain;
    return visitors_init(&plain->visitors, w->server->cfg.conn_anonymous_max);
}

void plain_listen(void *arg) {
    struct plain *plain = arg;
    int ret = uv_poll_init(&plain->worker->thread.loop, &plain->listener, plain->fd);
    ASSERT(ret == 0); /* A socket that we just made non-blocking. */
    plain->listener.data = plain;
    plain->is_open = true;
    (void)uv_poll_start(&plain->listener, UV_READABLE, on_listener);
}

static void on_drain(uv_timer_t *timer) {
    struct rpc_worker *w = timer->data;
    const struct plain *plain = &w->server->plain;
    bool is_over = uv_now(&w->thread.loop) >= plain->drain_until_ms;
    bool waits = count_get(&w->counters.in_flight) > 0;
    for (const struct net_conn *conn = w->io->conns; conn != NULL && !waits; conn = conn->next) {
        waits = is_busy(conn);
    }
    if (waits && !is_over) {
        return;
    }
    (void)uv_timer_stop(timer);
    server_thread_drained(w->server);
}

void plain_drain(void *arg) {
    struct plain *plain = arg;
    struct rpc_worker *w = plain->worker;
    w->is_draining = true;
    plain->drain_until_ms = uv_now(&w->thread.loop) + w->server->drain_timeout_ms;
    (void)uv_timer_start(&w->drain_timer, on_drain, 0, DRAIN_LOOK_MS);
}

void plain_close(struct plain *plain) {
    uv_close((uv_handle_t *)&plain->retry, NULL);
    if (plain->is_open) {
        uv_close((uv_handle_t *)&plain->listener, NULL);
    }
    if (plain->fd >= 0) {
        (void)close(plain->fd);
    }
}
