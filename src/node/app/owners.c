/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the two services whose callers are people: BackupService for KMSRegistry's owner, and OwnerService
 * for the owners of applications. */
#include "app/internal.h"

static RC check_owner_cb(void *ctx, struct span text, struct span signature, struct status *why) {
    const struct node *node = ctx;
    return recovery_check_owner(recovery_of(&node->env), text, signature, why);
}

/* A development node's wallet also owns the apps for which its registry file names no owner. */
struct rpc_service node_make_owner_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    struct owner_service_cfg cfg = { .shared = &node->env.shared,
                                     .registry = node->env.registry,
                                     .kms = node->env.workers[worker_idx].kms,
                                     .status = node->env.status,
                                     .check_registry_owner = check_owner_cb,
                                     .ctx = node };
    if (!node->env.cfg->is_on_chain) {
        cfg.default_owner = node->env.wallet;
    }
    owner_service_init(&worker->owner, &cfg);
    return (struct rpc_service){ .service = &worker->owner.service.base, .is_public = true };
}

struct rpc_service node_make_approval_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    approval_service_init(&worker->approval, admission_of(&node->env),
                          node->env.workers[worker_idx].kms);
    return (struct rpc_service){ .service = &worker->approval.service.base, .is_public = true };
}

struct rpc_service node_make_node_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    const struct service_node_cfg cfg = {
        .status = node->env.status,
        .shared = &node->env.shared,
        .issuer = attest_issuer_of(&node->env),
        .members = attest_members_of(&node->env),
        .worker = { node->env.workers[worker_idx].loop, node_post_run, &node->env.post,
                    worker_idx },
    };
    service_node_init(&worker->node_service, &cfg);
    return (struct rpc_service){ .service = &worker->node_service.service.base, .is_public = true };
}
