/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, starts, drains and closes the RPC server and its threads. */
#include "rpc/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/default.h"
#include "net/listen.h"
#include "rpc/shared.h"

#define CONN_COUNT_DEFAULT 4096u
#define HANDSHAKE_COUNT_DEFAULT 256u
#define HANDSHAKE_TIMEOUT_DEFAULT_MS 10000u
#define IDLE_TIMEOUT_DEFAULT_MS 600000u
#define FRAME_TIMEOUT_DEFAULT_MS 30000u
#define PING_PER_MINUTE_DEFAULT 60u
#define ANONYMOUS_IDLE_DEFAULT_MS 30000u
#define ANONYMOUS_CALLS_DEFAULT 20u
/* Descriptors beside connections: loops, listeners, files, other clients of the process. */
#define SPARE_FDS 256u
/* Refused connections stay open until the peer has read the reason. They use spare descriptors. */
#define SURPLUS_COUNT_MAX 32u
#define MESSAGE_BYTES_DEFAULT ((size_t)16 * 1024 * 1024)
#define BUFFER_BYTES_DEFAULT ((size_t)128 * 1024 * 1024)

static uint32_t default_worker_count(void) {
    unsigned cpus = uv_available_parallelism();
    return cpus < RPC_WORKER_COUNT_MAX ? cpus : RPC_WORKER_COUNT_MAX;
}

static RC copy_host(char out[static HOST_BYTES], const char **host) {
    ENSURE(*host != NULL && strlen(*host) < HOST_BYTES, BAD_CONFIG);
    memcpy(out, *host, strlen(*host) + 1);
    *host = out;
    return OK;
}

/* At least 1. */
static uint32_t lower_of(uint32_t count, rlim_t other_count) {
    uint32_t lower = other_count < count ? (uint32_t)other_count : count;
    return lower == 0 ? 1 : lower;
}

/* Raises the limit to need, as far as it may, and returns the limit. An enclave starts with a hard limit of
 * 4096, which root may raise. */
static rlim_t raise_fd_limit(rlim_t need) {
    struct rlimit limit = { 0 };
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return need;
    }
    if (limit.rlim_cur < need) {
        const struct rlimit wanted = { need, limit.rlim_max < need ? need : limit.rlim_max };
        if (setrlimit(RLIMIT_NOFILE, &wanted) != 0) {
            limit.rlim_cur = limit.rlim_max;
            (void)setrlimit(RLIMIT_NOFILE, &limit);
        }
        (void)getrlimit(RLIMIT_NOFILE, &limit);
    }
    return limit.rlim_cur;
}

void rpc_server_reserve_fds(uint32_t conn_count_max) {
    (void)raise_fd_limit(2 * (rlim_t)conn_count_max + HANDSHAKE_COUNT_DEFAULT + SPARE_FDS);
}

/* The usual soft limit of 1024 descriptors is below the default connection limit. If it cannot be
 * raised, the connection limits are lowered, because running out of descriptors would lock out
 * every client. */
static void fit_to_fds(struct rpc_server_cfg *cfg) {
    rlim_t port_count = cfg->plain_host == NULL ? 1 : 2;
    rlim_t need = port_count * cfg->conn_count_max + cfg->handshake_count_max + SPARE_FDS;
    rlim_t have = raise_fd_limit(need);
    if (have < need) {
        rlim_t others = (rlim_t)cfg->handshake_count_max + SPARE_FDS;
        rlim_t conn_count = (have > 2 * others ? have - others : have / 2) / port_count;
        rlim_t handshake_count = have / 8;
        cfg->conn_count_max = lower_of(cfg->conn_count_max, conn_count);
        cfg->handshake_count_max = lower_of(cfg->handshake_count_max, handshake_count);
    }
}

