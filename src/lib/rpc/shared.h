/* SPDX-License-Identifier: Apache-2.0 */
/* Private state of the RPC server (server.h), shared by its worker and handshake threads. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "rpc/placement.h"
#include "rpc/plain.h"
#include "rpc/pool.h"
#include "rpc/server.h"
#include "rpc/worker.h"
#include "wire/method.h"

#define ACCEPT_BATCH_MAX 16u
#define ACCEPT_RETRY_MS 100u
#define HOST_BYTES 64

struct rpc_server {
    struct rpc_server_cfg cfg; /* With defaults applied. The hosts point to the arrays below. */
    char host[HOST_BYTES];
    char plain_host[HOST_BYTES];
    struct net_budget budget;
    struct net_budget newcomers; /* The share of connections that are not admitted yet. */
    struct method_table methods; /* The same for all workers. */
    pthread_mutex_t tls_lock;    /* Protects tls. */
    struct tls_config *tls;
    struct placement *placement;
    struct rpc_worker *workers[RPC_WORKER_IDX_COUNT];
    uint32_t worker_count; /* Includes the plain port's worker. */
    struct rpc_pool *pools[RPC_WORKER_COUNT_MAX];
    atomic_uint pool_count; /* Running handshake threads. */
    int listen_fd;
    uint16_t port;
    struct plain plain; /* Without a plain_host: unused. */
    uint16_t plain_port;
    atomic_uint conn_count;    /* On workers, or on their way to one. */
    atomic_uint surplus_count; /* Adopted connections that are being refused. */
    atomic_uint_least64_t conn_total;
    atomic_bool is_draining;
    atomic_uint drain_left; /* Threads that are not drained. */
    uint32_t drain_timeout_ms;
    void (*drained_cb)(void *ctx);
    void *drained_ctx;
};
struct tls_config *server_tls_ref(struct rpc_server *server);
void server_thread_drained(struct rpc_server *server);
