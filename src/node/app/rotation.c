/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the rotation of the master secret (features/rotation/rotator.h) to the node. */
#include "app/internal.h"

static void reason_cb(void *ctx, const char *reason) {
    node_set_readiness(ctx, READINESS_CHECK_GENERATIONS, reason);
}

static bool shares_branch_cb(void *ctx, const struct wallet *member, const uint8_t *root,
                             const uint8_t *newest) {
    const struct node *node = ctx;
    return rotator_shares_branch(node->rotator, member, root, newest);
}

/* A development node depends on no custodians, even if it lists some. */
RC node_make_rotator(struct node *node) {
    const uint8_t *pin = node->cfg->config->pinned_generation;
    if (!span_is_zero((struct span){ pin, KEYS_HASH_BYTES }) &&
        (!node->cfg->is_on_chain || wallet_is_zero(&node->shared.kms_generations))) {
        return FAIL(node->why, BAD_CONFIG,
                    "PINNED_GENERATION_HASH needs a node on chain with KMS_GENERATIONS_ADDRESS");
    }
    keys_generation_pin(node->keys, pin);
    struct rotator_cfg cfg = {
        .shared = &node->shared,
        .status = node->status,
        .recovery = node->recovery,
        .threshold = node->cfg->is_on_chain ? node->cfg->config->custodians.needed : 0,
        .reason_cb = reason_cb,
        .ctx = node,
        .store_cb = node->cfg->generation_cb,
        .store_ctx = node->cfg->ctx,
    };
    memcpy(cfg.pin, pin, sizeof(cfg.pin));
    node->shared.requires_generations = &node->requires_generations;
    node->shared.shares_branch_cb = shares_branch_cb;
    node->shared.branch_ctx = node;
    TRY(rotator_init(&node->rotator, &cfg));
    rotator_service_init(&node->rotator_service, node->rotator);
    return OK;
}

RC node_start_rotator(struct node *node) {
    const struct node_config *config = node->cfg->config;
    const struct rotator_network network = {
        .cluster = node->cluster,
        .registry = node->registry,
        .chain = config_chain(config, node->cfg->chain_stop),
        .odyn_url = config->odyn_url,
        .tick_ms = (uint32_t)config->tick_s * 1000,
    };
    return rotator_start(node->rotator, &network, node->why);
}
