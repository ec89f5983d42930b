/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the two services whose callers are people: BackupService for KMSRegistry's owner, and OwnerService
 * for the owners of applications. */
#include "app/internal.h"

static RC check_owner_cb(void *ctx, struct span text, struct span signature, struct status *why) {
    const struct node *node = ctx;
    return recovery_check_owner(node->recovery, text, signature, why);
}

static RC check_taker_cb(void *ctx, struct span text, struct span signature, struct status *why) {
    const struct node *node = ctx;
    return recovery_check_taker(node->recovery, text, signature, why);
}

static bool serve_data_cb(void *ctx, struct status *why) {
    const struct node *node = ctx;
    return recovery_restored(node->recovery, why);
}

static struct service_waits *waits_cb(void *ctx, const uv_loop_t *loop) {
    const struct node *node = ctx;
    uint32_t idx = 0;
    while (node->workers[idx].loop != loop) {
        idx++;
        ASSERT(idx < node->worker_count);
    }
    return service_kms_waits(node->workers[idx].kms);
}

/* A development node has no KMSRegistry, so its own wallet acts as the owner. */
void node_make_backup_service(struct node *node, void (*ask_members)(void *ctx)) {
    const struct backup_service_cfg cfg = {
        .shared = &node->shared,
        .status = node->status,
        .check_owner = check_owner_cb,
        .check_taker = check_taker_cb,
        .serve_data = serve_data_cb,
        .waits = waits_cb,
        .ask_members = node->cfg->is_on_chain ? ask_members : NULL,
        .ctx = node,
    };
    backup_service_init(&node->backup_service, &cfg);
    if (!node->cfg->is_on_chain) {
        const struct recovery_owner owner = { .signer.wallet = node->wallet,
                                              .until_ms = UINT64_MAX };
        recovery_set_owner(node->recovery, &owner);
    }
}

/* A development node's wallet also owns the apps for which its registry file names no owner. */
struct rpc_service node_make_owner_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    struct owner_service_cfg cfg = { .shared = &node->shared,
                                     .registry = node->registry,
                                     .kms = worker->kms,
                                     .status = node->status,
                                     .check_registry_owner = check_owner_cb,
                                     .ctx = node };
    if (!node->cfg->is_on_chain) {
        cfg.default_owner = node->wallet;
    }
    owner_service_init(&worker->owner, &cfg);
    return (struct rpc_service){ .service = &worker->owner.service.base, .is_public = true };
}
