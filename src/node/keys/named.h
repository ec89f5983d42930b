/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's cache of named keys (crypto/named_key.h), in locked memory. Deriving a signing key costs about
 * as much as a signature. The cache holds key material only: whether a key may be used is decided for each
 * call. Child keys are derived for every use: they would evict other keys, and the response time would reveal
 * which users are active. One owner thread. */
#pragma once

#include "crypto/eth.h"
#include "crypto/named_key.h"
#include "keys/apps.h"

struct keys_named; /* Opaque. */

struct keys_named_key {
    struct named_key key;
    /* For the cache's user: the signature of the key's statement. Both are zero after a derivation. */
    bool has_statement;
    struct eth_signature statement;
};

/* Creates a cache for at least key_count keys (1 to KEYS_APP_COUNT_MAX), which the caller owns; *out is NULL
 * on error. Borrows apps until close. BAD_CONFIG, NOMEM. */
RC keys_named_init(struct keys_named **out, struct keys_apps *apps, uint32_t key_count);
/* Wipes and frees *keys, and sets it to NULL. Accepts NULL in *keys. */
void keys_named_close(struct keys_named **keys);
/* Returns a key, borrowed until the next keys_named_get. O(1); derives the key on first use. UNAVAILABLE: the
 * node has no master secret of that generation. NOMEM. Also the errors of keys_apps_get and named_key_derive. */
RC keys_named_get(struct keys_named *keys, const struct named_key_id *id,
                  struct keys_named_key **out);
/* Like keys_named_get, for an imported key. It is cached under the hash of its file, so a call without that file never
 * reaches it. Also the errors of wrapped_key_open. */
RC keys_named_unwrap(struct keys_named *keys, const struct named_key_id *id, struct span wrapped,
                     struct keys_named_key **out);
/* Returns the key that signs a generation's statements, borrowed until the next call of this function. Has
 * the errors of keys_named_get. */
RC keys_named_signer(struct keys_named *keys, uint32_t generation, const struct named_key **out);
/* Wipes all keys. Call it whenever keys_apps_use selects another master secret. */
void keys_named_forget(struct keys_named *keys);

/* Returns the address of a generation's statement signer. Any thread. UNAVAILABLE: the node does not use
 * that generation. Also the errors of keys_ring_derive. */
RC keys_signer_address(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                       uint32_t generation, struct wallet *out);
