/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the feature (feature.h). */
#include "features/named_keys/feature.h"

#include "features/named_keys/published.h"

static RC init_cb(struct feature_env *env, void **state) {
    *state = NULL;
    http_published_route(env);
    return OK;
}

const struct feature feature_named_keys = { .init = init_cb };
