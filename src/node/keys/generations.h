/* SPDX-License-Identifier: Apache-2.0 */
/* The generations of each master secret in the key ring. The rest of the node identifies a master secret
 * by the hash of generation 0, the *root*. These functions map a generation to the hash under which the
 * ring has its secret. A generation in use stays in the ring until it is closed, also while the node uses
 * another root. Any thread. */
#pragma once

#include "keys/ring.h"
#include "rotation/rotation.h"

/* What the build demands of the generations of every root. */
struct keys_generation_policy {
    uint8_t pin[KEYS_HASH_BYTES]; /* Zero: none. */
    bool requires_approval;
    bool is_strict;
    struct rotation_review review; /* With is_strict. */
    bool has_contract; /* Without KMSGenerations, the newest generation in use has authority. */
};
/* Copies the policy. Call it before the ring is used. */
void keys_generation_set_policy(struct keys_ring *ring,
                                const struct keys_generation_policy *policy);

/* Returns the newest generation in use; 0 if the secret was never rotated. Takes no lock. */
uint32_t keys_generation_newest(const struct keys_ring *ring,
                                const uint8_t root[static KEYS_HASH_BYTES]);
/* Writes the hash of a generation in use. Generation 0 gives the root. Returns false for any other number. */
bool keys_generation_hash(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                          uint32_t number, uint8_t out[static KEYS_HASH_BYTES]);
/* Writes the number of the generation in use that has this hash, or returns false. */
bool keys_generation_find(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                          const uint8_t hash[static KEYS_HASH_BYTES], uint32_t *number);
/* Returns true if the hash is that of a later generation of that root, in use or not. */
bool keys_generation_is_held(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                             const uint8_t hash[static KEYS_HASH_BYTES]);
/* rotation_is_on_branch for that root. True for an unknown root, of which the node has no generations. */
bool keys_generation_is_on_branch(struct keys_ring *ring,
                                  const uint8_t root[static KEYS_HASH_BYTES], uint64_t now_ms,
                                  const uint8_t hash[static KEYS_HASH_BYTES]);
/* rotation_standing for that root, which may be zero or unknown. now_ms is monotonic. */
void keys_generation_standing(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                              uint64_t now_ms, struct adoption_standing *out);
/* Like keys_ring_copy. Also describes the secret in *held, whose number is 0 unless it is a later generation
 * of any root. */
bool keys_generation_copy(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                          uint8_t out[static KDF_MASTER_BYTES], struct rotation_held *held);

/* Locks the state of that root's generations, and returns it, borrowed until keys_rotation_unlock. The first
 * call for a root creates the state, so pass only a hash that has been confirmed on chain. Returns NULL,
 * without the lock, if there is no memory for it. Do not block while holding the lock. The functions of
 * ring.h may be called meanwhile, but not those above. */
struct rotation *keys_rotation_lock(struct keys_ring *ring,
                                    const uint8_t root[static KEYS_HASH_BYTES]);
/* Publishes the newest generation, and releases the lock. */
void keys_rotation_unlock(struct keys_ring *ring, const struct rotation *rotation);
