/* SPDX-License-Identifier: Apache-2.0 */
/* How the next council is decided (docs/reference/replication-proof.md, section 10): as Paxos does, one instance for
 * each number, by what each seat says of itself in every message. */
#include <string.h>

#include "replica/council.h"
#include "replica/internal.h"

/* Between a change that is due and its proposal, for each seat before ours that lives; and twice
 * that before somebody else's proposal is taken up. */
#define PATIENCE_MS 500u
/* The number of a council that was founded because the one before it can decide nothing any more:
 * past all that may have followed that one unheard. */
#define FOUNDED_AFTER(number) (((number) | 0xffffU) + 1)
/* The number of one that begins when nobody can tell what the last one was: past all that began before. */
#define FOUNDED_AFTER_ALL(unix_ms) ((unix_ms) << 16)

/* The others are to hear of it at once. */
static void tell(struct replica *r) {
    r->vote.news_turn = ++r->turn;
}

static void enter(struct replica *r) {
    r->council.promised = 0;
    r->council.wanted = (struct replica_seat){ 0 };
    r->council.accepted = 0;
    r->council.next = (struct replica_seat){ 0 };
    r->vote.ballot = 0;
    r->vote.ballot_count = 0;
    r->vote.lost_turn = 0;
    r->vote.is_seat_void = false;
    r->vote.pulled = 0;
    r->vote.epoch++;
    if (r->council.number > COUNCIL_AT_BIRTH && id_is_zero(r->council.changed.boot)) {
        r->vote.loss_epoch = r->vote.epoch;
    }
    memset(r->vote.handed_turn, 0, sizeof(r->vote.handed_turn));
    r->vote.council_ms = r->now_ms;
    r->vote.listed_ms = 0;
    r->vote.news_ms = r->now_ms;
    tell(r);
}

static struct replica_council first_council(const struct wallet *wallet,
                                            const uint8_t boot[static STORE_WRITER_BYTES],
                                            uint64_t number) {
    struct replica_council council = { .number = number, .count = 1 };
    council.seats[0] = seat_of(wallet, boot);
    return council;
}

static void found(struct replica *r, uint64_t number) {
    r->council = first_council(&r->self, r->own, number);
    enter(r);
}

static bool has_own_seat(const struct replica *r) {
    return seat_own_place(r) < r->council.count;
}

/* ---- Votes ---- */

bool council_has_vote(const struct replica *r) {
    bool has = false;
    for (uint32_t i = 0; i < r->council.count && r->has_own && !has; i++) {
        has = id_equal(r->council.seats[i].boot, r->own);
    }
    return has;
}

static bool would_change(const struct replica *r, const struct replica_seat *seat);

/* Whether this seat helps who prepares a change: it would make the same one, or something was accepted that
 * must go on. Otherwise members that do not reach each other would take each other's seats again and again,
 * though most others hear them. */
static bool may_promise(const struct replica *r, const struct spoke *s) {
    return r->council.accepted != 0 || s->accepted != 0 || would_change(r, &s->wanted);
}

/* A proposal is taken over, if no later one was promised; one who has no seat only notes it. */
static void learn_votes(struct replica *r) {
    struct replica_council *c = &r->council;
    bool votes = council_has_vote(r);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = council_said_by(r, &c->seats[i]);
        if (s == NULL) {
            continue;
        }
        if (votes && s->promised > c->promised && may_promise(r, s)) {
            c->promised = s->promised;
            c->wanted = s->wanted;
            r->vote.news_ms = r->now_ms;
        }
        if (s->accepted > c->accepted && (!votes || s->accepted >= c->promised)) {
            c->accepted = s->accepted;
            c->next = s->next;
            c->promised = c->promised > s->accepted ? c->promised : s->accepted;
            r->vote.news_ms = r->now_ms;
        }
    }
}

/* Whether so many do that every change before is known to one, and the next can be decided. */
static bool is_read_and_written(const struct replica *r, struct council_question *q) {
    q->is_read = false;
    bool is_written = council_part_holds(r, NULL, q);
    q->is_read = true;
    return is_written && council_part_holds(r, NULL, q);
}

struct ballot {
    uint64_t council;
    uint64_t number;
};

static bool has_promised(const struct member *m, const uint8_t boot[static STORE_WRITER_BYTES],
                         const void *arg) {
    const struct ballot *b = arg;
    const struct spoke *s = &m->spoke;
    return id_equal(s->by, boot) && s->number == b->council && s->promised == b->number;
}

