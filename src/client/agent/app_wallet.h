/* SPDX-License-Identifier: Apache-2.0 */
/* The /v1/app-wallet/ routes of the platform's runtime: one Ethereum wallet for all instances of an
 * application. The first request creates the wallet, in the same two records that the runtime uses.
 * Each request reads the private key again and wipes it afterwards. Runs on the worker thread. */
#pragma once

#include "agent/upstream.h"
#include "http/exchange.h"

/* Borrows upstream for as long as the site is served. */
void agent_app_wallet_add_routes(struct http_site *site, struct agent_upstream *upstream);
