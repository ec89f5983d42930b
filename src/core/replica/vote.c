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
    r->voter_set.promised = 0;
    r->voter_set.wanted = (struct voter){ 0 };
    r->voter_set.accepted = 0;
    r->voter_set.next = (struct voter){ 0 };
    r->vote.ballot = 0;
    r->vote.ballot_count = 0;
    r->vote.lost_turn = 0;
    r->vote.is_voter_void = false;
    r->vote.pulled = 0;
    r->vote.epoch++;
    if (r->voter_set.number > VOTER_SET_AT_BIRTH && id_is_zero(r->voter_set.changed.incarnation)) {
        r->vote.loss_epoch = r->vote.epoch;
    }
    memset(r->vote.handed_turn, 0, sizeof(r->vote.handed_turn));
    r->vote.voter_set_ms = r->now_ms;
    r->vote.listed_ms = 0;
    r->vote.news_ms = r->now_ms;
    tell(r);
}

static struct voter_set first_voter_set(const struct wallet *wallet,
                                        const uint8_t incarnation[static STORE_WRITER_BYTES],
                                        uint64_t number) {
    struct voter_set voter_set = { .number = number, .count = 1 };
    voter_set.voters[0] = voter_of(wallet, incarnation);
    return voter_set;
}

static void found(struct replica *r, uint64_t number) {
    r->voter_set = first_voter_set(&r->self, r->own, number);
    enter(r);
}

static bool has_own_voter(const struct replica *r) {
    return voter_own_place(r) < r->voter_set.count;
}

/* ---- Votes ---- */

bool voter_set_has_vote(const struct replica *r) {
    bool has = false;
    for (uint32_t i = 0; i < r->voter_set.count && r->has_own && !has; i++) {
        has = id_equal(r->voter_set.voters[i].incarnation, r->own);
    }
    return has;
}

static bool would_change(const struct replica *r, const struct voter *voter);

/* Whether this seat helps who prepares a change: it would make the same one, or something was accepted that
 * must go on. Otherwise members that do not reach each other would take each other's seats again and again,
 * though most others hear them. */
static bool may_promise(const struct replica *r, const struct spoke *s) {
    return r->voter_set.accepted != 0 || s->accepted != 0 || would_change(r, &s->wanted);
}

