/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers the sender and nonce of the most recently decrypted envelopes, so that the local
 * replacement of Odyn refuses a replay, as Odyn does. Not thread-safe. */
#pragma once

#include "base/siphash.h"
#include "crypto/envelope.h"

#define ODYN_NONCE_COUNT_MAX 4096

/* Embedded in its owner. */
struct odyn_nonces {
    struct siphash_key key;
    uint32_t next_idx;
    uint64_t marks[ODYN_NONCE_COUNT_MAX]; /* A ring of hashes of sender and nonce; 0 is unused. */
};

/* Starts with an empty set. IO if no random bytes are available. */
RC odyn_nonces_init(struct odyn_nonces *nonces);
/* Records the nonce in place of the oldest one. EXISTS if it is already recorded for this sender. */
RC odyn_nonces_use(struct odyn_nonces *nonces, const struct envelope_public *sender,
                   const uint8_t nonce[static ENVELOPE_NONCE_BYTES]);
