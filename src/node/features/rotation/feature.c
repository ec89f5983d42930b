/* SPDX-License-Identifier: Apache-2.0 */
/* Wires the rotation of the master secret (features/rotation/rotator.h) to the node. */
#include "features/rotation/feature.h"

#include "features/recovery/feature.h"
#include "features/rotation/internal.h"
#include "features/rotation/pages.h"

static void reason_cb(void *ctx, const char *reason) {
    node_set_readiness(ctx, READINESS_CHECK_GENERATIONS, reason);
}

static bool shares_branch_cb(void *ctx, const struct wallet *member, const uint8_t *root,
                             const uint8_t *newest) {
    return rotator_shares_branch(ctx, member, root, newest);
}

/* A development node depends on no custodians, even if it lists some. */
static RC init_cb(struct feature_env *env, void **state) {
    const uint8_t *pin = env->cfg->config->pinned_generation;
    if (!span_is_zero((struct span){ pin, KEYS_HASH_BYTES }) &&
        (!env->cfg->is_on_chain || wallet_is_zero(&env->shared.kms_generations))) {
        return FAIL(env->why, BAD_CONFIG,
                    "PINNED_GENERATION_HASH needs a node on chain with KMS_GENERATIONS_ADDRESS");
    }
    const struct custodians *custodians = &env->cfg->config->custodians;
    struct keys_generation_policy policy = {
        .requires_approval = env->cfg->is_on_chain && custodians->requires_approval,
        .is_strict = env->cfg->is_on_chain && custodians->is_strict,
        .review = custodians->review,
        .has_contract = !wallet_is_zero(&env->shared.kms_generations),
    };
    if (!policy.is_strict && rotation_branch_rules == NULL) {
        return FAIL(env->why, BAD_CONFIG, "this build needs \"strict on\" in its custodians' file");
    }
    memcpy(policy.pin, pin, sizeof(policy.pin));
    keys_generation_set_policy(env->shared.keys, &policy);
    struct rotator_cfg cfg = {
        .shared = &env->shared,
        .status = env->status,
        .recovery = recovery_of(env),
        .threshold = env->cfg->is_on_chain ? custodians->needed : 0,
        .review = policy.is_strict ? &custodians->review : NULL,
        .reason_cb = reason_cb,
        .ctx = env,
        .is_development = !env->cfg->is_on_chain,
        .store_cb = env->cfg->generation_cb,
        .store_ctx = env->cfg->ctx,
    };
    memcpy(cfg.pin, pin, sizeof(cfg.pin));
    struct rotator *rotator = NULL;
    TRY(rotator_init(&rotator, &cfg));
    *state = rotator;
    env->shared.requires_generations = &rotator->requires_generations;
    env->shared.shares_branch_cb = shares_branch_cb;
    env->shared.branch_ctx = rotator;
    return OK;
}

static RC start_cb(struct feature_env *env, void *state) {
    if (!env->cfg->is_on_chain) {
        return OK;
    }
    const struct node_config *config = env->cfg->config;
    const struct rotator_network network = {
        .cluster = env->cluster,
        .registry = env->registry,
        .chain = env->cfg->chain,
        .odyn_url = config->odyn_url,
        .tick_ms = (uint32_t)config->tick_s * 1000,
        .fresh_ms = (config->tick_s + config->registry_cache_ttl_s) * 1000,
        .block_age_ms_max = config->custodians.requires_approval
                                ? config->head_stall_s * 1000 + ATTESTATION_SKEW_MS
                                : 0,
    };
    return rotator_start(state, &network, env->why);
}

static void stop_cb(void *state) {
    rotator_stop(state);
}

static void close_cb(void *state) {
    struct rotator *rotator = state;
    rotator_close(&rotator);
}

const struct feature feature_rotation = {
    .init = init_cb,
    .start = start_cb,
    .stop = stop_cb,
    .close = close_cb,
    .status_name = "rotation",
    .status = http_rotation_object,
    .metrics = http_write_rotation,
};