static bool has_accepted(const struct member *m, const uint8_t boot[static STORE_WRITER_BYTES],
                         const void *arg) {
    const struct ballot *b = arg;
    const struct spoke *s = &m->spoke;
    return id_equal(s->by, boot) && s->number == b->council && s->accepted == b->number;
}

/* Whether every majority that may have accepted an earlier ballot has told of it, and a majority would make
 * this change: less could make one that the next council takes back. */
static bool is_promised(const struct replica *r) {
    const struct ballot b = { r->council.number, r->vote.ballot };
    struct council_question q = { .holds = has_promised,
                                  .arg = &b,
                                  .own = r->council.promised == r->vote.ballot };
    return r->vote.ballot != 0 && q.own && is_read_and_written(r, &q);
}

/* Whoever gets a seat is listed, though this node's list may be from before it came back. */
static void note_seat(struct replica *r, const struct replica_seat *seat) {
    if (seat_place(&r->council, seat) == r->council.count) {
        departed_note_unlisted(r, &seat->wallet, 0);
    }
}

static void take_decision(struct replica *r) {
    struct replica_council *c = &r->council;
    const struct ballot b = { c->number, c->accepted };
    const struct council_question q = { .holds = has_accepted, .arg = &b, .own = true };
    if (c->accepted != 0 && seat_can_toggle(c, &c->next) && council_part_holds(r, NULL, &q)) {
        const struct replica_seat next = c->next;
        note_seat(r, &next);
        seat_toggle(c, &next);
        c->changed = next;
        c->number++;
        enter(r);
    }
}

/* ---- What the members say ---- */

static int compare_seats(const struct replica_council *a, const struct replica_council *b) {
    int order = 0;
    for (uint32_t i = 0; i < a->count && i < b->count && order == 0; i++) {
        order = seat_compare(&a->seats[i], &b->seats[i]);
    }
    return order;
}

/* Of two that were founded at once one is the later for all. */
static bool is_later(const struct replica_council *c, const struct replica_council *than) {
    return c->count > 0 &&
           (c->number > than->number || (c->number == than->number && compare_seats(c, than) < 0));
}

/* Of one council what a boot says only grows: what says less is late. */
static void note_spoken(struct spoke *s, const struct replica_state *state) {
    const struct replica_council *c = &state->council;
    if (!id_equal(s->by, state->incarnation) || c->number > s->number) {
        *s = (struct spoke){ .number = c->number };
        memcpy(s->by, state->incarnation, sizeof(s->by));
    }
    if (state->unix_ms >= s->unix_ms) {
        s->is_mixed = c->is_mixed;
        s->unix_ms = state->unix_ms;
    }
    if (c->number == s->number) {
        s->pulled |= c->pulled;
        s->wanted = c->promised > s->promised ? c->wanted : s->wanted;
        s->promised = c->promised > s->promised ? c->promised : s->promised;
        s->next = c->accepted > s->accepted ? c->next : s->next;
        s->accepted = c->accepted > s->accepted ? c->accepted : s->accepted;
    }
}

void council_hear(struct replica *r, struct member *m, const struct replica_state *state,
                  const struct replica_now *now) {
    const struct replica_council *c = &state->council;
    r->now_ms = now->mono_ms;
    if (r->cfg.seat_silence_ms == 0 || !c->is_told || !replica_council_is_sane(c) ||
        boots_is_retired(&m->boots, state->incarnation)) {
        return;
    }
    note_spoken(&m->spoke, state);
    if (is_later(c, &r->council)) {
        for (uint32_t i = 0; i < c->count; i++) {
            note_seat(r, &c->seats[i]);
        }
        r->council = *c;
        enter(r);
    } else if (c->number == r->council.number && state->in_service) {
        r->vote.is_seat_void = false;
    }
    learn_votes(r);
}

/* ---- What is to be changed ---- */

static bool is_candidate(const struct replica *r, const struct member *m) {
    return m->said.in_service && m->reach == REACH_ANSWERS &&
           boots_is_present(&m->boots, m->spoke.by) && !member_is_silent(r, m) &&
           council_can_seat(r, m);
}