static RC fill_cfg(struct rpc_server *server, const struct rpc_server_cfg *in) {
    struct rpc_server_cfg *cfg = &server->cfg;
    *cfg = *in;
    DEFAULT(cfg->worker_count, default_worker_count());
    DEFAULT(cfg->handshake_threads, cfg->worker_count > 1 ? cfg->worker_count / 2 : 1);
    DEFAULT(cfg->handshake_count_max, HANDSHAKE_COUNT_DEFAULT);
    DEFAULT(cfg->conn_count_max, CONN_COUNT_DEFAULT);
    fit_to_fds(cfg);
    DEFAULT(cfg->conn_per_wallet_max, (cfg->conn_count_max + 1) / 2);
    DEFAULT(cfg->conn_anonymous_max, (cfg->conn_count_max + 3) / 4);
    DEFAULT(cfg->anonymous_idle_timeout_ms, ANONYMOUS_IDLE_DEFAULT_MS);
    DEFAULT(cfg->anonymous_calls_per_second_max, ANONYMOUS_CALLS_DEFAULT);
    DEFAULT(cfg->handshake_timeout_ms, HANDSHAKE_TIMEOUT_DEFAULT_MS);
    DEFAULT(cfg->idle_timeout_ms, IDLE_TIMEOUT_DEFAULT_MS);
    DEFAULT(cfg->frame_timeout_ms, FRAME_TIMEOUT_DEFAULT_MS);
    DEFAULT(cfg->ping_per_minute_max, PING_PER_MINUTE_DEFAULT);
    DEFAULT(cfg->frame_bytes_max, FRAME_BYTES_MAX_DEFAULT);
    DEFAULT(cfg->message_bytes_max, MESSAGE_BYTES_DEFAULT);
    DEFAULT(cfg->buffer_bytes_max, BUFFER_BYTES_DEFAULT);
    ENSURE(cfg->worker_count <= RPC_WORKER_COUNT_MAX, BAD_CONFIG);
    ENSURE(cfg->handshake_threads <= RPC_WORKER_COUNT_MAX, BAD_CONFIG);
    ENSURE(cfg->frame_bytes_max >= FRAME_BYTES_MAX_UNAUTHENTICATED, BAD_CONFIG);
    ENSURE(cfg->frame_bytes_max <= UINT32_MAX, BAD_CONFIG);
    server->worker_count = cfg->worker_count;
    if (cfg->plain_host != NULL) {
        server->worker_count++;
        TRY(copy_host(server->plain_host, &cfg->plain_host));
    }
    return copy_host(server->host, &cfg->host);
}

/* One table for all workers, so they must serve the same. */
static RC check_services(const struct rpc_server *server) {
    const struct rpc_worker_cfg *first = &server->workers[0]->cfg;
    for (uint32_t i = 1; i < server->worker_count; i++) {
        const struct rpc_worker_cfg *other = &server->workers[i]->cfg;
        ENSURE(other->service_count == first->service_count, BAD_CONFIG);
        for (size_t k = 0; k < first->service_count; k++) {
            ENSURE(other->services[k].service->descriptor == first->services[k].service->descriptor,
                   BAD_CONFIG);
        }
    }
    return OK;
}

static RC fill_methods(struct rpc_server *server) {
    const struct rpc_worker_cfg *first = &server->workers[0]->cfg;
    ENSURE(first->service_count <= RPC_SERVICE_COUNT_MAX, BAD_CONFIG);
    method_table_init(&server->methods);
    for (size_t i = 0; i < first->service_count; i++) {
        TRY(method_table_add(&server->methods, first->services[i].service->descriptor));
    }
    ENSURE(server->methods.method_count <= RPC_METHOD_COUNT_MAX, BAD_CONFIG);
    return check_services(server);
}

