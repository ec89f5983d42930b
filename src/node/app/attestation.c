/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the node's attestation documents and the check of members to Odyn, the chain and the cluster. */
#include "app/internal.h"

static uint64_t unix_ms_cb(void *ctx) {
    return node_unix_ms(ctx);
}

static void request_cb(void *ctx, const struct attest_request *request) {
    const struct node *node = ctx;
    cluster_request_attestation(node->cluster, node->attest_members, request);
}

static void reconnect_cb(void *ctx, const struct auth_instance *member) {
    const struct node *node = ctx;
    cluster_reconnect(node->cluster, member);
}

RC node_make_attestation(struct node *node) {
    const struct node_config *config = node->cfg->config;
    TRY(attest_issuer_init(&node->attest_issuer, config->odyn_url, node->why));
    struct attest_members_cfg cfg = {
        .chain = config_chain(config, node->cfg->chain_stop),
        .issuer = node->attest_issuer,
        .unix_ms = unix_ms_cb,
        .request_cb = request_cb,
        .reconnect_cb = reconnect_cb,
        .ctx = node,
    };
    memcpy(cfg.root, config->attestation_root, sizeof(cfg.root));
    return attest_members_init(&node->attest_members, &cfg, node->why);
}

struct rpc_service node_make_node_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    const struct service_node_cfg cfg = {
        .status = node->status,
        .shared = &node->shared,
        .issuer = node->attest_issuer,
        .members = node->attest_members,
        .worker = { worker->loop, node_post_run, &node->post, worker_idx },
    };
    service_node_init(&worker->node_service, &cfg);
    return (struct rpc_service){ .service = &worker->node_service.service.base, .is_public = true };
}
