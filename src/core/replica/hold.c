/* SPDX-License-Identifier: Apache-2.0 */
/* A node that has the master secret but not the cluster's data awaits a restore: it serves keys and refuses
 * data calls (docs/operators/recovery.md). This state is the hold. It starts when custodians recover the secret, in a
 * takeover, or when a node enters service without a complete copy from any member. The hold travels with the
 * secret, so a node that had the secret before never hears of it and keeps serving its data. */
#include "replica/internal.h"

_Static_assert(REPLICA_HOLD_BYTES == STORE_WRITER_BYTES, "ids of one size");

/* Returns the index of the hold for that secret, or hold_count if it has none. */
static size_t find_hold(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]) {
    size_t idx = 0;
    while (idx < r->hold_count && !hash_equal(r->holds[idx].secret_hash, hash)) {
        idx++;
    }
    return idx;
}

static void remove_hold(struct replica *r, size_t idx) {
    if (idx < r->hold_count) {
        r->hold_count--;
        memmove(&r->holds[idx], &r->holds[idx + 1], (r->hold_count - idx) * sizeof(r->holds[0]));
    }
}

/* Fills id with the id of the hold for that secret, or with zeros. Returns true if there is one. */
static bool read_hold(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                      uint8_t id[static REPLICA_HOLD_BYTES]) {
    size_t idx = find_hold(r, hash);
    memset(id, 0, REPLICA_HOLD_BYTES);
    if (idx < r->hold_count) {
        memcpy(id, r->holds[idx].id, REPLICA_HOLD_BYTES);
    }
    return !id_is_zero(id);
}

void replica_set_hold(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                      const uint8_t id[static REPLICA_HOLD_BYTES]) {
    remove_hold(r, find_hold(r, hash));
    if (r->hold_count == HOLD_COUNT_MAX) {
        /* Evict the oldest hold, but never that of the secret in use. */
        remove_hold(r, find_hold(r, r->secret_hash) == 0 ? 1 : 0);
    }
    struct hold *hold = &r->holds[r->hold_count++];
    memcpy(hold->secret_hash, hash, sizeof(hold->secret_hash));
    memcpy(hold->id, id, sizeof(hold->id));
}

void replica_refuse_takeover(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (read_hold(r, hash, id) && replica_hold_is_takeover(id)) {
        memcpy(id, REPLICA_HOLD_SNAPSHOT, sizeof(REPLICA_HOLD_SNAPSHOT) - 1);
        replica_set_hold(r, hash, id);
    }
}

bool replica_is_held(const struct replica *r, uint8_t id[static REPLICA_HOLD_BYTES]) {
    memset(id, 0, REPLICA_HOLD_BYTES);
    return r->has_secret && read_hold(r, r->secret_hash, id);
}

static enum adoption_wait wait_of(const uint8_t id[static REPLICA_HOLD_BYTES]) {
    if (replica_hold_is_takeover(id)) {
        return ADOPTION_WAIT_TAKEOVER;
    }
    return replica_hold_is_snapshot(id) ? ADOPTION_WAIT_COPY : ADOPTION_WAIT_RESTORE;
}

bool replica_end_hold(struct replica *r, const struct adoption_data *claim) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (!replica_is_held(r, id) || !adoption_ends_wait(wait_of(id), claim)) {
        return false;
    }
    /* A member's copy comes with that member's voter set. */
    if (claim->source != ADOPTION_FROM_ADMITTED_MEMBER) {
        voters_note_recovery(r->voters, !replica_hold_is_takeover(id));
    }
    remove_hold(r, find_hold(r, r->secret_hash));
    r->source = r->source == SOURCE_NONE ? SOURCE_OWN : r->source;
    return true;
}

void hold_tell(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
               struct replica_state *out) {
    out->tells_hold = true;
    (void)read_hold(r, hash, out->hold);
}

void hold_note_pass(struct replica *r, const struct replica_state *state) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (id_is_zero(state->hold)) {
        enum source source = state->tells_hold ? SOURCE_SERVING : SOURCE_MEMBER;
        r->source = source > r->source ? source : r->source;
        return;
    }
    /* Nodes that each started a hold converge on the lowest id, which the owner then signs. */
    const struct span theirs = { state->hold, REPLICA_HOLD_BYTES };
    bool is_lower = replica_is_held(r, id) && replica_hold_is_snapshot(id) &&
                    replica_hold_is_snapshot(state->hold) &&
                    span_compare(theirs, (struct span){ id, sizeof(id) }) < 0;
    if (is_lower) {
        replica_set_hold(r, r->secret_hash, state->hold);
    }
}

bool hold_is_due(const struct replica *r) {
    uint8_t id[REPLICA_HOLD_BYTES];
    return r->source == SOURCE_NONE && r->cfg.voter_silence_ms != 0 && !replica_is_held(r, id);
}

void hold_if_incomplete(struct replica *r) {
    uint8_t id[REPLICA_HOLD_BYTES];
    if (hold_is_due(r)) {
        memcpy(id, r->membership.own, sizeof(id));
        memcpy(id, REPLICA_HOLD_SNAPSHOT, sizeof(REPLICA_HOLD_SNAPSHOT) - 1);
        replica_set_hold(r, r->secret_hash, id);
    }
}

/* The node pulls only from members that it admits. */
void hold_update(struct replica *r) {
    const struct adoption_data claim = {
        .source = ADOPTION_FROM_ADMITTED_MEMBER,
        .member = { .is_copied = r->source >= SOURCE_MEMBER,
                    .is_serving = r->source == SOURCE_SERVING },
    };
    if (r->in_service) {
        (void)replica_end_hold(r, &claim);
    }
}
