/* SPDX-License-Identifier: Apache-2.0 */
/* The server's plain (non-TLS) HTTP port. It runs on a dedicated worker. */
#pragma once

#include <stdatomic.h>

#include "net/conn_internal.h"
#include "net/mailbox.h"
#include "rpc/visitors.h"

struct rpc_worker;

struct plain {
    struct rpc_worker *worker;
    struct visitors visitors;
    uint32_t next_pool_idx;   /* Round-robin over the handshake threads. */
    struct net_budget budget; /* A part of the server's. */
    int fd;
    uv_poll_t listener;
    uv_timer_t retry; /* Resumes accepting after an error. */
    uint32_t conn_count;
    atomic_uint_least64_t shown_count; /* conn_count, for the metrics. */
    bool is_open;                      /* listener is initialised. */
    uint64_t evict_at_ms; /* The next search for an idle connection, after one that found none. */
    uint64_t drain_until_ms;
};
/* Call it before the worker's thread starts. Errors: NOMEM. */
RC plain_init(struct plain *plain, struct rpc_worker *w);
/* Mailbox function: starts accepting, after the server has set fd. */
void plain_listen(void *arg);
/* Mailbox function: reports the worker as drained once no request is in progress. */
void plain_drain(void *arg);
/* Closes the port and its handles. Call it after the worker's thread has exited. */
void plain_close(struct plain *plain);
