/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's cache of per-application keys, in locked memory. For each app it holds the KDF state
 * from which the app's keys are derived, and the data key that encrypts its values. Both are
 * derived once from a master secret of the key ring. The least recently used app is evicted. One
 * owner thread. */
#pragma once

#include "adoption/authority.h"
#include "crypto/xaes.h"
#include "keys/generations.h"

#define KEYS_APP_COUNT_MAX 4096

struct keys_apps; /* Opaque. */

struct keys_app {
    struct kdf_app derive;
    struct xaes_key seal;
};

/* Creates a cache that the caller owns; *out is NULL on error. Allocates and locks memory for
 * app_count apps (1 to KEYS_APP_COUNT_MAX). Borrows ring until close. Call keys_apps_use before
 * asking for keys. BAD_CONFIG, NOMEM. */
RC keys_apps_init(struct keys_apps **out, struct keys_ring *ring, uint32_t app_count);
/* Returns how many apps fit in `bytes` of locked memory (at least one page), up to count_max. */
uint32_t keys_apps_fit(size_t bytes, uint32_t count_max);
/* Wipes and frees *keys, and sets it to NULL. Accepts NULL in *keys. */
void keys_apps_close(struct keys_apps **keys);
/* Returns the app's keys of generation 0, borrowed until the next call. O(1); derives them on first use.
 * UNAVAILABLE: no master secret is set. NOT_FOUND: the secret is no longer in the ring. CRYPTO. */
RC keys_apps_get(struct keys_apps *keys, uint64_t app_id, const struct keys_app **out);
/* Like keys_apps_get, but returns the KDF state of any generation. Stored values use only generation 0.
 * UNAVAILABLE also if the node does not use that generation. */
RC keys_apps_derive(struct keys_apps *keys, uint64_t app_id, uint32_t generation,
                    const struct kdf_app **out);
/* Like keys_apps_derive, for an app id that an unauthenticated client has chosen. The caller closes *out. */
RC keys_apps_derive_uncached(const struct keys_apps *keys, uint64_t app_id, uint32_t generation,
                             struct kdf_app *out);
/* Returns the newest generation of the selected master secret. Takes no lock. */
uint32_t keys_apps_newest(const struct keys_apps *keys);
/* Returns true if the node uses that generation. Takes a lock until it has once returned true. */
bool keys_apps_has_generation(struct keys_apps *keys, uint32_t generation);
/* rotation_history for the selected master secret. Takes a lock. */
void keys_apps_history(const struct keys_apps *keys, bool has_loss, struct adoption_history *out);
/* Wipes all derived keys. */
void keys_apps_forget(struct keys_apps *keys);
/* Wipes all derived keys, and selects the master secret with this hash. A zero hash selects
 * none. */
void keys_apps_use(struct keys_apps *keys, const uint8_t hash[static KEYS_HASH_BYTES]);
