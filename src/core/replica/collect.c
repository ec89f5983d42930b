/* SPDX-License-Identifier: Apache-2.0 */
/* What may be forgotten: rules R3 and R5 of docs/reference/replication.md. */
#include <string.h>

#include "replica/internal.h"

/* Vectors are shortened to multiples of this part of compact_after_ms, so that those of different
 * nodes are equal but for a moment: only then digests can be compared. */
#define COMPACT_PARTS 8

/* Whether the member's settled vector may be used: its boot answered a request that was sent after
 * any vector used now was shown, so a later boot has pulled only from those who knew as much. */
static bool has_settled(const struct replica *r, struct member *m, uint64_t now_ms) {
    shown_age(&m->shown, r->cfg.settle_ms, now_ms);
    return m->shown.settled != NULL &&
           incarnations_is_present(&m->peer.incarnations, m->shown.by) &&
           now_ms - m->peer.incarnations.present_ms <= r->cfg.settle_ms;
}

bool rest_covers(const struct store *s, uint64_t hlc) {
    /* No writer is all zero: what the vector says of it is what it says of the rest. */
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

/* R5: whether this boot of the member, which knows that, had left, and what it wrote may since have
 * come to count as known without being here. */
static bool was_left_behind(const struct store *s, const struct member *m,
                            const uint8_t incarnation[static STORE_WRITER_BYTES],
                            const struct store_known *known) {
    if (!m->returned.is_set) {
        return false;
    }
    if (id_is_zero(m->returned.incarnation)) {
        /* It left before it had answered once, so nothing is known of what it has. */
        return !known_is_empty(known) && rest_covers(s, known->rest_hlc + 1);
    }
    return id_equal(m->returned.incarnation, incarnation) &&
           rest_covers(s, (m->returned.all_unix_ms + 1) << STORE_HLC_LOGICAL_BITS);
}

/* R5: the same for what any other member may have come to count as known meanwhile. */
static bool was_away_too_long(const struct replica *r, const struct member *m,
                              const uint8_t incarnation[static STORE_WRITER_BYTES],
                              uint64_t now_ms) {
    if (!m->returned.is_set || r->was_away || r->cfg.compact_after_ms == 0) {
        return false;
    }
    /* Another may have seen it leave so much earlier, and see it come back so much later. */
    uint64_t view_ms = r->cfg.members_age_max_ms;
    const uint8_t *left =
        id_is_zero(m->returned.incarnation) ? m->returned.first : m->returned.incarnation;
    return id_equal(left, incarnation) &&
           now_ms - m->returned.left_ms + 2 * view_ms >= r->cfg.compact_after_ms;
}

/* Up to where vectors are shortened when all up to that time is known. */
static uint64_t part_unix_ms(const struct replica *r, uint64_t all_unix_ms) {
    return all_unix_ms - all_unix_ms % (r->cfg.compact_after_ms / COMPACT_PARTS + 1);
}

/* Whether nobody can have shortened its vector further by now. Who was cut off from all could not: so
 * it was only this node that did not hear the member. */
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

/* Once every member has shown that it knows everything up to some time, whoever does not has been
 * away: the floor says so to all, also to those that start later (R2). */
static void raise_floor(const struct replica *r, struct store *s, uint64_t now_unix_ms) {
    uint64_t rest_hlc = r->settled_count == 0 ? 0 : UINT64_MAX;
    for (size_t i = 0; i < r->settled_count; i++) {
        rest_hlc = r->settled[i].rest_hlc < rest_hlc ? r->settled[i].rest_hlc : rest_hlc;
    }
    if (rest_hlc > 0 && rest_covers(s, rest_hlc)) {
        struct store_known floor = { .rest_hlc = rest_hlc };
        struct rc rc = store_join_floor(s, &floor, now_unix_ms);
        (void)rc; /* Of the past, and without entries: nothing to refuse. */
    }
}

/* Whether whatever was on its way then has come: every member was pulled to the end since nobody
 * can have taken it from its writer any more. */
static bool has_arrived(const struct replica *r, const struct bound *b, uint64_t now_ms) {
    bool is_over = now_ms - b->at_ms >= r->cfg.compact_after_ms;
    for (size_t i = 0; i < r->count && is_over; i++) {
        is_over = r->members[i].is_away || r->members[i].clean.ms >= b->at_ms + r->cfg.settle_ms;
    }
    return is_over;
}

/* What the bound waits for may have been with a member that has left since, and have gone on to one that
 * was pulled before: if that one was not pulled meanwhile, the bound begins anew, as for a boot that ended
 * (end_boot). Not for who fell silent: one start a day that nobody stops on chain would keep it for ever. */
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

/* Up to where the bounds let the vector be shortened. Those noted while the old one still holds
 * wait together for their turn, so that boots may end more often than one bound takes to end. */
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

/* A member may be away for this node alone. Then its writes come by way of the others, and are here as far
 * as those had them. */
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
    /* Who left before this node started may come back, too: see note_bound. */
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
        /* Refused only when compact_after_ms is shorter than the retention: then never. */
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
    /* One vector that covers nothing keeps every dead record; expired values still give up their
     * bytes. */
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
