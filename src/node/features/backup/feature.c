/* SPDX-License-Identifier: Apache-2.0 */
/* Connects BackupService to the node. The recovery feature adds the hooks that need it. */
#include "features/backup/feature.h"

#include <stdlib.h>

#include "features/backup/pages.h"

static struct service_waits *waits_cb(void *ctx, const uv_loop_t *loop) {
    const struct feature_env *env = ctx;
    uint32_t idx = 0;
    while (env->workers[idx].loop != loop) {
        idx++;
        ASSERT(idx < env->worker_count);
    }
    return service_kms_waits(env->workers[idx].kms);
}

static RC init_cb(struct feature_env *env, void **state) {
    const struct backup_service_cfg cfg = {
        .shared = &env->shared,
        .status = env->status,
        .waits = waits_cb,
        .ask_members = env->ask_members,
        .ctx = env,
    };
    struct backup_service *service = calloc(1, sizeof(*service));
    ENSURE(service != NULL, NOMEM);
    backup_service_init(service, &cfg);
    *state = service;
    return OK;
}

static void tick_cb(void *state, uint64_t now_ms) {
    backup_service_expire(state, now_ms);
}

static void close_cb(void *state) {
    backup_service_close(state);
    free(state);
}

const struct feature feature_backup = {
    .init = init_cb,
    .tick = tick_cb,
    .close = close_cb,
    .metrics = http_write_backup,
};