RC rpc_server_init(struct rpc_server **out, const struct rpc_server_cfg *cfg) {
    *out = NULL;
    AUTO(rpc_server_close) struct rpc_server *server = calloc(1, sizeof(*server));
    ENSURE(server != NULL, NOMEM);
    server->listen_fd = -1;
    (void)pthread_mutex_init(&server->tls_lock, NULL);
    TRY(fill_cfg(server, cfg));
    server->budget.bytes_max = server->cfg.buffer_bytes_max;
    server->newcomers.bytes_max = server->cfg.buffer_bytes_max / 8;
    server->newcomers.parent = &server->budget;
    /* Applications that speak HTTP send values of some megabytes through here. */
    server->plain.budget.bytes_max = server->cfg.buffer_bytes_max / 2;
    server->plain.budget.parent = &server->budget;
    server->tls = cfg->tls == NULL ? NULL : tls_config_ref(cfg->tls);
    struct placement_cfg placement = { .worker_count = server->cfg.worker_count,
                                       .conn_per_wallet_max = server->cfg.conn_per_wallet_max,
                                       .conn_anonymous_max = server->cfg.conn_anonymous_max,
                                       .budget = &server->budget,
                                       .buffer_per_wallet_bytes_max =
                                           server->cfg.buffer_bytes_max / 4,
                                       .buffer_anonymous_bytes_max =
                                           server->cfg.buffer_bytes_max / 8 };
    TRY(placement_init(&server->placement, &placement));
    for (uint32_t i = 0; i < server->worker_count; i++) {
        TRY(worker_init(&server->workers[i], server, i));
    }
    TRY(fill_methods(server));
    *out = server;
    server = NULL;
    return OK;
}

RC rpc_server_start(struct rpc_server *server) {
    for (uint32_t i = 0; i < server->worker_count; i++) {
        TRY(worker_start(server->workers[i]));
    }
    return OK;
}

RC rpc_server_listen(struct rpc_server *server, struct status *why) {
    ASSERT(server->listen_fd < 0);
    ASSERT(server->tls != NULL);
    TRY(listen_open(server->host, server->cfg.port, &server->listen_fd, &server->port, why));
    for (uint32_t i = 0; i < server->cfg.handshake_threads; i++) {
        struct rc rc = pool_init(&server->pools[i], server, i);
        if (rc.err == E_OK) {
            rc = pool_start(server->pools[i]);
        }
        if (rc.err != E_OK) {
            status_set(why, STATUS_INTERNAL, "cannot start the handshake pool: %s",
                       err_text(rc.err));
            return rc;
        }
        atomic_store(&server->pool_count, i + 1);
    }
    return OK;
}

uint16_t rpc_server_port(const struct rpc_server *server) {
    return server->port;
}

RC rpc_server_listen_plain(struct rpc_server *server, struct status *why) {
    struct plain *plain = &server->plain;
    ASSERT(server->cfg.plain_host != NULL);
    ASSERT(plain->fd < 0);
    TRY(listen_open(server->plain_host, server->cfg.plain_port, &plain->fd, &server->plain_port,
                    why));
    if (!rpc_server_post(server, rpc_server_plain_worker(server), plain_listen, plain)) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "%s", "no memory left for the plain port");
        return ERR(NOMEM);
    }
    return OK;
}

uint32_t rpc_server_conn_count_max(const struct rpc_server *server) {
    return server->cfg.conn_count_max;
}

uint16_t rpc_server_plain_port(const struct rpc_server *server) {
    return server->plain_port;
}

uint32_t rpc_server_plain_worker(const struct rpc_server *server) {
    return server->cfg.worker_count;
}

void rpc_server_set_tls(struct rpc_server *server, struct tls_config *tls) {
    struct tls_config *fresh = tls_config_ref(tls);
    (void)pthread_mutex_lock(&server->tls_lock);
    struct tls_config *old = server->tls;
    server->tls = fresh;
    (void)pthread_mutex_unlock(&server->tls_lock);
    tls_config_close(&old);
}

