/* SPDX-License-Identifier: Apache-2.0 */
/* A node is stranded if it has the master secret and the data, but cannot read the chain or is no longer a
 * member. It can neither serve nor hand them over, and may hold the only copy. So it still exports them in
 * encrypted form (docs/reference/security.md). Any thread. */
#pragma once

#include "state/readiness.h"
#include "state/shared.h"

/* The bits of state_readiness.standing. A development node has none. */
#define STANDING_BLIND 1U      /* The node has no fresh read of the chain. */
#define STANDING_EXCLUDED 2U   /* Its last read did not show it as a member. */
#define STANDING_HAS_DATA 4U   /* As bootstrap_has_data. Cleared before the secret changes. */
#define STANDING_UNAPPROVED 8U /* As bootstrap_awaits_approval. */

/* Returns true if any of those bits is set. */
bool state_has_standing(const struct state_readiness *readiness, unsigned bits);
bool state_is_stranded(const struct state_readiness *readiness);
/* Checks that a stranded node knows of no newer generation than its own, which may have leaked. `root` is
 * the hash of generation 0. UNAVAILABLE with *why. The caller must not hold keys_rotation_lock. */
RC state_stranded_check(const struct state_shared *shared,
                        const uint8_t root[static KEYS_HASH_BYTES], struct status *why);
