/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the CPU time that unauthenticated clients can consume. An invalid request costs as much
 * to check as a valid one. Each client address therefore has a time budget for requests that
 * fail to authenticate, and all addresses share another. Over budget, requests must wait for
 * their turn (http_site.is_over_auth_budget). An address that has recently authenticated is exempt from
 * the shared budget.
 *
 * One owner thread. Memory is bounded, because addresses are hashed into slots. */
#pragma once

#include "base/siphash.h"

#define HTTP_API_AUTH_BUDGET_SLOT_COUNT 4096u

/* A leaky bucket of the time spent on unauthenticated requests. */
struct http_api_auth_bucket {
    uint64_t at_ms;
    uint64_t proven_at_ms; /* The last successful authentication; 0: never. */
    uint32_t spent_us;
};

/* Embedded; zero is empty. */
struct http_api_auth_budget {
    struct http_api_auth_bucket all;
    struct http_api_auth_bucket slots[HTTP_API_AUTH_BUDGET_SLOT_COUNT];
};

/* Returns the address's slot. */
uint32_t http_api_auth_budget_slot(const struct siphash_key *key, struct span address);
/* Returns true if a request from that slot is over budget. */
bool http_api_auth_budget_is_spent(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                   uint64_t now_ms);
/* Charges the time of a request whose sender is not authenticated yet. */
void http_api_auth_budget_charge(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                 uint32_t spent_us, uint64_t now_ms);
/* Refunds that time once the sender is authenticated. */
void http_api_auth_budget_refund(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                 uint32_t spent_us, uint64_t now_ms);
