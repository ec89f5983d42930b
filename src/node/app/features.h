/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the hooks of the same names (dispatch/feature.h) for all features, on the controlling thread. */
#pragma once

#include "dispatch/feature.h"

/* These two stop at the first error, and return it. */
RC features_init(struct feature_env *env);
RC features_start(struct feature_env *env);
void features_tick(const struct feature_env *env, uint64_t now_ms);
void features_members(struct feature_env *env, const struct registry_members *members, bool is_new);
/* Returns true if every feature has flushed. */
bool features_flush(const struct feature_env *env);
/* These two accept a node whose start failed at any step. */
void features_stop(const struct feature_env *env);
void features_close(struct feature_env *env);
