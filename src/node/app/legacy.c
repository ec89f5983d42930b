/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the HTTP API to the node (app/legacy.h). It runs on the plain port's worker. */
#include "app/legacy.h"

#include <stdlib.h>

#include "app/internal.h"
#include "base/log.h"
#include "http_api/http_api.h"

struct legacy {
    uv_loop_t *loop;         /* The plain port's worker's. */
    struct envelope_key key; /* A development node uses this key instead of Odyn's. */
    struct odyn_pool *pool;
    struct http_api *api;
    uv_sem_t closed; /* Posted when the pool has closed. */
};

bool legacy_is_built(void) {
    return true;
}

RC legacy_init(struct node *node) {
    node->legacy = calloc(1, sizeof(*node->legacy));
    ENSURE(node->legacy != NULL, NOMEM);
    return legacy_takeover_init(node);
}

/* A development node has no enclave, so its pool uses local keys. */
static RC make_pool(struct node *node, struct odyn_pool **out, struct status *why) {
    const struct odyn_pool_local local = { &node->legacy->key, &node->env.cfg->signer };
    const struct odyn_pool_cfg cfg = {
        .loop = node->legacy->loop,
        .base_url = node->env.cfg->config->odyn_url,
        .local = node->env.cfg->is_on_chain ? NULL : &local,
    };
    return odyn_pool_init(out, &cfg, why);
}

RC legacy_serve(struct node *node) {
    struct legacy *legacy = node->legacy;
    legacy_takeover_hook_pages(node);
    legacy->loop = node->env.workers[rpc_server_plain_worker(node->env.server)].loop;
    if (!node->env.cfg->is_on_chain) {
        TRY(envelope_key_init(&legacy->key));
    }
    TRY(make_pool(node, &legacy->pool, node->env.why));
    const struct http_api_cfg cfg = {
        .loop = legacy->loop,
        .server = node->env.server,
        .pool = legacy->pool,
        .shared = &node->env.shared,
        .readiness = &node->env.readiness,
        .status = node->env.status,
        .is_off = !node->env.cfg->config->http_api,
    };
    TRY(http_api_init(&legacy->api, &cfg));
    http_api_routes(legacy->api, &node->env.site);
    return OK;
}

/* A pool is bound to one wallet, so a new wallet needs a new pool. */
static void reconnect(void *arg) {
    struct node *node = arg;
    struct odyn_pool *pool = NULL;
    struct status why = { 0 };
    if (make_pool(node, &pool, &why).err != E_OK) {
        /* Event web.renew: The HTTP API could not switch to the wallet that Odyn now reports. */
        LOG(ERROR, "web.renew", "reason=\"%s\"", why.text);
        return;
    }
    http_api_set_pool(node->legacy->api, pool);
    odyn_pool_close(&node->legacy->pool, NULL, NULL);
    node->legacy->pool = pool;
}

void legacy_reconnect(struct node *node) {
    (void)node_post_run(&node->env.post, rpc_server_plain_worker(node->env.server), reconnect,
                        node);
}

static void closed_cb(void *ctx) {
    struct legacy *legacy = ctx;
    uv_sem_post(&legacy->closed);
}

static void stop_api(void *arg) {
    const struct node *node = arg;
    struct legacy *legacy = node->legacy;
    if (legacy->api != NULL) {
        http_api_stop(legacy->api);
    }
    odyn_pool_close(&legacy->pool, legacy, node->env.has_running_workers ? closed_cb : NULL);
}

/* Waits until the pool has closed, because it uses the local keys on other threads. */
void legacy_stop_serving(struct node *node) {
    if (node->env.server == NULL) {
        return;
    }
    if (!node->env.has_running_workers) {
        stop_api(node);
        return;
    }
    ASSERT(uv_sem_init(&node->legacy->closed, 0) == 0);
    if (node_post_run(&node->env.post, rpc_server_plain_worker(node->env.server), stop_api, node)) {
        uv_sem_wait(&node->legacy->closed);
    }
    uv_sem_destroy(&node->legacy->closed);
}

void legacy_close(struct node *node) {
    if (node->legacy == NULL) {
        return;
    }
    http_api_close(&node->legacy->api);
    envelope_key_close(&node->legacy->key);
    legacy_takeover_close(node);
    free(node->legacy);
    node->legacy = NULL;
}
