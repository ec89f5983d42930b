/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the approval of new code to the attestation of members, the registry's thread and the workers. */
#include "features/approval/feature.h"

#include "features/approval/pages.h"
#include "features/attestation/feature.h"

static void evidence_of(const struct attest_result *result, struct approval_evidence *out) {
    *out = (struct approval_evidence){ .is_verified = result->state == ATTEST_VERIFIED };
    memcpy(out->measurement, result->measurement, sizeof(out->measurement));
    text_copy(result->reason, out->reason, sizeof(out->reason));
}

static void find_cb(void *ctx, const struct wallet *wallet, struct approval_evidence *out) {
    const struct feature_env *env = ctx;
    struct attest_result result;
    if (wallet == NULL) {
        attest_members_own(attest_members_of(env), &result);
    } else {
        attest_members_find(attest_members_of(env), wallet, &result);
    }
    evidence_of(&result, out);
}

/* The thread that hands out the secret has already waited for the document. */
static void check_cb(void *ctx, const struct auth_instance *member, struct approval_evidence *out) {
    const struct feature_env *env = ctx;
    struct attest_result result;
    attest_members_check(attest_members_of(env), member, 0, &result);
    evidence_of(&result, out);
}

static RC init_cb(struct feature_env *env, void **state) {
    const struct admission_cfg cfg = { .shared = &env->shared,
                                       .custodians = &env->cfg->config->custodians,
                                       .find_cb = find_cb,
                                       .check_cb = check_cb,
                                       .ask_members = env->ask_members,
                                       .ctx = env };
    bool is_on = env->cfg->is_on_chain && cfg.custodians->requires_approval;
    struct admission *admission = NULL;
    TRY(is_on ? admission_init(&admission, &cfg) : OK);
    *state = admission;
    return OK;
}

/* A starting node has admitted nobody, and finds the live members by their calls. */
bool admission_prefers_caller(void *ctx, const struct wallet *wallet) {
    const struct feature_env *env = ctx;
    return admission_of(env) == NULL || !state_readiness_allows(&env->readiness) ||
           admission_knows(admission_of(env), wallet);
}

static void members_cb(struct feature_env *env, void *state, const struct registry_members *members,
                       bool is_new) {
    (void)is_new;
    admission_review(state, &env->wallet, members);
}

static void close_cb(void *state) {
    struct admission *admission = state;
    admission_close(&admission);
}

const struct feature feature_approval = {
    .init = init_cb,
    .members = members_cb,
    .close = close_cb,
    .status_name = "approval",
    .status = http_approval_object,
    .metrics = http_write_approval,
};
