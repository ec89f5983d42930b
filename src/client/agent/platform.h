/* SPDX-License-Identifier: Apache-2.0 */
/* The routes under /v1/kms/ that the platform's runtime gives an application in its enclave. They refuse
 * what the runtime refuses, so that what runs here runs there. The worker's thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

/* upstream is lent for good. */
void agent_platform_add_routes(struct http_site *site, struct agent_upstream *upstream);
