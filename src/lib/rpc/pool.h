/* SPDX-License-Identifier: Apache-2.0 */
/* One thread of the handshake pool. It performs TLS handshakes for new connections on the TLS port
 * and for connections upgraded from the plain port. */
#pragma once

#include <stdatomic.h>

#include "net/conn_internal.h"
#include "net/thread.h"
#include "rpc/server.h"

struct visitor;

struct rpc_pool {
    struct rpc_server *server;
    uint32_t idx;
    struct net_thread thread;
    struct net_io *io;
    uv_poll_t listener;
    uv_timer_t retry; /* Checks whether accepting can resume. */
    uv_timer_t drain_timer;
    bool is_listening;
    bool is_draining;
    bool is_drained;
    uint32_t conn_count; /* Handshakes and refusals in progress. */
    uint32_t conn_count_max;
    struct visitor *first_visitor; /* Queue of upgraded connections awaiting a handshake. */
    struct visitor *last_visitor;
    bool is_listeners_turn; /* Whether the TLS port gets the next free slot. */
    atomic_uint_least64_t handshaking;
    atomic_uint_least64_t handshakes[RPC_HANDSHAKE_COUNT];
};
RC pool_init(struct rpc_pool **out, struct rpc_server *server, uint32_t idx);
RC pool_start(struct rpc_pool *pool);
/* Stops and joins the thread. */
void pool_stop(struct rpc_pool *pool);
/* Call it after all server threads have exited and the workers are closed. Accepts *p == NULL. */
void pool_close(struct rpc_pool **p);
/* Mailbox function: stops accepting. */
void pool_drain(void *arg);
/* Mailbox function: queues a connection from the plain port for its handshake. */
void pool_take_visitor(void *arg);
