/* SPDX-License-Identifier: Apache-2.0 */
/* Garbage collection (rules R3 and R5 of docs/reference/replication.md). A tombstone is collected
 * once every member has known of it for long enough. The version vector is shortened by replacing
 * its old entries with one value, rest_hlc. A member that was away during that must drop its
 * data. */
#include <string.h>

#include "replica/internal.h"

/* rest_hlc advances in steps of this fraction of compact_after_ms. Different nodes then have equal
 * values nearly all the time, which the digest comparison needs. */
#define COMPACT_PARTS 8

/* Rule R3. Returns true if the member's settled vector may be used. Its incarnation must have
 * responded to a request that was sent after all vectors now in use. Any later incarnation has then
 * pulled only from nodes that knew at least as much. */
static bool has_settled(const struct replica *r, struct member *m, uint64_t now_ms) {
    shown_age(&m->shown, r->cfg.settle_ms, now_ms);
    return m->shown.settled != NULL &&
           incarnations_is_present(&m->peer.incarnations, m->shown.by) &&
           now_ms - m->peer.incarnations.present_ms <= r->cfg.settle_ms;
}

bool rest_covers(const struct store *s, uint64_t hlc) {
    /* No writer is all zero, so the vector's value for that writer is rest_hlc. */
    struct store_stamp stamp = { .hlc = hlc };
    return store_covers(s, &stamp);
}

void note_returned_incarnation(struct member *m,
                               const uint8_t incarnation[static STORE_WRITER_BYTES],
                               const struct store_known *known) {
    struct departed *d = &m->returned;
    if (d->is_set && id_is_zero(d->incarnation) && id_is_zero(d->first) && !known_is_empty(known)) {
        memcpy(d->first, incarnation, sizeof(d->first));
    }
}

/* Rule R5. Returns true if this incarnation had left, and this node's shortened vector may now
 * cover writes of it that never arrived. */
static bool was_left_behind(const struct store *s, const struct member *m,
                            const uint8_t incarnation[static STORE_WRITER_BYTES],
                            const struct store_known *known) {
    if (!m->returned.is_set) {
        return false;
    }
    if (id_is_zero(m->returned.incarnation)) {
        /* It left before it ever responded, so its data is unknown. */
        return !known_is_empty(known) && rest_covers(s, known->rest_hlc + 1);
    }
    return id_equal(m->returned.incarnation, incarnation) &&
           rest_covers(s, (m->returned.all_unix_ms + 1) << STORE_HLC_LOGICAL_BITS);
}

/* Rule R5. The same for the vectors that other members may have shortened meanwhile. */
static bool was_away_too_long(const struct replica *r, const struct member *m,
                              const uint8_t incarnation[static STORE_WRITER_BYTES],
                              uint64_t now_ms) {
    if (!m->returned.is_set || r->was_away || r->cfg.compact_after_ms == 0) {
        return false;
    }
    /* Another node may have seen the departure this much earlier, and the return this much
     * later. */
    uint64_t view_ms = r->cfg.members_age_max_ms;
    const uint8_t *left =
        id_is_zero(m->returned.incarnation) ? m->returned.first : m->returned.incarnation;
    return id_equal(left, incarnation) &&
           now_ms - m->returned.left_ms + 2 * view_ms >= r->cfg.compact_after_ms;
}

/* Rounds a time down to a step of rest_hlc. */
static uint64_t part_unix_ms(const struct replica *r, uint64_t all_unix_ms) {
    return all_unix_ms - all_unix_ms % (r->cfg.compact_after_ms / COMPACT_PARTS + 1);
}

/* Returns true if the member's vector is shortened as far as any vector can be by now. A member
 * that was cut off from all nodes could not have done that, so only this node failed to hear it. */
static bool has_kept_up(const struct replica *r, const struct store_known *known,
                        uint64_t now_unix_ms) {
    uint64_t back_ms = r->cfg.compact_after_ms;
    uint64_t last_unix_ms = now_unix_ms > back_ms ? part_unix_ms(r, now_unix_ms - back_ms) : 0;
    return known->rest_hlc > 0 && known->rest_hlc >= last_unix_ms << STORE_HLC_LOGICAL_BITS;
}

