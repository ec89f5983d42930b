/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP API of today's applications, on the plain port's worker. */
#include "app/internal.h"
#include "base/log.h"

/* A development node has no enclave: its keys are here. */
static RC make_line(struct node *node, struct odyn_pool **out, struct status *why) {
    const struct odyn_pool_local local = { &node->web.key, &node->cfg->signer };
    const struct odyn_pool_cfg cfg = {
        .loop = node->web.loop,
        .base_url = node->cfg->config->odyn_url,
        .local = node->cfg->is_on_chain ? NULL : &local,
    };
    return odyn_pool_init(out, &cfg, why);
}

RC node_web_init(struct node *node) {
    node->web.loop = node->workers[rpc_server_plain_worker(node->server)].loop;
    if (!node->cfg->is_on_chain) {
        TRY(envelope_key_init(&node->web.key));
    }
    TRY(make_line(node, &node->web.line, node->why));
    const struct nova_cfg cfg = {
        .loop = node->web.loop,
        .server = node->server,
        .line = node->web.line,
        .shared = &node->shared,
        .readiness = &node->readiness,
        .status = node->status,
        .is_off = !node->cfg->config->http_api,
    };
    TRY(nova_init(&node->web.nova, &cfg));
    nova_routes(node->web.nova, &node->site);
    return OK;
}

/* A line speaks for one wallet only. */
static void renew(void *arg) {
    struct node *node = arg;
    struct odyn_pool *line = NULL;
    struct status why = { 0 };
    if (make_line(node, &line, &why).err != E_OK) {
        LOG(ERROR, "web.renew", "reason=\"%s\"", why.text);
        return;
    }
    nova_set_line(node->web.nova, line);
    odyn_pool_close(&node->web.line, NULL, NULL);
    node->web.line = line;
}

void node_web_renew(struct node *node) {
    (void)node_post_run(&node->post, rpc_server_plain_worker(node->server), renew, node);
}

static void closed_cb(void *ctx) {
    struct node *node = ctx;
    uv_sem_post(&node->web.closed);
}

static void stop(void *arg) {
    struct node *node = arg;
    if (node->web.nova != NULL) {
        nova_stop(node->web.nova);
    }
    odyn_pool_close(&node->web.line, node, node->web.is_running ? closed_cb : NULL);
}

/* Waits until the line has closed: it uses local keys on other threads. */
void node_web_stop(struct node *node) {
    if (!node->web.is_running) {
        stop(node);
        return;
    }
    ASSERT(uv_sem_init(&node->web.closed, 0) == 0);
    if (node_post_run(&node->post, rpc_server_plain_worker(node->server), stop, node)) {
        uv_sem_wait(&node->web.closed);
    }
    uv_sem_destroy(&node->web.closed);
}

void node_web_close(struct node *node) {
    nova_close(&node->web.nova);
    envelope_key_close(&node->web.key);
}