/* A proposal is taken over, if no later one was promised; one who has no seat only notes it. */
static void learn_votes(struct replica *r) {
    struct voter_set *c = &r->voter_set;
    bool votes = voter_set_has_vote(r);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = voter_set_said_by(r, &c->voters[i]);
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
static bool is_read_and_written(const struct replica *r, struct voter_set_question *q) {
    q->is_read = false;
    bool is_written = voter_set_part_holds(r, NULL, q);
    q->is_read = true;
    return is_written && voter_set_part_holds(r, NULL, q);
}

struct ballot {
    uint64_t voter_set;
    uint64_t number;
};

static bool has_promised(const struct member *m,
                         const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    const struct ballot *b = arg;
    const struct spoke *s = &m->spoke;
    return id_equal(s->by, incarnation) && s->number == b->voter_set && s->promised == b->number;
}

static bool has_accepted(const struct member *m,
                         const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    const struct ballot *b = arg;
    const struct spoke *s = &m->spoke;
    return id_equal(s->by, incarnation) && s->number == b->voter_set && s->accepted == b->number;
}

/* Whether every majority that may have accepted an earlier ballot has told of it, and a majority would make
 * this change: less could make one that the next council takes back. */
static bool is_promised(const struct replica *r) {
    const struct ballot b = { r->voter_set.number, r->vote.ballot };
    struct voter_set_question q = { .holds = has_promised,
                                    .arg = &b,
                                    .own = r->voter_set.promised == r->vote.ballot };
    return r->vote.ballot != 0 && q.own && is_read_and_written(r, &q);
}

/* Whoever gets a seat is listed, though this node's list may be from before it came back. */
static void note_voter(struct replica *r, const struct voter *voter) {
    if (voter_place(&r->voter_set, voter) == r->voter_set.count) {
        departed_note_unlisted(r, &voter->wallet, 0);
    }
}

static void take_decision(struct replica *r) {
    struct voter_set *c = &r->voter_set;
    const struct ballot b = { c->number, c->accepted };
    const struct voter_set_question q = { .holds = has_accepted, .arg = &b, .own = true };
    if (c->accepted != 0 && voter_can_toggle(c, &c->next) && voter_set_part_holds(r, NULL, &q)) {
        const struct voter next = c->next;
        note_voter(r, &next);
        voter_toggle(c, &next);
        c->changed = next;
        c->number++;
        enter(r);
    }
}

/* ---- What the members say ---- */

static int compare_voters(const struct voter_set *a, const struct voter_set *b) {
    int order = 0;
    for (uint32_t i = 0; i < a->count && i < b->count && order == 0; i++) {
        order = voter_compare(&a->voters[i], &b->voters[i]);
    }
    return order;
}

/* Of two that were founded at once one is the later for all. */
static bool is_later(const struct voter_set *c, const struct voter_set *than) {
    return c->count > 0 &&
           (c->number > than->number || (c->number == than->number && compare_voters(c, than) < 0));
}

/* Of one council what a boot says only grows: what says less is late. */
static void note_spoken(struct spoke *s, const struct replica_state *state) {
    const struct voter_set *c = &state->voter_set;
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

void voter_set_hear(struct replica *r, struct member *m, const struct replica_state *state,
                    const struct replica_now *now) {
    const struct voter_set *c = &state->voter_set;
    r->now_ms = now->mono_ms;
    if (r->cfg.voter_silence_ms == 0 || !c->is_told || !voter_set_is_valid(c) ||
        incarnations_is_retired(&m->incarnations, state->incarnation)) {
        return;
    }
    note_spoken(&m->spoke, state);
    if (is_later(c, &r->voter_set)) {
        for (uint32_t i = 0; i < c->count; i++) {
            note_voter(r, &c->voters[i]);
        }
        r->voter_set = *c;
        enter(r);
    } else if (c->number == r->voter_set.number && state->in_service) {
        r->vote.is_voter_void = false;
    }
    learn_votes(r);
}

/* ---- What is to be changed ---- */

static bool is_candidate(const struct replica *r, const struct member *m) {
    return m->said.in_service && m->reach == REACH_ANSWERS &&
           incarnations_is_present(&m->incarnations, m->spoke.by) && !member_is_silent(r, m) &&
           voter_set_can_voter(r, m);
}

/* A member that serves, and has no seat. Like the next, it passes over *skip_count of them. */
static bool find_new(const struct replica *r, uint32_t *skip_count, struct voter *out) {
    const struct voter_set *c = &r->voter_set;
    for (size_t i = 0; i < r->count && c->count < VOTER_COUNT_MAX; i++) {
        const struct member *m = &r->members[i];
        *out = voter_of(&m->wallet, m->incarnations.present);
        if (is_candidate(r, m) && voter_place(c, out) == c->count && (*skip_count)-- == 0) {
            return true;
        }
    }
    return false;
}

static bool is_silent_voter(const struct replica *r, const struct voter *voter) {
    const struct member *m = voter_owner(r, voter);
    return m != NULL && member_is_silent(r, m);
}

/* A seat of somebody else for which that is so. */
static bool find_voter(const struct replica *r, uint32_t *skip_count, struct voter *out,
                       bool (*is_so)(const struct replica *r, const struct voter *voter)) {
    const struct voter_set *c = &r->voter_set;
    for (uint32_t i = 0; i < c->count && c->count > 1; i++) {
        if (!voter_is_own(r, &c->voters[i]) && is_so(r, &c->voters[i]) && (*skip_count)-- == 0) {
            *out = c->voters[i];
            return true;
        }
    }
    return false;
}

/* Silence is the last reason: a member that began again may need the seat that is free sooner. */
static bool find_change(const struct replica *r, uint32_t skip_count, struct voter *out) {
    return voter_set_is_settled(r) &&
           (find_voter(r, &skip_count, out, voter_is_free) || find_new(r, &skip_count, out) ||
            find_voter(r, &skip_count, out, is_silent_voter));
}

/* What to propose next: not again what no majority wants, as long as there is something else. */
static bool choose_change(struct replica *r, struct voter *out) {
    if (find_change(r, r->vote.ballot_count, out)) {
        return true;
    }
    r->vote.ballot_count = 0;
    return find_change(r, 0, out);
}

/* Whether that one would lose its seat, or get one, if it were for this node. */
static bool would_change(const struct replica *r, const struct voter *voter) {
    const struct member *m = voter_owner(r, voter);
    if (!voter_set_is_settled(r) || !voter_can_toggle(&r->voter_set, voter)) {
        return false;
    }
    if (voter_place(&r->voter_set, voter) == r->voter_set.count) {
        return m != NULL && is_candidate(r, m) &&
               id_equal(m->incarnations.present, voter->incarnation);
    }
    return !voter_is_own(r, voter) && (voter_is_free(r, voter) || is_silent_voter(r, voter));
}

/* Whether so many seats answer that a change can be decided. */
static bool can_decide(const struct replica *r) {
    struct voter_set_question q = { .holds = voter_set_is_present, .arg = r, .own = true };
    return is_read_and_written(r, &q);
}

/* Seats before ours whose owners live: they propose first. */
static uint32_t rank(const struct replica *r) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < voter_own_place(r); i++) {
        const struct member *m = voter_owner(r, &r->voter_set.voters[i]);
        count +=
            m != NULL && voter_set_is_present(m, r->voter_set.voters[i].incarnation, r) ? 1 : 0;
    }
    return count;
}

