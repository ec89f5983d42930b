/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the recovery to the node, and lets a restore end the wait for data. */
#include "features/recovery/feature.h"

#include "base/log.h"
#include "features/approval/feature.h"
#include "features/backup/feature.h"
#include "features/recovery/pages.h"

static bool serve_data_cb(void *ctx, struct status *why) {
    return recovery_restored(ctx, why);
}

static RC init_cb(struct feature_env *env, void **state) {
    const struct recovery_cfg cfg = {
        .custodians = env->cfg->config->custodians,
        .shared = &env->shared,
        .status = env->status,
        .admission = admission_of(env),
        .changed = env->ask_members,
        .ctx = env,
    };
    struct recovery *recovery = NULL;
    TRY(recovery_init(&recovery, &cfg));
    *state = recovery;
    backup_service_on_restored(backup_service_of(env), serve_data_cb, recovery);
    return OK;
}

static RC start_cb(struct feature_env *env, void *state) {
    if (env->cfg->is_on_chain && !recovery_has_custodians(state)) {
        /* Event recovery.no_custodians: At startup: the build has no custodians. */
        LOG(WARN, "recovery.no_custodians",
            "reason=\"this build names no custodians: if all nodes stop, every key is lost and no "
            "backup can be restored; see docs/operators/deployment.md\"");
    }
    return OK;
}

static void close_cb(void *state) {
    struct recovery *recovery = state;
    recovery_close(&recovery);
}

const struct feature feature_recovery = {
    .init = init_cb,
    .start = start_cb,
    .close = close_cb,
    .status_name = "recovery",
    .status = http_recovery_object,
    .metrics = http_write_recovery,
};
