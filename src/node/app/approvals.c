/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the approval of new code to the attestation of members, the registry's thread and the workers. */
#include "app/internal.h"
#include "features/attestation/members.h"

static void evidence_of(const struct attest_result *result, struct approval_evidence *out) {
    *out = (struct approval_evidence){ .is_verified = result->state == ATTEST_VERIFIED };
    memcpy(out->measurement, result->measurement, sizeof(out->measurement));
    text_copy(result->reason, out->reason, sizeof(out->reason));
}

static void find_cb(void *ctx, const struct wallet *wallet, struct approval_evidence *out) {
    const struct node *node = ctx;
    struct attest_result result;
    if (wallet == NULL) {
        attest_members_own(node->attest_members, &result);
    } else {
        attest_members_find(node->attest_members, wallet, &result);
    }
    evidence_of(&result, out);
}

/* The thread that hands out the secret has already waited for the document. */
static void check_cb(void *ctx, const struct auth_instance *member, struct approval_evidence *out) {
    const struct node *node = ctx;
    struct attest_result result;
    attest_members_check(node->attest_members, member, 0, &result);
    evidence_of(&result, out);
}

static void ask_members_cb(void *ctx) {
    const struct node *node = ctx;
    cluster_wake(node->cluster);
}

RC node_make_admission(struct node *node) {
    const struct admission_cfg cfg = { .shared = &node->shared,
                                       .custodians = &node->cfg->config->custodians,
                                       .find_cb = find_cb,
                                       .check_cb = check_cb,
                                       .ask_members = ask_members_cb,
                                       .ctx = node };
    bool is_on = node->cfg->is_on_chain && cfg.custodians->requires_approval;
    return is_on ? admission_init(&node->admission, &cfg) : OK;
}

/* A starting node has admitted nobody, and finds the live members by their calls. */
bool node_prefers_caller(void *ctx, const struct wallet *wallet) {
    const struct node *node = ctx;
    return node->admission == NULL || !service_readiness_allows(&node->readiness) ||
           admission_knows(node->admission, wallet);
}

struct rpc_service node_make_approval_service(struct node *node, uint32_t worker_idx) {
    struct node_worker *worker = &node->workers[worker_idx];
    approval_service_init(&worker->approval, node->admission, worker->kms);
    return (struct rpc_service){ .service = &worker->approval.service.base, .is_public = true };
}
