/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the takeover to the node (app/legacy.h). The takeover has its own thread, and exists only on
 * chain. */
#include "app/internal.h"
#include "app/legacy.h"
#include "takeover/takeover.h"

bool legacy_takeover_is_built(void) {
    return true;
}

static struct takeover *takeover_of(const struct node *node) {
    return node->takeover;
}

static bool loss_cb(void *takeover, struct recovery_loss *out) {
    return takeover_loss(takeover, out->id, out->text, sizeof(out->text));
}

static bool accept_loss_cb(void *takeover, struct span id) {
    return takeover_accept(takeover, id);
}

RC legacy_takeover_init(struct node *node) {
    if (!node->env.cfg->is_on_chain) {
        return OK;
    }
    const struct node_config *config = node->env.cfg->config;
    const struct takeover_cfg cfg = {
        .shared = &node->env.shared,
        .peers = cluster_peers(node->env.cluster),
        .proxy = &config->proxy,
        .odyn_url = config->odyn_url,
        .patience_ms = (uint32_t)config->start_wait_s * 1000,
        .settle_ms = (uint32_t)config->takeover_settle_s * 1000,
        .requires_tee_key = config->requires_tee_key,
        .changed = node->env.ask_members,
        .ctx = &node->env,
    };
    TRY(takeover_init(&node->takeover, &cfg));
    const struct recovery_takeover hooks = { loss_cb, accept_loss_cb, node->takeover };
    recovery_set_takeover(recovery_of(&node->env), &hooks);
    return OK;
}

RC legacy_start(struct node *node, const struct cluster_questions **peers) {
    *peers = takeover_questions(node->takeover);
    return takeover_start(node->takeover, node->env.registry);
}

void legacy_set_wallet(struct node *node, const struct wallet *wallet) {
    takeover_set_wallet(node->takeover, wallet);
}

void legacy_adopt(struct node *node, struct cluster_secret *secret) {
    takeover_adopt(node->takeover, secret);
}

void legacy_cancel(struct node *node) {
    if (node->takeover != NULL) {
        takeover_cancel(node->takeover);
    }
}

void legacy_join(struct node *node) {
    if (node->takeover != NULL) {
        takeover_stop(node->takeover);
    }
}

static json_t *status_cb(void *ctx) {
    return takeover_status(takeover_of(ctx));
}

static void metrics_cb(void *ctx, struct http_text *body) {
    takeover_write_metrics(takeover_of(ctx), body);
}

void legacy_takeover_hook_pages(struct node *node) {
    node->http.legacy_status = status_cb;
    node->http.legacy_metrics = metrics_cb;
}

void legacy_takeover_close(struct node *node) {
    takeover_close(&node->takeover);
}
