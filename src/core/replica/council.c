/* SPDX-License-Identifier: Apache-2.0 */
#include "replica/council.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "replica/internal.h"

/* A space, an instance id and a NUL. */
#define ID_TEXT_BYTES 22

/* ---- Seats ---- */

int seat_compare(const struct replica_seat *a, const struct replica_seat *b) {
    int order = memcmp(a->wallet.bytes, b->wallet.bytes, WALLET_BYTES);       /* TIDY-OK: public */
    return order != 0 ? order : memcmp(a->boot, b->boot, STORE_WRITER_BYTES); /* TIDY-OK: public */
}

static bool seat_equal(const struct replica_seat *a, const struct replica_seat *b) {
    return id_equal(a->boot, b->boot) && wallet_equal(&a->wallet, &b->wallet);
}

struct replica_seat seat_of(const struct wallet *wallet,
                            const uint8_t boot[static STORE_WRITER_BYTES]) {
    struct replica_seat seat = { .wallet = *wallet };
    memcpy(seat.boot, boot, sizeof(seat.boot));
    return seat;
}

uint32_t seat_place(const struct replica_council *c, const struct replica_seat *seat) {
    uint32_t idx = 0;
    while (idx < c->count && !seat_equal(&c->seats[idx], seat)) {
        idx++;
    }
    return idx;
}

bool seat_can_toggle(const struct replica_council *c, const struct replica_seat *seat) {
    return seat_place(c, seat) < c->count ? c->count > 1 : c->count < REPLICA_SEAT_COUNT_MAX;
}

void seat_toggle(struct replica_council *c, const struct replica_seat *seat) {
    uint32_t idx = seat_place(c, seat);
    if (idx < c->count) {
        memmove(&c->seats[idx], &c->seats[idx + 1], (c->count - idx - 1) * sizeof(c->seats[0]));
        c->count--;
        return;
    }
    ASSERT(c->count < REPLICA_SEAT_COUNT_MAX);
    for (idx = c->count; idx > 0 && seat_compare(&c->seats[idx - 1], seat) > 0; idx--) {
        c->seats[idx] = c->seats[idx - 1];
    }
    c->seats[idx] = *seat;
    c->count++;
}

bool replica_council_is_sane(const struct replica_council *c) {
    bool is_sane = c->count <= REPLICA_SEAT_COUNT_MAX && (c->count > 0) == (c->number > 0) &&
                   (c->accepted != 0) == !id_is_zero(c->next.boot) && c->accepted <= c->promised;
    for (uint32_t i = 0; i < c->count && is_sane; i++) {
        is_sane = !id_is_zero(c->seats[i].boot) &&
                  (i == 0 || seat_compare(&c->seats[i - 1], &c->seats[i]) < 0);
    }
    return is_sane && (c->accepted == 0 || seat_can_toggle(c, &c->next));
}

/* ---- Their owners ---- */

const struct member *seat_owner(const struct replica *r, const struct replica_seat *seat) {
    for (size_t i = 0; i < r->count; i++) {
        if (wallet_equal(&r->members[i].wallet, &seat->wallet)) {
            return &r->members[i];
        }
    }
    return NULL;
}

static bool is_self(const struct replica *r, const struct replica_seat *seat) {
    return wallet_equal(&r->self, &seat->wallet);
}

/* Not while it may have been taken away: this node was out of the registry. */
bool seat_is_own(const struct replica *r, const struct replica_seat *seat) {
    return r->has_own && !r->vote.is_seat_void && id_equal(seat->boot, r->own);
}

uint32_t seat_own_place(const struct replica *r) {
    uint32_t idx = 0;
    while (idx < r->council.count && !seat_is_own(r, &r->council.seats[idx])) {
        idx++;
    }
    return idx;
}

/* It lived when this council was made, and another boot of the member has answered since. */
static bool has_ended(const struct replica *r, const struct member *m,
                      const struct replica_seat *seat) {
    if (m == NULL) {
        return is_self(r, seat) && r->has_own && !id_equal(seat->boot, r->own);
    }
    return boots_is_retired(&m->boots, seat->boot) ||
           (m->boots.present_ms > r->vote.council_ms && !id_equal(m->boots.present, seat->boot));
}

/* When its owner left the registry; 0: this node has not seen that since it got the seat. */
static uint64_t unlisted_ms(const struct replica *r, const struct replica_seat *seat) {
    const struct departed *d = departed_find(r, &seat->wallet);
    return d == NULL ? 0 : d->unlisted_ms;
}

/* One that was not listed here since it got the seat may have joined so lately that this node's list
 * does not have it yet. */
