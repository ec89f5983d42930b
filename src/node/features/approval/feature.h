/* SPDX-License-Identifier: Apache-2.0 */
/* Approval of new code by custodians, and the admission of members that run it. */
#pragma once

#include "dispatch/feature.h"
#include "features/approval/admission.h"

extern const struct feature feature_approval;

/* Returns the feature's state, borrowed. NULL if approval is off. Any thread. */
static inline struct admission *admission_of(const struct feature_env *env) {
    return feature_state(env, &feature_approval);
}
/* For registry_service_cfg.prefers_cb, with the feature_env as ctx: unadmitted members must not push admitted
 * ones out of a full list. Any thread. */
bool admission_prefers_caller(void *ctx, const struct wallet *wallet);
