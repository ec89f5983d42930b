/* SPDX-License-Identifier: Apache-2.0 */
/* The custodians' shares of a master secret: every node gives the same ones. Any thread. */
#pragma once

#include "keys/custodians.h"
#include "keys/ring.h"

#define SHARE_KEY_BYTES KDF_MASTER_BYTES

/* Writes share `number` (from 1, as in custodians) of the secret with that hash; the caller wipes it.
 * NOT_FOUND: the ring has no such secret; CRYPTO. */
RC shares_make(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
               const struct custodians *custodians, uint32_t number,
               uint8_t share[static SHARE_KEY_BYTES]);

/* What custodians have given. Embedded in locked memory; zero is empty. One owner. */
struct shares_given {
    uint32_t given; /* Bit i: custodian i, from 0, has. */
    uint8_t at[CUSTODIAN_COUNT_MAX][SHARE_KEY_BYTES];
};

/* Copies a share, in place of one that the same custodian gave before. No custodian has a number over
 * CUSTODIAN_COUNT_MAX, or 0: nothing is given. */
void shares_give(struct shares_given *given, uint32_t number,
                 const uint8_t share[static SHARE_KEY_BYTES]);
/* When some `needed` of all join to the secret with that hash, it is added to the ring, once for each true
 * (keys_ring_drop). Wrong shares among them do no harm; *wrong gets a bit for each, once the secret is
 * known. Quick, but a tenth of a second where 8 of 16 are needed and half of all are wrong. */
bool shares_join(const struct shares_given *given, uint32_t needed,
                 const uint8_t hash[static KEYS_HASH_BYTES], struct keys_ring *ring,
                 uint32_t *wrong);
