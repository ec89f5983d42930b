/* SPDX-License-Identifier: Apache-2.0 */
/* What travels with the master secret from the member that hands it out, the giver: its voter set and its
 * start wait. A new node must not mistake itself for the first node of a cluster, even if it is cut off
 * from all members right after it has received the secret. */
#include "replica/internal.h"

/* Returns HEIR_COUNT if no voter set is known for that secret. */
static size_t find_heir(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]) {
    size_t idx = 0;
    while (idx < HEIR_COUNT && !hash_equal(r->heirs[idx].hash, hash)) {
        idx++;
    }
    return idx;
}

const struct voter_set *giver_voter_set(const struct replica *r,
                                        const uint8_t hash[static REPLICA_HASH_BYTES]) {
    size_t idx = find_heir(r, hash);
    return idx < HEIR_COUNT ? &r->heirs[idx].voter_set : NULL;
}

void replica_note_giver(struct replica *r, const struct replica_state *giver,
                        const struct replica_now *now) {
    start_hear_wait(r, giver->start_wait_ms, now->mono_ms);
    static const uint8_t none[REPLICA_HASH_BYTES];
    if (r->cfg.voter_silence_ms == 0 || hash_equal(giver->secret_hash, none) ||
        !voter_set_is_valid(&giver->voter_set)) {
        return;
    }
    size_t idx = find_heir(r, giver->secret_hash);
    if (idx == HEIR_COUNT || voter_set_is_later(&giver->voter_set, &r->heirs[idx].voter_set)) {
        idx = idx == HEIR_COUNT ? r->heir_count++ % HEIR_COUNT : idx;
        r->heirs[idx].voter_set = giver->voter_set;
        memcpy(r->heirs[idx].hash, giver->secret_hash, REPLICA_HASH_BYTES);
    }
}
