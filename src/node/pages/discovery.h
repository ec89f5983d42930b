/* SPDX-License-Identifier: Apache-2.0 */
/* The members as targets for Prometheus's HTTP service discovery
 * (https://prometheus.io/docs/prometheus/latest/http_sd/). Any thread. */
#pragma once

#include <jansson.h>

#include "registry/registry.h"

/* Returns a new array, which the caller owns, with one target group for each member; NULL if memory runs out.
 * Whoever registers an instance chooses its URL, so a member is left out unless its URL is exactly
 * https://HOST or https://HOST:PORT. Borrows members for the call. */
json_t *http_discovery_groups(const struct registry_members *members);