/* A member that serves, and has no seat. Like the next, it passes over *skip_count of them. */
static bool find_new(const struct replica *r, uint32_t *skip_count, struct replica_seat *out) {
    const struct replica_council *c = &r->council;
    for (size_t i = 0; i < r->count && c->count < REPLICA_SEAT_COUNT_MAX; i++) {
        const struct member *m = &r->members[i];
        *out = seat_of(&m->wallet, m->boots.present);
        if (is_candidate(r, m) && seat_place(c, out) == c->count && (*skip_count)-- == 0) {
            return true;
        }
    }
    return false;
}

static bool is_silent_seat(const struct replica *r, const struct replica_seat *seat) {
    const struct member *m = seat_owner(r, seat);
    return m != NULL && member_is_silent(r, m);
}

/* A seat of somebody else for which that is so. */
static bool find_seat(const struct replica *r, uint32_t *skip_count, struct replica_seat *out,
                      bool (*is_so)(const struct replica *r, const struct replica_seat *seat)) {
    const struct replica_council *c = &r->council;
    for (uint32_t i = 0; i < c->count && c->count > 1; i++) {
        if (!seat_is_own(r, &c->seats[i]) && is_so(r, &c->seats[i]) && (*skip_count)-- == 0) {
            *out = c->seats[i];
            return true;
        }
    }
    return false;
}

/* Silence is the last reason: a member that began again may need the seat that is free sooner. */
static bool find_change(const struct replica *r, uint32_t skip_count, struct replica_seat *out) {
    return council_is_settled(r) &&
           (find_seat(r, &skip_count, out, seat_is_free) || find_new(r, &skip_count, out) ||
            find_seat(r, &skip_count, out, is_silent_seat));
}

/* What to propose next: not again what no majority wants, as long as there is something else. */
static bool choose_change(struct replica *r, struct replica_seat *out) {
    if (find_change(r, r->vote.ballot_count, out)) {
        return true;
    }
    r->vote.ballot_count = 0;
    return find_change(r, 0, out);
}

/* Whether that one would lose its seat, or get one, if it were for this node. */
static bool would_change(const struct replica *r, const struct replica_seat *seat) {
    const struct member *m = seat_owner(r, seat);
    if (!council_is_settled(r) || !seat_can_toggle(&r->council, seat)) {
        return false;
    }
    if (seat_place(&r->council, seat) == r->council.count) {
        return m != NULL && is_candidate(r, m) && id_equal(m->boots.present, seat->boot);
    }
    return !seat_is_own(r, seat) && (seat_is_free(r, seat) || is_silent_seat(r, seat));
}

/* Whether so many seats answer that a change can be decided. */
static bool can_decide(const struct replica *r) {
    struct council_question q = { .holds = council_is_present, .arg = r, .own = true };
    return is_read_and_written(r, &q);
}

/* Seats before ours whose owners live: they propose first. */
static uint32_t rank(const struct replica *r) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < seat_own_place(r); i++) {
        const struct member *m = seat_owner(r, &r->council.seats[i]);
        count += m != NULL && council_is_present(m, r->council.seats[i].boot, r) ? 1 : 0;
    }
    return count;
}

/* Our ballot is promised: what was accepted in the highest one before it goes on, or else our
 * change. */
static void propose(struct replica *r) {
    struct replica_council *c = &r->council;
    c->next = c->accepted != 0 ? c->next : c->wanted;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = council_said_by(r, &c->seats[i]);
        if (s != NULL && s->accepted > c->accepted) {
            c->accepted = s->accepted;
            c->next = s->next;
        }
    }
    c->accepted = r->vote.ballot;
    r->vote.news_ms = r->now_ms;
    tell(r);
}

/* Above all that are known, also those that this seat has not promised. */
static uint64_t next_ballot(const struct replica *r) {
    const struct replica_council *c = &r->council;
    uint64_t highest = c->promised;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = council_said_by(r, &c->seats[i]);
        highest = s != NULL && s->promised > highest ? s->promised : highest;
    }
    return (highest / REPLICA_SEAT_COUNT_MAX + 1) * REPLICA_SEAT_COUNT_MAX + seat_own_place(r);
}

