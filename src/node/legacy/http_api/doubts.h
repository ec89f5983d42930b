/* SPDX-License-Identifier: Apache-2.0 */
/* Anybody can send requests that prove nothing, and looking at one costs as much as looking at a good one. So
 * each address has a time for those, and all together have one; past it, requests take turns
 * (http_route.is_doubted). Whoever has proved a wallet from an address lately is spared what others do.
 *
 * One owner thread. Bounded: addresses share slots by their hash. */
#pragma once

#include "base/siphash.h"

#define HTTP_API_DOUBTS_SLOT_COUNT 4096u

/* Time that was spent for nothing, less what was forgiven since. */
struct http_api_doubt {
    uint64_t at_ms;
    uint64_t proven_at_ms; /* 0: never. */
    uint32_t spent_us;
};

/* Embedded; zero is empty. */
struct http_api_doubts {
    struct http_api_doubt all;
    struct http_api_doubt slots[HTTP_API_DOUBTS_SLOT_COUNT];
};

/* Where an address has its slot. */
uint32_t http_api_doubts_slot(const struct siphash_key *key, struct span address);
/* Whether a request from there has to wait for its turn. */
bool http_api_doubts_has(struct http_api_doubts *doubts, uint32_t slot, uint64_t now_ms);
/* A request has taken that long, and has not proved yet who sends it. */
void http_api_doubts_add(struct http_api_doubts *doubts, uint32_t slot, uint32_t spent_us,
                         uint64_t now_ms);
/* Now it has: the time is given back. */
void http_api_doubts_take_back(struct http_api_doubts *doubts, uint32_t slot, uint32_t spent_us,
                               uint64_t now_ms);
