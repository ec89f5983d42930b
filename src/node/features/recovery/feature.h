/* SPDX-License-Identifier: Apache-2.0 */
/* Recovery of the master secret from the shares of custodians. */
#pragma once

#include "dispatch/feature.h"
#include "features/recovery/recovery.h"

extern const struct feature feature_recovery;

/* Returns the feature's state, borrowed. Any thread. */
static inline struct recovery *recovery_of(const struct feature_env *env) {
    return feature_state(env, &feature_recovery);
}