static void vote(struct replica *r) {
    struct replica_council *c = &r->council;
    struct replica_seat change = { 0 };
    bool is_due = choose_change(r, &change);
    if ((!is_due && c->accepted == 0) || !can_decide(r)) {
        r->vote.news_ms = r->now_ms;
        return;
    }
    r->vote.is_under_way = true;
    if (c->accepted != r->vote.ballot && is_promised(r)) {
        propose(r);
        return;
    }
    uint64_t wait_ms = PATIENCE_MS * (uint64_t)(rank(r) + (c->promised == 0 ? 0 : 2));
    if (r->now_ms - r->vote.news_ms >= wait_ms) {
        r->vote.ballot = next_ballot(r);
        r->vote.ballot_count++;
        c->promised = r->vote.ballot;
        c->wanted = change;
        r->vote.news_ms = r->now_ms;
        tell(r);
    }
}

/* ---- Founding ---- */

/* Whether every member that the registry lists serves and knows no later council, and this node is
 * the first of them. One of the first release knows none at all, and founds none. */
static bool is_first_of_all(const struct replica *r, bool may_be_mixed) {
    bool is_first =
        r->listed_count <= r->count && r->now_ms - r->members_ms <= r->cfg.seat_silence_ms;
    for (size_t i = 0; i < r->count && is_first; i++) {
        const struct member *m = &r->members[i];
        bool speaks = boots_is_present(&m->boots, m->spoke.by);
        bool is_after = span_compare(wallet_span(&r->self), wallet_span(&m->wallet)) < 0;
        is_first = m->said.in_service && member_heard_ms(m) != 0 && !member_is_silent(r, m) &&
                   (speaks ? is_after && m->spoke.number == r->council.number : may_be_mixed);
    }
    return is_first;
}

/* Whether all is here that the seats have which are left, and the members that have served since: this
 * node may have missed later councils. With no seat left, what all members have. */
static bool has_what_is_left(const struct replica *r, bool is_anybody_left) {
    const struct replica_council *c = &r->council;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct member *m = seat_owner(r, &c->seats[i]);
        bool counts = !seat_is_own(r, &c->seats[i]) && !seat_is_over(r, &c->seats[i]);
        if (counts && (m == NULL || m->clean.turn <= r->vote.lost_turn)) {
            return false;
        }
    }
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        bool has_served = m->said.in_service && member_heard_ms(m) >= r->vote.council_ms;
        if ((has_served || !is_anybody_left) && m->clean.turn <= r->vote.lost_turn) {
            return false;
        }
    }
    return true;
}

static bool is_lost(const struct replica *r) {
    return council_is_lost(r, NULL) ||
           (!council_is_settled(r) && council_is_lost(r, &r->council.changed));
}

/* So many are over that some write may have been on them alone: the first that is left begins anew,
 * with all that the others have that are left. Gives whether that is so. */
static bool recover(struct replica *r) {
    const struct replica_council *c = &r->council;
    if (!is_lost(r)) {
        return false;
    }
    uint32_t first = 0;
    while (first < c->count && seat_is_over(r, &c->seats[first])) {
        first++;
    }
    bool is_anybody_left = first < c->count;
    if (r->vote.lost_turn == 0) {
        tell(r);
        r->vote.lost_turn = r->vote.news_turn;
    } else if ((is_anybody_left ? seat_is_own(r, &c->seats[first]) : is_first_of_all(r, true)) &&
               has_what_is_left(r, is_anybody_left)) {
        r->stats.durability_reset_count++;
        found(r, FOUNDED_AFTER(c->number));
    }
    return true;
}

/* Whether the founder has all that counted by the registry's list: it has pulled as many to the end as
 * meet every majority of that, and they knew of the council. Nobody else counts before. */
static bool has_taken_over(const struct replica *r) {
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        count += m->clean.council >= r->council.number && m->boots.heard_count == 0 &&
                         id_equal(m->clean.by, m->boots.present)
                     ? 1
                     : 0;
    }
    return r->council.number != COUNCIL_AMONG_LISTED || count >= start_needed_count(r);
}

/* ---- Each moment ---- */

static void found_first(struct replica *r, const struct replica_now *now) {
    if (r->vote.begins_anew) {
        found(r, FOUNDED_AFTER_ALL(now->unix_ms));
    } else if (r->is_founder || is_first_of_all(r, false)) {
        found(r, r->is_founder ? COUNCIL_AT_BIRTH : COUNCIL_AMONG_LISTED);
    }
}

/* A node that was out of the registry waits to hear that the council is the same. Those of the first
 * release never say so, and count by the registry's list: among them alone so does this node. */
