/* SPDX-License-Identifier: Apache-2.0 */
/* A node that has the master secret but not the cluster's data awaits a restore: it serves keys and refuses
 * data calls (docs/recovery.md). This state is the hold. It starts when custodians recover the secret, in a
 * takeover, or when a node enters service without a complete copy from any member. The hold travels with the
 * secret, so a node that had the secret before never hears of it and keeps serving its data. */
#include "replica/internal.h"

_Static_assert(REPLICA_HOLD_BYTES == STORE_WRITER_BYTES, "ids of one size");

static bool is_about(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]) {
    return !id_is_zero(r->hold.id) && hash_equal(r->hold.secret_hash, hash);
}

void replica_set_hold(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                      const uint8_t id[static REPLICA_HOLD_BYTES]) {
    memcpy(r->hold.secret_hash, hash, sizeof(r->hold.secret_hash));
    memcpy(r->hold.id, id, sizeof(r->hold.id));
}

bool replica_is_held(const struct replica *r, uint8_t id[static REPLICA_HOLD_BYTES]) {
    bool is_held = r->has_secret && is_about(r, r->secret_hash);
    memset(id, 0, REPLICA_HOLD_BYTES);
    if (is_held) {
        memcpy(id, r->hold.id, REPLICA_HOLD_BYTES);
    }
    return is_held;
}

void replica_end_hold(struct replica *r) {
    uint8_t id[REPLICA_HOLD_BYTES];
    r->vote.begins_anew = replica_is_held(r, id) && !replica_hold_is_takeover(id);
    r->hold = (struct hold){ 0 };
    r->source = r->source == SOURCE_NONE ? SOURCE_OWN : r->source;
}

void hold_tell(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
               struct replica_state *out) {
    out->tells_hold = true;
    memset(out->hold, 0, sizeof(out->hold));
    if (is_about(r, hash)) {
        memcpy(out->hold, r->hold.id, sizeof(out->hold));
    }
}

void hold_note_pass(struct replica *r, const struct replica_state *state) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (id_is_zero(state->hold)) {
        enum source source = state->tells_hold ? SOURCE_SERVING : SOURCE_MEMBER;
        r->source = source > r->source ? source : r->source;
        return;
    }
    /* Nodes that started a hold each agree on the lowest id, which the owner then signs. */
    const struct span theirs = { state->hold, REPLICA_HOLD_BYTES };
    bool is_lower = replica_is_held(r, id) && replica_hold_is_snapshot(id) &&
                    replica_hold_is_snapshot(state->hold) &&
                    span_compare(theirs, (struct span){ id, sizeof(id) }) < 0;
    if (is_lower) {
        replica_set_hold(r, r->secret_hash, state->hold);
    }
}

bool hold_is_due(const struct replica *r) {
    return r->source == SOURCE_NONE && r->cfg.seat_silence_ms != 0 && !is_about(r, r->secret_hash);
}

void hold_if_incomplete(struct replica *r) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (hold_is_due(r)) {
        memcpy(id, r->own, sizeof(id));
        memcpy(id, REPLICA_HOLD_SNAPSHOT, sizeof(REPLICA_HOLD_SNAPSHOT) - 1);
        replica_set_hold(r, r->secret_hash, id);
    }
}

/* After a recovery, a member that knows no holds has the secret from a held node, and no data. */
void hold_update(struct replica *r) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (r->in_service && replica_is_held(r, id) &&
        r->source >= (replica_hold_is_snapshot(id) ? SOURCE_MEMBER : SOURCE_SERVING)) {
        r->hold = (struct hold){ 0 };
    }
}