/* Our ballot is promised: what was accepted in the highest one before it goes on, or else our
 * change. */
static void propose(struct replica *r) {
    struct voter_set *c = &r->voter_set;
    c->next = c->accepted != 0 ? c->next : c->wanted;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = voter_set_said_by(r, &c->voters[i]);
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
    const struct voter_set *c = &r->voter_set;
    uint64_t highest = c->promised;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spoke *s = voter_set_said_by(r, &c->voters[i]);
        highest = s != NULL && s->promised > highest ? s->promised : highest;
    }
    return (highest / VOTER_COUNT_MAX + 1) * VOTER_COUNT_MAX + voter_own_place(r);
}

static void vote(struct replica *r) {
    struct voter_set *c = &r->voter_set;
    struct voter change = { 0 };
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
        r->listed_count <= r->count && r->now_ms - r->members_ms <= r->cfg.voter_silence_ms;
    for (size_t i = 0; i < r->count && is_first; i++) {
        const struct member *m = &r->members[i];
        bool speaks = incarnations_is_present(&m->incarnations, m->spoke.by);
        bool is_after = span_compare(wallet_span(&r->self), wallet_span(&m->wallet)) < 0;
        is_first = m->said.in_service && member_heard_ms(m) != 0 && !member_is_silent(r, m) &&
                   (speaks ? is_after && m->spoke.number == r->voter_set.number : may_be_mixed);
    }
    return is_first;
}

/* Whether all is here that the seats have which are left, and the members that have served since: this
 * node may have missed later councils. With no seat left, what all members have. */
static bool has_what_is_left(const struct replica *r, bool is_anybody_left) {
    const struct voter_set *c = &r->voter_set;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct member *m = voter_owner(r, &c->voters[i]);
        bool counts = !voter_is_own(r, &c->voters[i]) && !voter_is_over(r, &c->voters[i]);
        if (counts && (m == NULL || m->clean.turn <= r->vote.lost_turn)) {
            return false;
        }
    }
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        bool has_served = m->said.in_service && member_heard_ms(m) >= r->vote.voter_set_ms;
        if ((has_served || !is_anybody_left) && m->clean.turn <= r->vote.lost_turn) {
            return false;
        }
    }
    return true;
}

static bool is_lost(const struct replica *r) {
    return voter_set_is_lost(r, NULL) ||
           (!voter_set_is_settled(r) && voter_set_is_lost(r, &r->voter_set.changed));
}

/* So many are over that some write may have been on them alone: the first that is left begins anew,
 * with all that the others have that are left. Gives whether that is so. */
static bool recover(struct replica *r) {
    const struct voter_set *c = &r->voter_set;
    if (!is_lost(r)) {
        return false;
    }
    uint32_t first = 0;
    while (first < c->count && voter_is_over(r, &c->voters[first])) {
        first++;
    }
    bool is_anybody_left = first < c->count;
    if (r->vote.lost_turn == 0) {
        tell(r);
        r->vote.lost_turn = r->vote.news_turn;
    } else if ((is_anybody_left ? voter_is_own(r, &c->voters[first]) : is_first_of_all(r, true)) &&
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
        count += m->clean.voter_set >= r->voter_set.number && m->incarnations.heard_count == 0 &&
                         id_equal(m->clean.by, m->incarnations.present)
                     ? 1
                     : 0;
    }
    return r->voter_set.number != VOTER_SET_AMONG_LISTED || count >= start_needed_count(r);
}

