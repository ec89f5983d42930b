/* SPDX-License-Identifier: Apache-2.0 */
/* Backups of the store, and their restore. */
#pragma once

#include "dispatch/feature.h"
#include "features/backup/service.h"

extern const struct feature feature_backup;

/* Returns the feature's state, borrowed. Any thread. */
static inline struct backup_service *backup_service_of(const struct feature_env *env) {
    return feature_state(env, &feature_backup);
}
