/* SPDX-License-Identifier: Apache-2.0 */
/* The routes under /v1/app-wallet/ of the platform's runtime: one Ethereum wallet for all instances of an
 * application. The wallet is stored in the same two records that the runtime uses, and is created by the first
 * request. Each request reads the private key again, and wipes it when it ends. The worker's thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

/* Borrows upstream for as long as the site is served. */
void agent_app_wallet_add_routes(struct http_site *site, struct agent_upstream *upstream);
