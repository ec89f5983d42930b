/* SPDX-License-Identifier: Apache-2.0 */
/* Every master secret that a node has, each known by its hash: the one in use, former ones, one
 * ahead of its hash on chain, and one that was just made or fetched. Other rooms pass hashes, and
 * get what is derived from a secret; only who seals one for another member gets a copy. Any
 * thread. */
#pragma once

#include "crypto/kdf.h"

#define KEYS_HASH_BYTES 32
#define KEYS_RING_COUNT_MAX 16u

struct keys_ring; /* Opaque. */

/* Gives *out, NULL on error; takes and locks the memory for all secrets here. NOMEM. */
RC keys_ring_init(struct keys_ring **out);
/* Takes *ring: wipes all, frees, sets NULL. Accepts a closed one. */
void keys_ring_close(struct keys_ring **ring);

/* Copies the secret, which the caller wipes, and gives its hash: keccak256, as it stands on chain.
 * One that is here already is counted once more. There is room: who keeps more than
 * KEYS_RING_COUNT_MAX is at fault. */
void keys_ring_add(struct keys_ring *ring, const uint8_t secret[static KDF_MASTER_BYTES],
                   uint8_t hash[static KEYS_HASH_BYTES]);
/* Takes back one keys_ring_add of the secret with that hash, which is here. After the last one it
 * is wiped: nobody may derive from it any more. */
void keys_ring_drop(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES]);

/* Copies the secret with that hash to out, which the caller wipes; false when it is not here. */
bool keys_ring_copy(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                    uint8_t out[static KDF_MASTER_BYTES]);
/* Gives *out (kdf_app_close), which an app's keys are derived from. NOT_FOUND: no secret has that
 * hash; CRYPTO. */
RC keys_ring_derive(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                    uint64_t app_id, struct kdf_app *out);
