/* SPDX-License-Identifier: Apache-2.0 */
/* The custodians' Shamir shares of a master secret. The split is deterministic, so every node
 * issues the same shares. Any thread. */
#pragma once

#include "keys/custodians.h"
#include "keys/ring.h"

#define SHARE_KEY_BYTES KDF_MASTER_BYTES

/* Writes share `number` (from 1, as in custodians) of the secret with that hash; the caller wipes it.
 * NOT_FOUND: the ring has no such secret; CRYPTO. */
RC shares_make(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
               const struct custodians *custodians, uint32_t number,
               uint8_t share[static SHARE_KEY_BYTES]);

/* The shares submitted so far. Embed it in locked memory; zero is empty. One owner. */
struct shares_given {
    uint32_t given; /* Bit i is set if custodian i + 1 has submitted a share. */
    uint8_t at[CUSTODIAN_COUNT_MAX][SHARE_KEY_BYTES];
};

/* Stores a copy of a share, replacing an earlier one with the same number. Ignores numbers outside
 * 1 to CUSTODIAN_COUNT_MAX. */
void shares_give(struct shares_given *given, uint32_t number,
                 const uint8_t share[static SHARE_KEY_BYTES]);
/* Returns true if any `needed` of the shares combine to a secret with one of the concatenated hashes, and
 * writes that hash. It takes as long as shares_join. */
bool shares_identify(const struct shares_given *given, uint32_t needed, struct span hashes,
                     uint8_t out[static KEYS_HASH_BYTES]);
/* Returns true if any `needed` of the shares combine to the secret with that hash. The secret is
 * then added to the ring, and the caller releases it with keys_ring_drop. Incorrect shares are
 * tolerated; on success *wrong has a bit for each. The worst case, 8 of 16 with half of them wrong,
 * takes 0.1 s. */
bool shares_join(const struct shares_given *given, uint32_t needed,
                 const uint8_t hash[static KEYS_HASH_BYTES], struct keys_ring *ring,
                 uint32_t *wrong);
