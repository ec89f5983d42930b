/* SPDX-License-Identifier: Apache-2.0 */
/* Accounts the CPU time that unauthenticated requests cost, per client address and in total. */
#include "http_api/auth_budget.h"

/* Burst and refill rate in microseconds: per address, and for all addresses together. */
#define ADDRESS_US_MAX 50000u
#define ADDRESS_US_PER_S 10000u
#define ALL_US_MAX 500000u
#define ALL_US_PER_S 100000u
/* How long an address stays trusted after it has authenticated. This covers an application that
 * is idle overnight. */
#define PROVEN_MS (24u * 3600 * 1000)

static void forgive(struct http_api_auth_bucket *bucket, uint32_t us_per_s, uint64_t now_ms) {
    uint64_t forgiven_us = (now_ms - bucket->at_ms) * us_per_s / 1000;
    bucket->spent_us =
        forgiven_us < bucket->spent_us ? bucket->spent_us - (uint32_t)forgiven_us : 0;
    bucket->at_ms = now_ms;
}

static void add(struct http_api_auth_bucket *bucket, uint32_t spent_us) {
    bucket->spent_us =
        spent_us < UINT32_MAX - bucket->spent_us ? bucket->spent_us + spent_us : UINT32_MAX;
}

static void refund(struct http_api_auth_bucket *bucket, uint32_t spent_us) {
    bucket->spent_us -= spent_us < bucket->spent_us ? spent_us : bucket->spent_us;
}

uint32_t http_api_auth_budget_slot(const struct siphash_key *key, struct span address) {
    return (uint32_t)(siphash(key, address) % HTTP_API_AUTH_BUDGET_SLOT_COUNT);
}

bool http_api_auth_budget_is_spent(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                   uint64_t now_ms) {
    struct http_api_auth_bucket *bucket = &auth_budget->slots[slot];
    forgive(bucket, ADDRESS_US_PER_S, now_ms);
    forgive(&auth_budget->all, ALL_US_PER_S, now_ms);
    bool is_proven = bucket->proven_at_ms != 0 && now_ms - bucket->proven_at_ms < PROVEN_MS;
    return bucket->spent_us > ADDRESS_US_MAX ||
           (auth_budget->all.spent_us > ALL_US_MAX && !is_proven);
}

void http_api_auth_budget_charge(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                 uint32_t spent_us, uint64_t now_ms) {
    forgive(&auth_budget->slots[slot], ADDRESS_US_PER_S, now_ms);
    forgive(&auth_budget->all, ALL_US_PER_S, now_ms);
    add(&auth_budget->slots[slot], spent_us);
    add(&auth_budget->all, spent_us);
}

void http_api_auth_budget_refund(struct http_api_auth_budget *auth_budget, uint32_t slot,
                                 uint32_t spent_us, uint64_t now_ms) {
    refund(&auth_budget->slots[slot], spent_us);
    refund(&auth_budget->all, spent_us);
    auth_budget->slots[slot].proven_at_ms = now_ms;
}
