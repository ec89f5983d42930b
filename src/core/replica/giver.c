/* SPDX-License-Identifier: Apache-2.0 */
/* What travels with the master secret from the member that hands it out, the giver: its voter set, its start
 * wait and its hold. A new node must not mistake itself for the first node of a cluster, even if it is cut off
 * from all members right after it has received the secret. Nor must a node whose former secret returns. */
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

/* Keeps the later of two sets. A full table evicts the oldest set that this node has never used. */
static struct heir *keep_set(struct replica *r, const uint8_t *hash, const struct voter_set *set) {
    size_t idx = find_heir(r, hash);
    if (idx == HEIR_COUNT) {
        idx = r->heir_count++ % HEIR_COUNT;
        for (size_t i = 0; i < HEIR_COUNT && r->heirs[idx].was_used; i++) {
            idx = r->heir_count++ % HEIR_COUNT;
        }
        r->heirs[idx] = (struct heir){ 0 };
        memcpy(r->heirs[idx].hash, hash, REPLICA_HASH_BYTES);
    }
    if (!voter_set_is_later(&r->heirs[idx].voter_set, set)) {
        r->heirs[idx].voter_set = *set;
    }
    return &r->heirs[idx];
}

void giver_set_aside(struct replica *r) {
    if (r->has_secret && voters_current(r->voters)->number != 0) {
        keep_set(r, r->secret_hash, voters_current(r->voters))->was_used = true;
    }
}

void replica_note_giver(struct replica *r, const uint8_t root[static REPLICA_HASH_BYTES],
                        const struct replica_state *giver, const struct replica_now *now) {
    const bool is_in_use = r->has_secret && hash_equal(r->secret_hash, root);
    if (is_in_use && r->source != SOURCE_NONE) {
        return; /* The data has overtaken this message. */
    }
    start_hear_wait(r, giver->start_wait_ms, now->mono_ms);
    if (!id_is_zero(giver->hold)) {
        replica_set_hold(r, root, giver->hold);
    }
    if (r->cfg.voter_silence_ms == 0 || !hash_equal(giver->secret_hash, root) ||
        !voter_set_is_valid(&giver->voter_set)) {
        return;
    }
    (void)keep_set(r, root, &giver->voter_set);
    if (is_in_use && voter_set_is_later(&giver->voter_set, voters_current(r->voters))) {
        voters_begin(r->voters, &giver->voter_set);
    }
}