bool must_drop(const struct replica *r, const struct store *s, const struct member *m,
               const struct back *back, const struct replica_now *now) {
    return (was_left_behind(s, m, back->incarnation, back->known) ||
            was_away_too_long(r, m, back->incarnation, now->mono_ms)) &&
           !has_kept_up(r, back->known, now->unix_ms);
}

/* Once every member's vector covers all writers up to some time, a node whose vector does not must
 * have been away. Raising the horizon passes that on to all nodes, including future ones (R2). */
static void raise_floor(const struct replica *r, struct store *s, uint64_t now_unix_ms) {
    uint64_t rest_hlc = r->settled_count == 0 ? 0 : UINT64_MAX;
    for (size_t i = 0; i < r->settled_count; i++) {
        rest_hlc = r->settled[i].rest_hlc < rest_hlc ? r->settled[i].rest_hlc : rest_hlc;
    }
    if (rest_hlc > 0 && rest_covers(s, rest_hlc)) {
        struct store_known floor = { .rest_hlc = rest_hlc };
        struct rc rc = store_join_floor(s, &floor, now_unix_ms);
        (void)rc; /* A time in the past without entries cannot be refused. */
    }
}

/* Returns true if the writes that the bound waits for have arrived: every member was fully pulled
 * after the last moment at which it could have received them from their writer. */
static bool has_arrived(const struct replica *r, const struct bound *b, uint64_t now_ms) {
    bool is_over = now_ms - b->at_ms >= r->cfg.compact_after_ms;
    for (size_t i = 0; i < r->count && is_over; i++) {
        is_over = r->members[i].is_away || r->members[i].clean.ms >= b->at_ms + r->cfg.settle_ms;
    }
    return is_over;
}

/* A member that has left since may have passed the awaited writes to a member that was already
 * pulled. Unless the departed member was pulled meanwhile, the bound starts again, as in
 * end_incarnation. Members that only fell silent do not restart it: one restart a day that nobody
 * stops on chain would keep the bound for ever. */
static void renew(const struct replica *r, struct bound *b, const struct replica_now *now) {
    uint64_t arrived_unix_ms = now->unix_ms - (now->mono_ms - b->at_ms) + r->cfg.settle_ms;
    for (size_t i = 0; i < r->membership.departed_count && i < REPLICA_MEMBER_COUNT_MAX; i++) {
        const struct departed *d = &r->membership.departed[i];
        bool was_pulled = d->all_unix_ms + r->cfg.clock_skew_ms >= arrived_unix_ms;
        if (d->is_set && d->left_ms == d->unlisted_ms && d->left_ms > b->at_ms && !was_pulled) {
            b->at_ms = d->left_ms;
        }
    }
}

/* Limits all_unix_ms by the bounds. Bounds that are recorded while the old one applies are merged
 * and wait for their turn. Shortening thus advances even if incarnations end faster than a bound
 * expires. */
static uint64_t bounded(struct replica *r, uint64_t all_unix_ms, const struct replica_now *now) {
    renew(r, &r->old_bound, now);
    if (!r->old_bound.is_set || has_arrived(r, &r->old_bound, now->mono_ms)) {
        r->old_bound = r->new_bound;
        r->new_bound = (struct bound){ 0 };
    }
    const struct bound *const both[] = { &r->old_bound, &r->new_bound };
    for (size_t i = 0; i < 2; i++) {
        bool is_less = both[i]->is_set && both[i]->all_unix_ms < all_unix_ms;
        all_unix_ms = is_less ? both[i]->all_unix_ms : all_unix_ms;
    }
    return all_unix_ms;
}

