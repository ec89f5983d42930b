/* SPDX-License-Identifier: Apache-2.0 */
/* Rotation of the master secret into new generations. */
#pragma once

#include "dispatch/feature.h"
#include "features/rotation/rotator.h"

extern const struct feature feature_rotation;

/* Returns the feature's state, borrowed. Any thread. */
static inline struct rotator *rotator_of(const struct feature_env *env) {
    return feature_state(env, &feature_rotation);
}
