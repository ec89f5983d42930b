/* SPDX-License-Identifier: Apache-2.0 */
/* Limits each wallet's calls per minute (RATE_LIMIT_PER_MINUTE) with a token bucket. Pure. One
 * owner thread, no lock. All memory is allocated in auth_limiter_init. Times are monotonic
 * milliseconds and must not go back.
 *
 * A bucket holds burst_count tokens and gains per_minute tokens each minute. With the default
 * burst, a caller that was idle for a minute can make per_minute calls at once, and at most 2 *
 * per_minute calls in any 60 seconds. */
#pragma once

#include <stdbool.h>

#include "base/siphash.h"
#include "base/wallet.h"

#define AUTH_LIMITER_WALLET_COUNT_MAX 65536u
#define AUTH_LIMITER_PER_MINUTE_MAX 1000000000u

struct auth_limiter; /* Opaque. */

struct auth_limiter_cfg {
    uint32_t per_minute;       /* 0 turns the limiter off; at most AUTH_LIMITER_PER_MINUTE_MAX. */
    uint32_t burst_count;      /* 0 means per_minute; the same maximum. */
    uint32_t wallet_count_max; /* 1 to AUTH_LIMITER_WALLET_COUNT_MAX. */
    uint8_t hash_key[SIPHASH_KEY_BYTES];
};

/* Creates a limiter that the caller owns; *out is NULL on error. Copies cfg. BAD_CONFIG, NOMEM. */
RC auth_limiter_init(struct auth_limiter **out, const struct auth_limiter_cfg *cfg);
/* Frees *limiter and sets it to NULL. Accepts a closed limiter. */
void auth_limiter_close(struct auth_limiter **limiter);

/* Takes one token from the wallet's bucket. If there is none, returns false and sets
 * *retry_after_ms to the time until there is. O(1).
 *
 * If the table is full, a new wallet replaces one whose bucket has refilled completely, which
 * loses no information. If none of the longest-idle wallets has refilled (with the default
 * burst, that takes up to a minute), the new wallet is refused. An attacker therefore cannot
 * reset a bucket by flooding the table. */
bool auth_limiter_take(struct auth_limiter *limiter, const struct wallet *wallet, uint64_t now_ms,
                       uint32_t *retry_after_ms);