static bool is_unlisted(const struct replica *r, const struct member *m,
                        const struct replica_seat *seat) {
    return m == NULL && !is_self(r, seat) &&
           (unlisted_ms(r, seat) != 0 ||
            r->members_ms >= r->vote.council_ms + r->cfg.seat_silence_ms);
}

bool seat_is_free(const struct replica *r, const struct replica_seat *seat) {
    const struct member *m = seat_owner(r, seat);
    return has_ended(r, m, seat) || is_unlisted(r, m, seat);
}

bool seat_is_over(const struct replica *r, const struct replica_seat *seat) {
    const struct member *m = seat_owner(r, seat);
    if (!is_unlisted(r, m, seat)) {
        return has_ended(r, m, seat);
    }
    /* One that was listed since, but never here, was taken out before the first list was read. */
    uint64_t left_ms = unlisted_ms(r, seat);
    /* By the latest list, however old: it may have been registered again since, without having seen that
     * it was not, and serve. */
    return r->members_ms - (left_ms == 0 ? r->vote.listed_ms : left_ms) >= r->cfg.leave_ms;
}

const struct spoke *council_said_by(const struct replica *r, const struct replica_seat *seat) {
    const struct member *m = seat_owner(r, seat);
    bool has_said =
        m != NULL && id_equal(m->spoke.by, seat->boot) && m->spoke.number == r->council.number;
    return has_said ? &m->spoke : NULL;
}

/* ---- What is enough ---- */

struct count {
    uint32_t seats;
    uint32_t over;
    uint32_t yes;
};

static uint32_t majority(uint32_t count) {
    return count / 2 + 1;
}

static bool is_enough(struct count count, bool is_read) {
    return is_read ? count.yes + majority(count.seats) > count.seats
                   : count.yes >= majority(count.seats - count.over);
}

static void count_seat(const struct replica *r, const struct replica_seat *seat,
                       const struct council_question *q, struct count *count) {
    count->seats++;
    if (seat_is_own(r, seat)) {
        count->yes += q->own ? 1 : 0;
    } else if (seat_is_over(r, seat)) {
        count->over++;
    } else {
        const struct member *m = seat_owner(r, seat);
        count->yes += m != NULL && q->holds(m, seat->boot, q->arg) ? 1 : 0;
    }
}

static struct count count_seats(const struct replica *r, const struct replica_seat *toggled,
                                const struct council_question *q) {
    const struct replica_council *c = &r->council;
    uint32_t place = toggled == NULL ? c->count : seat_place(c, toggled);
    struct count count = { 0 };
    for (uint32_t i = 0; i < c->count; i++) {
        if (i != place) {
            count_seat(r, &c->seats[i], q, &count);
        }
    }
    if (toggled != NULL && place == c->count) {
        count_seat(r, toggled, q, &count);
    }
    return count;
}

bool council_part_holds(const struct replica *r, const struct replica_seat *toggled,
                        const struct council_question *q) {
    return is_enough(count_seats(r, toggled, q), q->is_read);
}

static bool holds_nothing(const struct member *m, const uint8_t boot[static STORE_WRITER_BYTES],
                          const void *arg) {
    (void)m, (void)boot, (void)arg;
    return false;
}

bool council_is_lost(const struct replica *r, const struct replica_seat *toggled) {
    const struct council_question q = { .holds = holds_nothing };
    struct count count = count_seats(r, toggled, &q);
    return count.over >= majority(count.seats);
}

/* ---- Taking over from the council before ---- */

uint64_t council_own_pulled(const struct replica *r) {
    const struct replica_council *c = &r->council;
    uint64_t pulled = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct member *m = seat_owner(r, &c->seats[i]);
        bool has = seat_is_own(r, &c->seats[i]) || (m != NULL && m->clean.council >= c->number &&
                                                    id_equal(m->clean.by, c->seats[i].boot) &&
                                                    voters_pass_follows_handover(r, i, m));
        pulled |= has ? UINT64_C(1) << i : 0;
    }
    return pulled;
}

/* Whether who has pulled those seats, and has the one at idx itself, has what counted before: so many of
 * those that did that every write is among it. */
static bool is_former_among(const struct replica_council *c, uint64_t pulled, uint32_t idx) {
    uint32_t place = seat_place(c, &c->changed);
    struct count count = { .seats = place < c->count ? c->count - 1 : c->count + 1 };
    for (uint32_t i = 0; i < c->count; i++) {
        count.yes += i != place && (i == idx || (pulled >> i & 1) != 0) ? 1 : 0;
    }
    return id_is_zero(c->changed.boot) || is_enough(count, true);
}