static void forget_unknown(struct replica *r) {
    if (r->vote.is_seat_void && council_is_unknown_to_all(r)) {
        r->council = (struct replica_council){ 0 };
        r->vote.settled = 0;
        enter(r);
    }
}

static void note_pulled(struct replica *r) {
    uint64_t pulled = r->vote.pulled | council_own_pulled(r);
    if (pulled != r->vote.pulled) {
        r->vote.pulled = pulled;
        tell(r);
    }
}

void council_step(struct replica *r, const struct replica_now *now) {
    r->now_ms = now->mono_ms;
    r->vote.is_under_way = false;
    if (r->cfg.seat_silence_ms == 0 || !r->has_own || !r->has_members || !r->has_secret) {
        return;
    }
    r->vote.is_seat_void = r->vote.is_seat_void && r->count > 0;
    council_note_old(r);
    forget_unknown(r);
    if (r->council.number != 0) {
        learn_votes(r);
        take_decision(r);
        /* Once it is, it stays so, also when those who said so are not listed any more. */
        r->vote.settled = council_is_settled(r) ? r->council.number : r->vote.settled;
    }
    if (!r->in_service || (r->was_listed && r->self_id == 0)) {
        return;
    }
    if (r->council.number == 0) {
        found_first(r, now);
    } else if (!recover(r) && has_own_seat(r) && has_taken_over(r)) {
        vote(r);
    }
    r->vote.begins_anew = false;
    note_pulled(r);
}

bool council_waits_for_seat(const struct replica *r, uint64_t now_ms) {
    return r->council.number != 0 && !has_own_seat(r) &&
           r->council.count < REPLICA_SEAT_COUNT_MAX && now_ms < r->seat_due_ms;
}

/* HEIR_COUNT: there is none. */
static size_t find_heir(const struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES]) {
    size_t idx = 0;
    while (idx < HEIR_COUNT && !hash_equal(r->vote.heirs[idx].hash, hash)) {
        idx++;
    }
    return idx;
}

void replica_note_giver(struct replica *r, const struct replica_state *giver,
                        const struct replica_now *now) {
    start_hear_wait(r, giver->start_wait_ms, now->mono_ms);
    static const uint8_t none[REPLICA_HASH_BYTES];
    if (r->cfg.seat_silence_ms == 0 || hash_equal(giver->secret_hash, none) ||
        !replica_council_is_sane(&giver->council)) {
        return;
    }
    size_t idx = find_heir(r, giver->secret_hash);
    if (idx == HEIR_COUNT || is_later(&giver->council, &r->vote.heirs[idx].council)) {
        idx = idx == HEIR_COUNT ? r->vote.heir_count++ % HEIR_COUNT : idx;
        r->vote.heirs[idx].council = giver->council;
        memcpy(r->vote.heirs[idx].hash, giver->secret_hash, REPLICA_HASH_BYTES);
    }
}

void replica_giver_state(const struct replica *r, const struct store *s,
                         const uint8_t hash[static REPLICA_HASH_BYTES],
                         const struct replica_now *now, struct replica_state *out) {
    replica_own_state(r, s, now, out);
    hold_tell(r, hash, out);
    size_t idx = find_heir(r, hash);
    bool is_own = r->has_secret && hash_equal(r->secret_hash, hash);
    if (r->cfg.seat_silence_ms == 0 || (is_own && r->council.number != 0)) {
        return;
    }
    if (is_own && r->is_founder) { /* It has yet to found the one that it will. */
        out->council = first_council(&r->self, store_writer(s), COUNCIL_AT_BIRTH);
        out->council.is_told = true;
    } else if (!is_own && idx < HEIR_COUNT) {
        out->council = r->vote.heirs[idx].council;
        memcpy(out->secret_hash, hash, REPLICA_HASH_BYTES);
    }
}

void council_begin(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES], bool is_new) {
    size_t idx = is_new ? HEIR_COUNT : find_heir(r, hash);
    r->council = idx < HEIR_COUNT ? r->vote.heirs[idx].council : (struct replica_council){ 0 };
    r->vote.settled = 0;
    r->vote.old_turn = 0;
    r->vote.begins_anew = false;
    enter(r);
}

void council_copy(const struct replica *r, struct replica_council *out) {
    *out = r->council;
    out->is_told = r->cfg.seat_silence_ms != 0;
    out->pulled = r->vote.pulled;
    out->is_mixed = council_has_heard_old(r);
}
