/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a node that is out of service may export its data (stranded.h). */
#include "state/stranded.h"

#include "keys/generations.h"

bool state_has_standing(const struct state_readiness *readiness, unsigned bits) {
    return (atomic_load(&readiness->standing) & bits) != 0;
}

bool state_is_stranded(const struct state_readiness *readiness) {
    const unsigned standing = atomic_load(&readiness->standing);
    return (standing & STANDING_HAS_DATA) != 0 &&
           (standing & (STANDING_BLIND | STANDING_EXCLUDED)) != 0;
}

RC state_stranded_check(const struct state_shared *shared,
                        const uint8_t root[static KEYS_HASH_BYTES], struct status *why) {
    const struct rotation *rotation = keys_rotation_lock(shared->keys, root);
    if (rotation == NULL) {
        return FAIL(why, UNAVAILABLE, "the node is out of memory; try again");
    }
    const bool is_behind = rotation_is_behind(rotation);
    keys_rotation_unlock(shared->keys, rotation);
    if (is_behind || state_readiness_is_closed(shared->readiness, READINESS_CHECK_GENERATIONS)) {
        return FAIL_FOR(
            why, UNAVAILABLE, NOT_READY,
            "this node is not in service, and lacks the newest generation of the master "
            "secret; try another node");
    }
    return OK;
}
