/* SPDX-License-Identifier: Apache-2.0 */
/* The plain port, on the worker that serves it. */
#pragma once

#include <stdatomic.h>

#include "net/conn_internal.h"
#include "net/mailbox.h"
#include "rpc/visitors.h"

struct rpc_worker;

struct plain {
    struct rpc_worker *worker;
    struct visitors visitors;
    uint32_t next_pool_idx;   /* They take turns. */
    struct net_budget budget; /* A part of the server's. */
    int fd;
    uv_poll_t listener;
    uv_timer_t retry; /* Looks again whether to accept. */
    uint32_t conn_count;
    atomic_uint_least64_t shown_count; /* The same, for the metrics. */
    bool is_open;                      /* listener is initialised. */
    bool is_listening;
    uint64_t drain_until_ms;
};
/* Before the worker's thread runs. NOMEM. */
RC plain_init(struct plain *plain, struct rpc_worker *w);
/* Mail: the server has set fd. */
void plain_listen(void *arg);
/* Mail: tells when nothing is under way any more. */
void plain_drain(void *arg);
/* Closes the port and its handles, when the worker's thread has ended. */
void plain_close(struct plain *plain);
