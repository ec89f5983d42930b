/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP/JSON API of today's applications (docs/developers/http-api.md), on the plain port: /nonce,
 * /kms/derive, /kms/data and /nodes. A request's proof and envelope are checked here; what it asks
 * for is a call of KmsService, made for its wallet (rpc_caller_open), with the rules and limits of all
 * calls. Everything is on the plain worker's loop, and nothing blocks. */
#pragma once

#include "http/exchange.h"
#include "odyn/pool.h"
#include "rpc/server.h"
#include "service/kms_methods.h"
#include "service/status.h"

struct http_api; /* Opaque. */

/* Everything is lent until http_api_close. */
struct http_api_cfg {
    uv_loop_t *loop; /* The plain worker's. */
    struct rpc_server *server;
    struct odyn_pool *pool;
    const struct service_shared *shared;
    struct service_readiness *readiness;
    struct service_status *status; /* The members, for /nodes. */
    bool is_off;                   /* The paths are there and say that it is turned off. */
};

/* Gives *out, NULL on error. Before the worker runs. NOMEM, IO. */
RC http_api_init(struct http_api **out, const struct http_api_cfg *cfg);
/* Adds its paths. */
void http_api_routes(struct http_api *api, struct http_site *site);
/* On the loop: another pool (lent as in init), because Odyn has another wallet or key. Calls under way
 * end with an error that passes, and the former pool is not used any more. */
void http_api_set_pool(struct http_api *api, struct odyn_pool *pool);
/* On the loop, or when it does not run any more; before the pool and the server close: ends its calls,
 * without answers. */
void http_api_stop(struct http_api *api);
/* Takes *api once the loop has closed its handles: wipes, frees, sets NULL. Accepts a closed one. */
void http_api_close(struct http_api **api);
