/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that shakes hands with newcomers of both ports. */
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
    uv_timer_t retry; /* Looks again whether to accept. */
    uv_timer_t drain_timer;
    bool is_listening;
    bool is_draining;
    bool is_drained;
    uint32_t conn_count; /* Handshakes, and refusals being said. */
    uint32_t conn_count_max;
    struct visitor *first_visitor; /* Waiting, as others do in the listener's queue. */
    struct visitor *last_visitor;
    bool is_listeners_turn; /* To fill the next place. */
    atomic_uint_least64_t handshaking;
    atomic_uint_least64_t handshakes[RPC_HANDSHAKE_COUNT];
};
RC pool_init(struct rpc_pool **out, struct rpc_server *server, uint32_t idx);
RC pool_start(struct rpc_pool *pool);
/* Ends its thread. */
void pool_stop(struct rpc_pool *pool);
/* When all threads of the server have ended, after the workers. Accepts NULL in it. */
void pool_close(struct rpc_pool **p);
/* Mail: stop accepting. */
void pool_drain(void *arg);
/* Mail: shakes hands with one who came through the plain port. */
void pool_take_visitor(void *arg);
