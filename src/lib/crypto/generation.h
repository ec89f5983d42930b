/* SPDX-License-Identifier: Apache-2.0 */
/* Generations of the master secret (docs/reference/generations.md). Generation 0 is the secret whose
 * hash is in KMSRegistry. Each later generation is a fresh random secret that encrypts its parent, so
 * the newest secret opens all older ones, and an older secret opens no newer one. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* The highest generation, and the most entries that the KMSGenerations contract accepts. */
#define GENERATION_MAX 128u
#define GENERATION_SECRET_BYTES 32
#define GENERATION_HASH_BYTES 32

/* The public description of a generation, as KMSGenerations lists it. */
struct generation_entry {
    uint32_t number;                     /* The position in the contract, from 1. */
    uint8_t hash[GENERATION_HASH_BYTES]; /* keccak256 of the secret. */
    uint8_t parent_hash[GENERATION_HASH_BYTES];
    uint8_t encrypted_parent[GENERATION_SECRET_BYTES];
};

/* Entries in ascending order of their numbers. About 13 KiB, so keep it on the heap. */
struct generation_list {
    size_t count;
    struct generation_entry at[GENERATION_MAX];
};

/* Compares two public hashes. */
bool generation_hash_equal(const uint8_t a[static GENERATION_HASH_BYTES],
                           const uint8_t b[static GENERATION_HASH_BYTES]);
/* Returns true if all fields are equal. */
bool generation_entry_equal(const struct generation_entry *a, const struct generation_entry *b);

/* Computes the entry of a new secret. INVALID: number is not from 1 to GENERATION_MAX, or the two
 * secrets are equal. CRYPTO. */
RC generation_wrap(uint32_t number, const uint8_t secret[static GENERATION_SECRET_BYTES],
                   const uint8_t parent[static GENERATION_SECRET_BYTES],
                   struct generation_entry *out);
/* Decrypts an entry's parent secret, which the caller wipes. `parent` may be `secret`. BAD_AUTH: the
 * secret or the result does not have the entry's hash. CRYPTO. On error, `parent` is wiped. */
RC generation_unwrap(const struct generation_entry *entry,
                     const uint8_t secret[static GENERATION_SECRET_BYTES],
                     uint8_t parent[static GENERATION_SECRET_BYTES]);
