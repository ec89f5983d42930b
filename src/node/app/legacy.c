/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the HTTP API and the takeover to the node. No other file outside node/legacy includes their
 * headers. The HTTP API runs on the plain port's worker. The takeover has its own thread, and exists
 * only on chain. */
#include "app/legacy.h"

#include <stdlib.h>

#include "app/internal.h"
#include "base/log.h"
#include "http_api/http_api.h"
#include "takeover/takeover.h"

struct legacy {
    uv_loop_t *loop;         /* The plain port's worker's. */
    struct envelope_key key; /* A development node uses this key instead of Odyn's. */
    struct odyn_pool *pool;
    struct http_api *api;
    uv_sem_t closed;           /* Posted when the pool has closed. */
    struct takeover *takeover; /* NULL on a development node. */
};

bool legacy_is_built(void) {
    return true;
}

/* ---- The takeover ---- */

static struct takeover *takeover_of(const struct node *node) {
    return node->legacy == NULL ? NULL : node->legacy->takeover;
}

static bool loss_cb(void *ctx, struct recovery_loss *out) {
    struct takeover *takeover = takeover_of(ctx);
    return takeover != NULL && takeover_loss(takeover, out->id, out->text, sizeof(out->text));
}

static bool accept_loss_cb(void *ctx, struct span id) {
    struct takeover *takeover = takeover_of(ctx);
    return takeover != NULL && takeover_accept(takeover, id);
}

void legacy_hook_recovery(struct recovery_cfg *cfg) {
    cfg->takeover_loss = loss_cb;
    cfg->accept_loss = accept_loss_cb;
}

static void changed_cb(void *ctx) {
    const struct node *node = ctx;
    cluster_wake(node->cluster);
}

RC legacy_init(struct node *node) {
    node->legacy = calloc(1, sizeof(*node->legacy));
    ENSURE(node->legacy != NULL, NOMEM);
    if (!node->cfg->is_on_chain) {
        return OK;
    }
    const struct node_config *config = node->cfg->config;
    const struct takeover_cfg cfg = {
        .shared = &node->shared,
        .peers = cluster_peers(node->cluster),
        .proxy = &config->proxy,
        .odyn_url = config->odyn_url,
        .patience_ms = (uint32_t)config->start_wait_s * 1000,
        .settle_ms = (uint32_t)config->takeover_settle_s * 1000,
        .requires_tee_key = config->requires_tee_key,
        .changed = changed_cb,
        .ctx = node,
    };
    return takeover_init(&node->legacy->takeover, &cfg);
}

RC legacy_start(struct node *node, const struct cluster_questions **peers) {
    *peers = takeover_questions(node->legacy->takeover);
    return takeover_start(node->legacy->takeover, node->registry);
}

void legacy_set_wallet(struct node *node, const struct wallet *wallet) {
    takeover_set_wallet(node->legacy->takeover, wallet);
}

void legacy_adopt(struct node *node, struct cluster_secret *secret) {
    takeover_adopt(node->legacy->takeover, secret);
}

void legacy_secret_source(struct node *node, char url[static AUTH_URL_BYTES_MAX + 1]) {
    url[0] = '\0';
    if (takeover_of(node) != NULL) {
        takeover_giver(takeover_of(node), url);
    }
}

void legacy_cancel(struct node *node) {
    if (takeover_of(node) != NULL) {
        takeover_cancel(takeover_of(node));
    }
}

void legacy_join(struct node *node) {
    if (takeover_of(node) != NULL) {
        takeover_stop(takeover_of(node));
    }
}

static json_t *status_cb(void *ctx) {
    return takeover_status(takeover_of(ctx));
}

static void metrics_cb(void *ctx, struct http_text *body) {
    takeover_write_metrics(takeover_of(ctx), body);
}

/* ---- The HTTP API ---- */

/* A development node has no enclave, so its pool uses local keys. */
static RC make_pool(struct node *node, struct odyn_pool **out, struct status *why) {
    const struct odyn_pool_local local = { &node->legacy->key, &node->cfg->signer };
    const struct odyn_pool_cfg cfg = {
        .loop = node->legacy->loop,
        .base_url = node->cfg->config->odyn_url,
        .local = node->cfg->is_on_chain ? NULL : &local,
    };
    return odyn_pool_init(out, &cfg, why);
}

RC legacy_serve(struct node *node) {
    struct legacy *legacy = node->legacy;
    node->http.legacy_status = status_cb;
    node->http.legacy_metrics = metrics_cb;
    legacy->loop = node->workers[rpc_server_plain_worker(node->server)].loop;
    if (!node->cfg->is_on_chain) {
        TRY(envelope_key_init(&legacy->key));
    }
    TRY(make_pool(node, &legacy->pool, node->why));
    const struct http_api_cfg cfg = {
        .loop = legacy->loop,
        .server = node->server,
        .pool = legacy->pool,
        .shared = &node->shared,
        .readiness = &node->readiness,
        .status = node->status,
        .is_off = !node->cfg->config->http_api,
    };
    TRY(http_api_init(&legacy->api, &cfg));
    http_api_routes(legacy->api, &node->site);
    return OK;
}

/* A pool is bound to one wallet, so a new wallet needs a new pool. */
static void reconnect(void *arg) {
    struct node *node = arg;
    struct odyn_pool *pool = NULL;
    struct status why = { 0 };
    if (make_pool(node, &pool, &why).err != E_OK) {
        LOG(ERROR, "web.renew", "reason=\"%s\"", why.text);
        return;
    }
    http_api_set_pool(node->legacy->api, pool);
    odyn_pool_close(&node->legacy->pool, NULL, NULL);
    node->legacy->pool = pool;
}

void legacy_reconnect(struct node *node) {
    (void)node_post_run(&node->post, rpc_server_plain_worker(node->server), reconnect, node);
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
    odyn_pool_close(&legacy->pool, legacy, node->has_running_workers ? closed_cb : NULL);
}

/* Waits until the pool has closed, because it uses the local keys on other threads. */
void legacy_stop_serving(struct node *node) {
    if (node->server == NULL) {
        return;
    }
    if (!node->has_running_workers) {
        stop_api(node);
        return;
    }
    ASSERT(uv_sem_init(&node->legacy->closed, 0) == 0);
    if (node_post_run(&node->post, rpc_server_plain_worker(node->server), stop_api, node)) {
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
    takeover_close(&node->legacy->takeover);
    free(node->legacy);
    node->legacy = NULL;
}