uint64_t members_pulled_unix_ms(const struct replica *r, const struct replica_now *now) {
    uint64_t patience_ms = r->cfg.silent_keep_ms + r->cfg.compact_after_ms;
    uint64_t unix_ms = now->unix_ms;
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        bool is_given_up = m->is_away && now->mono_ms - peer_heard_ms(&m->peer) >= patience_ms;
        if (!is_given_up && m->clean.unix_ms != 0 && m->clean.unix_ms < unix_ms) {
            unix_ms = m->clean.unix_ms;
        }
    }
    return unix_ms;
}

/* A member may be away only from this node's point of view. Its writes then arrive through the
 * others, and are complete only as far as the others had pulled them. */
static uint64_t relayed(const struct replica *r, uint64_t all_unix_ms) {
    uint64_t skew_ms = r->cfg.clock_skew_ms;
    uint64_t least_unix_ms = all_unix_ms;
    bool is_any_away = false;
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        uint64_t unix_ms = m->clean.pulled_unix_ms;
        is_any_away = is_any_away || m->is_away;
        if (!m->is_away && unix_ms > skew_ms && unix_ms - skew_ms < least_unix_ms) {
            least_unix_ms = unix_ms - skew_ms;
        }
    }
    return is_any_away ? least_unix_ms : all_unix_ms;
}

static void compact(struct replica *r, struct store *s, const struct replica_now *now) {
    uint64_t back_ms = r->cfg.compact_after_ms;
    /* A member that left before this node started may also return; see note_bound. */
    if (back_ms == 0 || now->mono_ms - r->start.ms < back_ms) {
        return;
    }
    uint64_t all_unix_ms = bounded(r, now->unix_ms > back_ms ? now->unix_ms - back_ms : 0, now);
    for (size_t i = 0; i < r->count; i++) {
        uint64_t member_unix_ms = member_all_unix_ms(r, &r->members[i]);
        bool is_less = !r->members[i].is_away && member_unix_ms < all_unix_ms;
        all_unix_ms = is_less ? member_unix_ms : all_unix_ms;
    }
    all_unix_ms = part_unix_ms(r, relayed(r, all_unix_ms));
    if (all_unix_ms > r->compacted_unix_ms && all_unix_ms <= STORE_UNIX_MS_MAX) {
        r->compacted_unix_ms = all_unix_ms;
        /* Fails only if compact_after_ms is shorter than the retention. Then the vector is never
         * shortened. */
        struct rc rc = store_compact_known(s, all_unix_ms << STORE_HLC_LOGICAL_BITS, now->unix_ms);
        (void)rc;
    }
}

static bool knows_members(const struct replica *r, uint64_t now_ms) {
    uint64_t age_max_ms = r->cfg.members_age_max_ms;
    return r->membership.has_list &&
           (age_max_ms == 0 || now_ms - r->membership.list_ms <= age_max_ms);
}

void replica_collect(struct replica *r, struct store *s, size_t step_max,
                     const struct replica_now *now, struct store_collected *out) {
    bool can_forget = r->in_service && knows_members(r, now->mono_ms);
    bool is_allowed = can_forget;
    members_age(r, now->mono_ms);
    members_note_synced(r, now);
    r->settled_count = 0;
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = &r->members[i];
        bool has = has_settled(r, m, now->mono_ms);
        if (m->is_away) {
            continue;
        }
        is_allowed = is_allowed && has;
        r->settled[r->settled_count++] =
            has ? vector_known(m->shown.settled) : (struct store_known){ 0 };
    }
    /* A single empty vector keeps every dead record. Expired values are still freed. */
    static const struct store_known nothing;
    struct store_collect c = { .now_unix_ms = now->unix_ms,
                               .members = is_allowed ? r->settled : &nothing,
                               .member_count = is_allowed ? r->settled_count : 1,
                               .step_max = step_max };
    store_collect(s, &c, out);
    if (is_allowed) {
        raise_floor(r, s, now->unix_ms);
    }
    /* A restore merges records under their original stamps, which a shortened vector would cover. */
    uint8_t hold[REPLICA_HOLD_BYTES];
    if (can_forget && !replica_is_held(r, hold)) {
        compact(r, s, now);
    }
}
