/* SPDX-License-Identifier: Apache-2.0 */
/* The /v1/kms/ routes that the platform's runtime offers to an application in its enclave. They
 * reject what the runtime rejects, so an application that works here also works there. Runs on the
 * worker thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

/* Borrows upstream for as long as the site is served. */
void agent_platform_add_routes(struct http_site *site, struct agent_upstream *upstream);