static RC post_adopted(struct rpc_server *server, int fd, enum link_origin origin,
                       bool is_surplus) {
    ASSERT(frames_protocol.link_bytes <= grpc_protocol.link_bytes);
    struct link *link = calloc(1, grpc_protocol.link_bytes);
    ENSURE(link != NULL, NOMEM);
    link->session.worker = server->workers[0];
    link->protocol = origin == LINK_SOCKET ? &detect_protocol : &grpc_protocol;
    link->origin = origin;
    link->is_surplus = is_surplus;
    link->parts.fd = fd;
    link->mail = (struct mail){ .fn = link_arrive, .arg = link };
    if (!mailbox_put(&server->workers[0]->thread.mailbox, &link->mail)) {
        free(link);
        return ERR(CLOSED);
    }
    return OK;
}

RC rpc_server_adopt(struct rpc_server *server, int fd, bool is_tcp) {
    const enum link_origin origin = is_tcp ? LINK_LOOPBACK : LINK_SOCKET;
    atomic_uint *count = &server->conn_count;
    const bool is_surplus = atomic_fetch_add(count, 1) >= server->cfg.conn_count_max;
    if (is_surplus) {
        atomic_fetch_sub(count, 1);
        count = &server->surplus_count;
    }
    const bool has_place = !is_surplus || atomic_fetch_add(count, 1) < SURPLUS_COUNT_MAX;
    struct rc rc = has_place ? post_adopted(server, fd, origin, is_surplus) : ERR(QUOTA);
    if (rc.err != E_OK) {
        atomic_fetch_sub(count, 1);
        (void)close(fd);
    }
    return is_surplus ? ERR(QUOTA) : rc;
}

bool rpc_server_post(struct rpc_server *server, uint32_t worker_idx, void (*fn)(void *arg),
                     void *arg) {
    ASSERT(worker_idx < server->worker_count);
    return mailbox_post(&server->workers[worker_idx]->thread.mailbox, fn, arg);
}

/* A connection that a pool hands over during the drain gets its goaway on arrival. */
void rpc_server_drain(struct rpc_server *server, uint32_t timeout_ms, void (*done_cb)(void *ctx),
                      void *ctx) {
    if (atomic_exchange(&server->is_draining, true)) {
        return;
    }
    server->drain_timeout_ms = timeout_ms;
    server->drained_cb = done_cb;
    server->drained_ctx = ctx;
    unsigned pool_count = atomic_load(&server->pool_count);
    atomic_store(&server->drain_left, server->worker_count + pool_count);
    for (uint32_t i = 0; i < pool_count; i++) {
        (void)mailbox_post(&server->pools[i]->thread.mailbox, pool_drain, server->pools[i]);
    }
    for (uint32_t i = 0; i < server->cfg.worker_count; i++) {
        (void)mailbox_post(&server->workers[i]->thread.mailbox, worker_drain, server->workers[i]);
    }
    if (server->cfg.plain_host != NULL) {
        (void)rpc_server_post(server, rpc_server_plain_worker(server), plain_drain, &server->plain);
    }
}

void rpc_server_close(struct rpc_server **server) {
    struct rpc_server *s = *server;
    *server = NULL;
    if (s == NULL) {
        return;
    }
    for (uint32_t i = 0; i < RPC_WORKER_COUNT_MAX; i++) {
        if (s->pools[i] != NULL) {
            pool_stop(s->pools[i]);
        }
    }
    for (uint32_t i = 0; i < RPC_WORKER_IDX_COUNT; i++) {
        if (s->workers[i] != NULL) {
            worker_stop(s->workers[i]);
        }
    }
    for (uint32_t i = 0; i < RPC_WORKER_IDX_COUNT; i++) {
        worker_close(s->workers[i]);
    }
    for (uint32_t i = 0; i < RPC_WORKER_COUNT_MAX; i++) {
        pool_close(&s->pools[i]); /* Last, because the workers return their links to the pools. */
    }
    for (uint32_t i = 0; i < RPC_WORKER_IDX_COUNT; i++) {
        free(s->workers[i]);
    }
    visitors_close(&s->plain.visitors);
    if (s->listen_fd >= 0) {
        (void)close(s->listen_fd);
    }
    placement_close(&s->placement);
    tls_config_close(&s->tls);
    (void)pthread_mutex_destroy(&s->tls_lock);
    free(s);
}
