/* SPDX-License-Identifier: Apache-2.0 */
/* A token bucket in integer arithmetic. A token is 60000 units, so a rate of n tokens per minute
 * is n units per millisecond and nothing is lost to rounding. Pure. One owner thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define AUTH_BUCKET_TOKEN_UNITS 60000u

struct auth_bucket_rate {
    uint32_t per_minute;  /* At least 1. */
    uint32_t burst_count; /* At least 1. */
};

/* Embed it in its owner, and call auth_bucket_fill first. A zeroed bucket is empty. */
struct auth_bucket {
    uint64_t units;
    uint64_t at_ms;
};

/* Makes the bucket full as of now_ms. */
void auth_bucket_fill(struct auth_bucket *bucket, struct auth_bucket_rate rate, uint64_t now_ms);
/* Adds the tokens earned until now_ms. Adds nothing if the clock went back. */
void auth_bucket_refill(struct auth_bucket *bucket, struct auth_bucket_rate rate, uint64_t now_ms);
/* Returns the time until a token is available, or 0 if there is one. Refill first. */
uint32_t auth_bucket_wait_ms(const struct auth_bucket *bucket, struct auth_bucket_rate rate);
/* Returns true if the bucket holds burst_count tokens. Refill first. */
bool auth_bucket_is_full(const struct auth_bucket *bucket, struct auth_bucket_rate rate);
/* Removes one token, or returns false if there is none. Refill first. */
bool auth_bucket_take(struct auth_bucket *bucket);
