/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP/JSON API of the Python and Rust nodes (docs/platform/http-api.md), on the plain
 * port: /nonce, /kms/derive, /kms/data and /nodes. This module checks a request's signature and
 * envelope, and then calls KmsService on behalf of its wallet (rpc_caller_open). The rules and
 * limits of all other calls therefore apply. Everything runs on the plain worker's loop, and
 * nothing blocks. */
#pragma once

#include "dispatch/call.h"
#include "http/exchange.h"
#include "odyn_pool/pool.h"
#include "rpc/server.h"
#include "state/status.h"

struct http_api; /* Opaque. */

/* All pointers are borrowed until http_api_close. */
struct http_api_cfg {
    uv_loop_t *loop; /* The plain worker's. */
    struct rpc_server *server;
    struct odyn_pool *pool;
    const struct state_shared *shared;
    struct state_readiness *readiness;
    struct state_status *status; /* Supplies the members for /nodes. */
    bool is_off;                 /* The routes exist, but respond that the API is turned off. */
};

/* Creates the API, which the caller owns; *out is NULL on error. Call it before the worker runs.
 * NOMEM, IO. */
RC http_api_init(struct http_api **out, const struct http_api_cfg *cfg);
/* Adds the API's routes to site. */
void http_api_routes(struct http_api *api, struct http_site *site);
/* Switches to another borrowed Odyn pool, because Odyn has a new wallet or key. Calls in flight
 * fail with a transient error, and the previous pool is no longer used. On the loop's thread. */
void http_api_set_pool(struct http_api *api, struct odyn_pool *pool);
/* Drops all calls without a response. Call it before the pool and the server close: on the
 * loop's thread, or while the loop is not running. */
void http_api_stop(struct http_api *api);
/* Wipes and frees *api, and sets it to NULL. The loop must have closed the API's handles.
 * Accepts NULL. */
void http_api_close(struct http_api **api);
