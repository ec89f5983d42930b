/* SPDX-License-Identifier: Apache-2.0 */
/* The interface between the pool (pool.c) and its workers. A worker runs one request at a time, either
 * over a connection to Odyn (remote.c) or with a local key (local.c). Internal to this module. All
 * functions run on the loop's thread. */
#pragma once

#include <uv.h>

#include "identity/signer.h"
#include "odyn/conn.h"
#include "odyn_pool/nonces.h"

struct odyn_worker {
    const struct odyn_worker_ops *ops;
};

struct odyn_worker_cfg {
    uv_loop_t *loop;
    /* Never runs inside start. Borrows done until it returns or calls forget. May close the worker. */
    void (*done_cb)(void *ctx, const struct odyn_done *done);
    void *ctx;
};

struct odyn_worker_ops {
    /* Copies the request. On error done_cb does not run. The caller calls forget in either case. */
    RC (*start)(struct odyn_worker *worker, const struct odyn_request *request);
    /* Wipes the last request and its result. Aborts a request in progress. */
    void (*forget)(struct odyn_worker *worker);
    /* Frees the worker. closed_cb runs when everything is released, possibly inside this call. */
    void (*close)(struct odyn_worker *worker, void *closed_ctx, void (*closed_cb)(void *));
};

/* Creates a worker that calls Odyn. Borrows endpoint and identity until closed_cb. NOMEM. */
RC odyn_remote_init(struct odyn_worker **out, const struct odyn_worker_cfg *cfg,
                    const struct odyn_endpoint *endpoint, struct odyn_identity *identity);

/* The state that all local workers of a pool share. */
struct odyn_local {
    const struct envelope_key *key;
    struct identity_signer signer;
    uv_mutex_t lock; /* Guards signer and nonces. */
    struct odyn_nonces nonces;
};
/* Creates a worker that uses a local key. Borrows shared until closed_cb. NOMEM. */
RC odyn_local_init(struct odyn_worker **out, const struct odyn_worker_cfg *cfg,
                   struct odyn_local *shared);