static bool has_former(const struct replica *r, uint32_t idx) {
    const struct spoke *s = council_said_by(r, &r->council.seats[idx]);
    bool is_own = seat_is_own(r, &r->council.seats[idx]);
    return is_former_among(&r->council, is_own ? r->vote.pulled : s == NULL ? 0 : s->pulled, idx);
}

bool council_has_own_former(const struct replica *r) {
    return is_former_among(&r->council, r->vote.pulled, seat_own_place(r));
}

uint64_t council_former_number(const struct wallet *wallet, const struct replica_state *state) {
    const struct replica_council *c = &state->council;
    const struct replica_seat seat = seat_of(wallet, state->incarnation);
    return is_former_among(c, c->pulled, seat_place(c, &seat)) ? c->number : 0;
}

bool council_has_news(const struct replica *r, const struct member *m) {
    const struct replica_council *c = &r->council;
    const struct replica_seat seat = seat_of(&m->wallet, m->spoke.by);
    return m->clean.former < c->number && m->spoke.number == c->number &&
           is_former_among(c, m->spoke.pulled, seat_place(c, &seat));
}

bool council_is_settled(const struct replica *r) {
    const struct replica_council *c = &r->council;
    if (id_is_zero(c->changed.boot) || r->vote.settled == c->number) {
        return true;
    }
    struct count count = { .seats = c->count };
    for (uint32_t i = 0; i < c->count; i++) {
        bool is_over = seat_is_over(r, &c->seats[i]);
        count.over += is_over ? 1 : 0;
        count.yes += !is_over && has_former(r, i) ? 1 : 0;
    }
    return is_enough(count, false);
}

/* ---- Questions ---- */

/* Whether all that may follow this council do: a change that a seat has accepted may be decided. */
static bool next_hold(const struct replica *r, const struct council_question *q) {
    const struct replica_council *c = &r->council;
    const struct replica_seat *last = c->accepted != 0 ? &c->next : NULL;
    bool holds = last == NULL || council_part_holds(r, last, q);
    for (uint32_t i = 0; i < c->count && holds; i++) {
        const struct spoke *s = council_said_by(r, &c->seats[i]);
        if (s != NULL && s->accepted != 0 && (last == NULL || !seat_equal(last, &s->next))) {
            last = &s->next;
            holds = council_part_holds(r, last, q);
        }
    }
    return holds;
}

bool member_is_living(const struct replica *r, const struct member *m) {
    return m->said.in_service && member_heard_ms(m) != 0 && !member_is_silent(r, m);
}

/* Of the members in service that were heard lately, with a seat or without: a council that has just
 * been founded is not the cluster yet. */
static bool living_hold(const struct replica *r, const struct council_question *q) {
    struct count count = { .seats = 1, .yes = q->own ? 1 : 0 };
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (member_is_living(r, m)) {
            count.seats++;
            count.yes += q->holds(m, m->boots.present, q->arg) ? 1 : 0;
        }
    }
    return is_enough(count, q->is_read);
}

bool council_holds(const struct replica *r, const struct council_question *q) {
    return council_part_holds(r, NULL, q) && next_hold(r, q) &&
           (q->is_read || (living_hold(r, q) && (council_is_settled(r) ||
                                                 council_part_holds(r, &r->council.changed, q))));
}

/* Also when it is silent, or has only asked: what it has acknowledged counts all the same. */
static bool knows_none(const struct member *m) {
    bool has_spoken = !id_is_zero(m->spoke.by) && !boots_is_retired(&m->boots, m->spoke.by);
    return (m->shown.asked != NULL || !id_is_zero(m->boots.present)) && !has_spoken;
}

static bool hears_old(const struct replica *r, bool is_lately) {
    bool has = false;
    for (size_t i = 0; i < r->count && !has; i++) {
        const struct member *m = &r->members[i];
        has = knows_none(m) && !(is_lately && member_is_silent(r, m));
    }
    return has;
}

/* Where so many of those listed are silent that no majority is left, they agree on nothing. */
void council_note_old(struct replica *r) {
    size_t living_count = 0;
    size_t pulled_count = 0;
    for (size_t i = 0; i < r->count; i++) {
        living_count += member_is_living(r, &r->members[i]) ? 1 : 0;
        pulled_count += r->members[i].clean.turn > r->vote.old_turn ? 1 : 0;
    }
    uint64_t keep_ms = r->cfg.silent_keep_ms;
    if (hears_old(r, false) && living_count >= replica_acks_for_quorum(r)) {
        r->vote.old_turn = r->turn;
        r->vote.old_ms = r->now_ms;
    } else if (pulled_count >= start_needed_count(r) ||
               (keep_ms != 0 && r->now_ms - r->vote.old_ms >= keep_ms)) {
        r->vote.old_turn = 0;
    }
}

