/* SPDX-License-Identifier: Apache-2.0 */
/* Serves public keys to anybody over HTTP: GET /keys/APP_ID/NAME. Each request becomes a call of
 * GetPublishedKey without a certificate. Runs on the plain port's worker. */
#pragma once

#include "dispatch/feature.h"

/* Adds the route to env->site, which borrows env. */
void http_published_route(struct feature_env *env);