/* ---- Each moment ---- */

static void found_first(struct replica *r, const struct replica_now *now) {
    if (r->vote.begins_anew) {
        found(r, FOUNDED_AFTER_ALL(now->unix_ms));
    } else if (r->is_founder || is_first_of_all(r, false)) {
        found(r, r->is_founder ? VOTER_SET_AT_BIRTH : VOTER_SET_AMONG_LISTED);
    }
}

/* A node that was out of the registry waits to hear that the council is the same. Those of the first
 * release never say so, and count by the registry's list: among them alone so does this node. */
static void forget_unknown(struct replica *r) {
    if (r->vote.is_voter_void && voter_set_is_unknown_to_all(r)) {
        r->voter_set = (struct voter_set){ 0 };
        r->vote.settled = 0;
        enter(r);
    }
}

static void note_pulled(struct replica *r) {
    uint64_t pulled = r->vote.pulled | voter_set_own_pulled(r);
    if (pulled != r->vote.pulled) {
        r->vote.pulled = pulled;
        tell(r);
    }
}

void voter_set_step(struct replica *r, const struct replica_now *now) {
    r->now_ms = now->mono_ms;
    r->vote.is_under_way = false;
    if (r->cfg.voter_silence_ms == 0 || !r->has_own || !r->has_members || !r->has_secret) {
        return;
    }
    r->vote.is_voter_void = r->vote.is_voter_void && r->count > 0;
    voter_set_note_old(r);
    forget_unknown(r);
    if (r->voter_set.number != 0) {
        learn_votes(r);
        take_decision(r);
        /* Once it is, it stays so, also when those who said so are not listed any more. */
        r->vote.settled = voter_set_is_settled(r) ? r->voter_set.number : r->vote.settled;
    }
    if (!r->in_service || (r->was_listed && r->self_id == 0)) {
        return;
    }
    if (r->voter_set.number == 0) {
        found_first(r, now);
    } else if (!recover(r) && has_own_voter(r) && has_taken_over(r)) {
        vote(r);
    }
    r->vote.begins_anew = false;
    note_pulled(r);
}

bool voter_set_waits_for_voter(const struct replica *r, uint64_t now_ms) {
    return r->voter_set.number != 0 && !has_own_voter(r) && r->voter_set.count < VOTER_COUNT_MAX &&
           now_ms < r->voter_due_ms;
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
    if (r->cfg.voter_silence_ms == 0 || hash_equal(giver->secret_hash, none) ||
        !voter_set_is_valid(&giver->voter_set)) {
        return;
    }
    size_t idx = find_heir(r, giver->secret_hash);
    if (idx == HEIR_COUNT || is_later(&giver->voter_set, &r->vote.heirs[idx].voter_set)) {
        idx = idx == HEIR_COUNT ? r->vote.heir_count++ % HEIR_COUNT : idx;
        r->vote.heirs[idx].voter_set = giver->voter_set;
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
    if (r->cfg.voter_silence_ms == 0 || (is_own && r->voter_set.number != 0)) {
        return;
    }
    if (is_own && r->is_founder) { /* It has yet to found the one that it will. */
        out->voter_set = first_voter_set(&r->self, store_writer(s), VOTER_SET_AT_BIRTH);
        out->voter_set.is_told = true;
    } else if (!is_own && idx < HEIR_COUNT) {
        out->voter_set = r->vote.heirs[idx].voter_set;
        memcpy(out->secret_hash, hash, REPLICA_HASH_BYTES);
    }
}

void voter_set_begin(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                     bool is_new) {
    size_t idx = is_new ? HEIR_COUNT : find_heir(r, hash);
    r->voter_set = idx < HEIR_COUNT ? r->vote.heirs[idx].voter_set : (struct voter_set){ 0 };
    r->vote.settled = 0;
    r->vote.old_turn = 0;
    r->vote.begins_anew = false;
    enter(r);
}

void voter_set_copy(const struct replica *r, struct voter_set *out) {
    *out = r->voter_set;
    out->is_told = r->cfg.voter_silence_ms != 0;
    out->pulled = r->vote.pulled;
    out->is_mixed = voter_set_has_heard_old(r);
}