bool council_has_heard_old(const struct replica *r) {
    return hears_old(r, false) || r->vote.old_turn != 0;
}

/* One that has ended, and is listed still, can be heard by nobody who starts later. */
bool council_can_seat(const struct replica *r, const struct member *m) {
    bool is_mixed = hears_old(r, false) ? hears_old(r, true) : r->vote.old_turn != 0;
    return m->spoke.is_mixed || !is_mixed;
}

static bool says_mixed(const struct member *m, const uint8_t boot[static STORE_WRITER_BYTES],
                       const void *arg) {
    (void)arg;
    return id_equal(m->spoke.by, boot) && m->spoke.is_mixed;
}

bool council_may_acknowledge(const struct replica *r, const struct member *m) {
    const struct council_question q = { .holds = says_mixed, .own = true };
    return r->council.number == 0 || !knows_none(m) ||
           (council_part_holds(r, NULL, &q) && next_hold(r, &q));
}

bool council_is_unknown_to_all(const struct replica *r) {
    bool is_unknown = r->count > 0 && r->listed_count <= r->count;
    for (size_t i = 0; i < r->count && is_unknown; i++) {
        is_unknown = knows_none(&r->members[i]) && !member_is_silent(r, &r->members[i]);
    }
    return is_unknown;
}

bool council_is_mixed(const struct replica *r) {
    return r->council.number == COUNCIL_AMONG_LISTED || council_knows_of_old(r);
}

bool council_knows_of_old(const struct replica *r) {
    bool is_mixed = council_has_heard_old(r);
    for (uint32_t i = 0; i < r->council.count && !is_mixed; i++) {
        const struct spoke *s = council_said_by(r, &r->council.seats[i]);
        is_mixed = s != NULL && s->is_mixed;
    }
    return is_mixed;
}

bool council_has(const struct replica *r, const struct member *m) {
    bool has = false;
    for (uint32_t i = 0; i < r->council.count && !has; i++) {
        has = wallet_equal(&r->council.seats[i].wallet, &m->wallet);
    }
    return has;
}

size_t replica_seat_owners(const struct replica *r,
                           struct wallet out[static REPLICA_SEAT_COUNT_MAX]) {
    for (uint32_t i = 0; i < r->council.count; i++) {
        out[i] = r->council.seats[i].wallet;
    }
    return r->council.count;
}

uint32_t council_needed_count(const struct replica *r) {
    uint32_t count = r->council.count;
    bool has_own = seat_own_place(r) < count;
    return count - majority(count) + (has_own ? 0 : 1);
}

bool council_is_present(const struct member *m, const uint8_t boot[static STORE_WRITER_BYTES],
                        const void *arg) {
    const struct replica *r = arg;
    return id_equal(m->boots.present, boot) && !member_is_silent(r, m);
}

/* Before there is a council all that the registry lists count: after a recovery, too. */
static struct count count_present(const struct replica *r) {
    const struct council_question q = { .holds = council_is_present, .arg = r, .own = true };
    if (r->council.number != 0) {
        return count_seats(r, NULL, &q);
    }
    struct count count = { .seats = (uint32_t)voter_count(r) + 1, .yes = 1 };
    for (size_t i = 0; i < r->count; i++) {
        count.yes += member_is_silent(r, &r->members[i]) ? 0 : 1;
    }
    return count;
}

/* Whether it counts, and does not answer. */
static bool is_missed(const struct replica *r, const struct member *m) {
    const struct replica_council *c = &r->council;
    for (uint32_t i = 0; i < c->count; i++) {
        if (seat_owner(r, &c->seats[i]) == m && !council_is_present(m, c->seats[i].boot, r)) {
            return true;
        }
    }
    return c->number == 0 && member_is_silent(r, m);
}

bool replica_can_agree(const struct replica *r, struct status *why) {
    *why = (struct status){ 0 };
    struct count count = count_present(r);
    if (r->cfg.seat_silence_ms == 0 || is_enough(count, false)) {
        return true;
    }
    char ids[STATUS_TEXT_BYTES / 2] = "";
    size_t len = 0;
    for (size_t i = 0; i < r->count && len < sizeof(ids) - ID_TEXT_BYTES; i++) {
        const struct member *m = &r->members[i];
        if (is_missed(r, m)) {
            len += (size_t)snprintf(ids + len, sizeof(ids) - len, " %" PRIu64, m->instance_id);
        }
    }
    status_set(why, STATUS_UNAVAILABLE,
               "only %" PRIu32 " of %" PRIu32 " nodes that count answer; stop on chain those "
               "that are over: instances%s%s",
               count.yes, count.seats - count.over, ids,
               len < sizeof(ids) - ID_TEXT_BYTES ? "" : " ...");
    return false;
}
