/* SPDX-License-Identifier: Apache-2.0 */
/* What features may ask of the node (feature.h). */
#include "dispatch/feature.h"

#include "base/clock.h"

void *feature_state(const struct feature_env *env, const struct feature *feature) {
    size_t idx = 0;
    while (env->features[idx].feature != feature) {
        idx++;
        ASSERT(idx < env->feature_count);
    }
    return env->features[idx].state;
}

void node_set_readiness(struct feature_env *env, enum readiness_check check, const char *reason) {
    state_readiness_set_and_log(&env->readiness, check, reason,
                                clock_mono_ms() - env->started_at_ms);
}

uint64_t node_unix_ms(const struct feature_env *env) {
    return state_clock_unix_ms(env->shared.clock, clock_mono_ms());
}
