/* SPDX-License-Identifier: Apache-2.0 */
/* Connects BackupService to the node. */
#include "features/backup/feature.h"

#include <stdlib.h>

#include "features/backup/pages.h"

static RC init_cb(struct feature_env *env, void **state) {
    const struct backup_service_cfg cfg = {
        .shared = &env->shared,
        .status = env->status,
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
