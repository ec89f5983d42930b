/* SPDX-License-Identifier: Apache-2.0 */
/* Which envelopes were opened last: as Odyn does, whoever stands in for it opens none of them again.
 * One owner. */
#pragma once

#include "base/siphash.h"
#include "crypto/envelope.h"

#define ODYN_NONCE_COUNT_MAX 4096

/* Embedded. */
struct odyn_nonces {
    struct siphash_key key;
    uint32_t next_idx;
    uint64_t marks[ODYN_NONCE_COUNT_MAX]; /* Of sender and nonce; 0: none. The oldest gives way. */
};

/* Forgets all. IO when there is no randomness. */
RC odyn_nonces_init(struct odyn_nonces *nonces);
/* EXISTS when sender's nonce is among the last ones, else it is the newest. */
RC odyn_nonces_use(struct odyn_nonces *nonces, const struct envelope_public *sender,
                   const uint8_t nonce[static ENVELOPE_NONCE_BYTES]);
