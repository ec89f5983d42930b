/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of the applications that one worker serves, derived once from a secret of the ring and
 * kept in locked memory: the states that derivations start from, and the key that values are sealed
 * with. The least recently used app makes room. One owner thread. */
#pragma once

#include "crypto/xaes.h"
#include "keys/ring.h"

#define KEYS_APP_COUNT_MAX 4096

struct keys_apps; /* Opaque. */

struct keys_app {
    struct kdf_app derive;
    struct xaes_key seal;
};

/* Gives *out, NULL on error; memory for app_count apps (1 to KEYS_APP_COUNT_MAX) is taken and
 * locked here. ring is lent until close. There are no keys before keys_apps_use. BAD_CONFIG,
 * NOMEM. */
RC keys_apps_init(struct keys_apps **out, struct keys_ring *ring, uint32_t app_count);
/* How many apps' keys fit into so much locked memory, up to count_max; at least those of one page. */
uint32_t keys_apps_fit(size_t bytes, uint32_t count_max);
/* Takes *keys: wipes, frees, sets NULL. Accepts a closed one. */
void keys_apps_close(struct keys_apps **keys);
/* Lends the app's keys until the next call. O(1); derives on the first use. UNAVAILABLE without a
 * master secret; NOT_FOUND when the one in use has left the ring; CRYPTO. */
RC keys_apps_get(struct keys_apps *keys, uint64_t app_id, const struct keys_app **out);
/* Wipes everything that was derived. */
void keys_apps_forget(struct keys_apps *keys);
/* The same, and derives from the master secret with this hash from now on; zero: from none. */
void keys_apps_use(struct keys_apps *keys, const uint8_t hash[static KEYS_HASH_BYTES]);
