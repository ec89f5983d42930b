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

/* Of a request's body, as the nodes before had it. */
#define NOVA_BODY_BYTES_MAX ((size_t)2 * 1024 * 1024)

struct nova; /* Opaque. */

/* Everything is lent until nova_close. */
struct nova_cfg {
    uv_loop_t *loop; /* The plain worker's. */
    struct rpc_server *server;
    struct odyn_pool *line;
    const struct service_shared *shared;
    struct service_readiness *readiness;
    struct service_status *status; /* The members, for /nodes. */
    bool is_off;                   /* The paths are there and say that it is turned off. */
};

/* Gives *out, NULL on error. Before the worker runs. NOMEM, IO. */
RC nova_init(struct nova **out, const struct nova_cfg *cfg);
/* Adds its paths. */
void nova_routes(struct nova *nova, struct http_site *site);
/* On the loop: another line (lent as in init), because Odyn has another wallet or key. Calls under way
 * end with an error that passes, and the former line is not used any more. */
void nova_set_line(struct nova *nova, struct odyn_pool *line);
/* On the loop, or when it does not run any more; before the line and the server close: ends its calls,
 * without answers. */
void nova_stop(struct nova *nova);
/* Takes *nova once the loop has closed its handles: wipes, frees, sets NULL. Accepts a closed one. */
void nova_close(struct nova **nova);
