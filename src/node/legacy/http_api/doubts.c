/* SPDX-License-Identifier: Apache-2.0 */
/* Accounts the CPU time that unauthenticated requests cost, per client address and in total. */
#include "http_api/doubts.h"

/* Burst and refill rate in microseconds: per address, and for all addresses together. */
#define ADDRESS_US_MAX 50000u
#define ADDRESS_US_PER_S 10000u
#define ALL_US_MAX 500000u
#define ALL_US_PER_S 100000u
/* How long an address stays trusted after it has authenticated. This covers an application that
 * is idle overnight. */
#define PROVEN_MS (24u * 3600 * 1000)

static void forgive(struct http_api_doubt *doubt, uint32_t us_per_s, uint64_t now_ms) {
    uint64_t forgiven_us = (now_ms - doubt->at_ms) * us_per_s / 1000;
    doubt->spent_us = forgiven_us < doubt->spent_us ? doubt->spent_us - (uint32_t)forgiven_us : 0;
    doubt->at_ms = now_ms;
}

static void add(struct http_api_doubt *doubt, uint32_t spent_us) {
    doubt->spent_us =
        spent_us < UINT32_MAX - doubt->spent_us ? doubt->spent_us + spent_us : UINT32_MAX;
}

static void take_back(struct http_api_doubt *doubt, uint32_t spent_us) {
    doubt->spent_us -= spent_us < doubt->spent_us ? spent_us : doubt->spent_us;
}

uint32_t http_api_doubts_slot(const struct siphash_key *key, struct span address) {
    return (uint32_t)(siphash(key, address) % HTTP_API_DOUBTS_SLOT_COUNT);
}

bool http_api_doubts_has(struct http_api_doubts *doubts, uint32_t slot, uint64_t now_ms) {
    struct http_api_doubt *doubt = &doubts->slots[slot];
    forgive(doubt, ADDRESS_US_PER_S, now_ms);
    forgive(&doubts->all, ALL_US_PER_S, now_ms);
    bool is_proven = doubt->proven_at_ms != 0 && now_ms - doubt->proven_at_ms < PROVEN_MS;
    return doubt->spent_us > ADDRESS_US_MAX || (doubts->all.spent_us > ALL_US_MAX && !is_proven);
}

void http_api_doubts_add(struct http_api_doubts *doubts, uint32_t slot, uint32_t spent_us,
                         uint64_t now_ms) {
    forgive(&doubts->slots[slot], ADDRESS_US_PER_S, now_ms);
    forgive(&doubts->all, ALL_US_PER_S, now_ms);
    add(&doubts->slots[slot], spent_us);
    add(&doubts->all, spent_us);
}

void http_api_doubts_take_back(struct http_api_doubts *doubts, uint32_t slot, uint32_t spent_us,
                               uint64_t now_ms) {
    take_back(&doubts->slots[slot], spent_us);
    take_back(&doubts->all, spent_us);
    doubts->slots[slot].proven_at_ms = now_ms;
}
