/* SPDX-License-Identifier: Apache-2.0 */
#include "replica/council.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "replica/internal.h"

/* A space, an instance id and a NUL. */
#define ID_TEXT_BYTES 22

/* ---- Seats ---- */

int voter_compare(const struct voter *a, const struct voter *b) {
    int order = memcmp(a->wallet.bytes, b->wallet.bytes, WALLET_BYTES); /* TIDY-OK: public */
    return order != 0
               ? order
               : memcmp(a->incarnation, b->incarnation, STORE_WRITER_BYTES); /* TIDY-OK: public */
}

static bool voter_equal(const struct voter *a, const struct voter *b) {
    return id_equal(a->incarnation, b->incarnation) && wallet_equal(&a->wallet, &b->wallet);
}

struct voter voter_of(const struct wallet *wallet,
                      const uint8_t incarnation[static STORE_WRITER_BYTES]) {
    struct voter voter = { .wallet = *wallet };
    memcpy(voter.incarnation, incarnation, sizeof(voter.incarnation));
    return voter;
}

uint32_t voter_place(const struct voter_set *c, const struct voter *voter) {
    uint32_t idx = 0;
    while (idx < c->count && !voter_equal(&c->voters[idx], voter)) {
        idx++;
    }
    return idx;
}

bool voter_can_toggle(const struct voter_set *c, const struct voter *voter) {
    return voter_place(c, voter) < c->count ? c->count > 1 : c->count < VOTER_COUNT_MAX;
}

void voter_toggle(struct voter_set *c, const struct voter *voter) {
    uint32_t idx = voter_place(c, voter);
    if (idx < c->count) {
        memmove(&c->voters[idx], &c->voters[idx + 1], (c->count - idx - 1) * sizeof(c->voters[0]));
        c->count--;
        return;
    }
    ASSERT(c->count < VOTER_COUNT_MAX);
    for (idx = c->count; idx > 0 && voter_compare(&c->voters[idx - 1], voter) > 0; idx--) {
        c->voters[idx] = c->voters[idx - 1];
    }
    c->voters[idx] = *voter;
    c->count++;
}

bool voter_set_is_valid(const struct voter_set *c) {
    bool is_sane = c->count <= VOTER_COUNT_MAX && (c->count > 0) == (c->number > 0) &&
                   (c->accepted != 0) == !id_is_zero(c->next.incarnation) &&
                   c->accepted <= c->promised;
    for (uint32_t i = 0; i < c->count && is_sane; i++) {
        is_sane = !id_is_zero(c->voters[i].incarnation) &&
                  (i == 0 || voter_compare(&c->voters[i - 1], &c->voters[i]) < 0);
    }
    return is_sane && (c->accepted == 0 || voter_can_toggle(c, &c->next));
}

/* ---- Their owners ---- */

const struct member *voter_owner(const struct replica *r, const struct voter *voter) {
    for (size_t i = 0; i < r->count; i++) {
        if (wallet_equal(&r->members[i].wallet, &voter->wallet)) {
            return &r->members[i];
        }
    }
    return NULL;
}

static bool is_self(const struct replica *r, const struct voter *voter) {
    return wallet_equal(&r->self, &voter->wallet);
}

/* Not while it may have been taken away: this node was out of the registry. */
bool voter_is_own(const struct replica *r, const struct voter *voter) {
    return r->has_own && !r->vote.is_voter_void && id_equal(voter->incarnation, r->own);
}

uint32_t voter_own_place(const struct replica *r) {
    uint32_t idx = 0;
    while (idx < r->voter_set.count && !voter_is_own(r, &r->voter_set.voters[idx])) {
        idx++;
    }
    return idx;
}

/* It lived when this council was made, and another boot of the member has answered since. */
static bool has_ended(const struct replica *r, const struct member *m, const struct voter *voter) {
    if (m == NULL) {
        return is_self(r, voter) && r->has_own && !id_equal(voter->incarnation, r->own);
    }
    return incarnations_is_retired(&m->incarnations, voter->incarnation) ||
           (m->incarnations.present_ms > r->vote.voter_set_ms &&
            !id_equal(m->incarnations.present, voter->incarnation));
}

/* When its owner left the registry; 0: this node has not seen that since it got the seat. */
static uint64_t unlisted_ms(const struct replica *r, const struct voter *voter) {
    const struct departed *d = departed_find(r, &voter->wallet);
    return d == NULL ? 0 : d->unlisted_ms;
}

/* One that was not listed here since it got the seat may have joined so lately that this node's list
 * does not have it yet. */
static bool is_unlisted(const struct replica *r, const struct member *m,
                        const struct voter *voter) {
    return m == NULL && !is_self(r, voter) &&
           (unlisted_ms(r, voter) != 0 ||
            r->members_ms >= r->vote.voter_set_ms + r->cfg.voter_silence_ms);
}

bool voter_is_free(const struct replica *r, const struct voter *voter) {
    const struct member *m = voter_owner(r, voter);
    return has_ended(r, m, voter) || is_unlisted(r, m, voter);
}

bool voter_is_over(const struct replica *r, const struct voter *voter) {
    const struct member *m = voter_owner(r, voter);
    if (!is_unlisted(r, m, voter)) {
        return has_ended(r, m, voter);
    }
    /* One that was listed since, but never here, was taken out before the first list was read. */
    uint64_t left_ms = unlisted_ms(r, voter);
    /* By the latest list, however old: it may have been registered again since, without having seen that
     * it was not, and serve. */
    return r->members_ms - (left_ms == 0 ? r->vote.listed_ms : left_ms) >= r->cfg.leave_ms;
}

const struct spoke *voter_set_said_by(const struct replica *r, const struct voter *voter) {
    const struct member *m = voter_owner(r, voter);
    bool has_said = m != NULL && id_equal(m->spoke.by, voter->incarnation) &&
                    m->spoke.number == r->voter_set.number;
    return has_said ? &m->spoke : NULL;
}

/* ---- What is enough ---- */

struct count {
    uint32_t voters;
    uint32_t over;
    uint32_t yes;
};

static uint32_t majority(uint32_t count) {
    return count / 2 + 1;
}

static bool is_enough(struct count count, bool is_read) {
    return is_read ? count.yes + majority(count.voters) > count.voters
                   : count.yes >= majority(count.voters - count.over);
}

static void count_voter(const struct replica *r, const struct voter *voter,
                        const struct voter_set_question *q, struct count *count) {
    count->voters++;
    if (voter_is_own(r, voter)) {
        count->yes += q->own ? 1 : 0;
    } else if (voter_is_over(r, voter)) {
        count->over++;
    } else {
        const struct member *m = voter_owner(r, voter);
        count->yes += m != NULL && q->holds(m, voter->incarnation, q->arg) ? 1 : 0;
    }
}

static struct count count_voters(const struct replica *r, const struct voter *toggled,
                                 const struct voter_set_question *q) {
    const struct voter_set *c = &r->voter_set;
    uint32_t place = toggled == NULL ? c->count : voter_place(c, toggled);
    struct count count = { 0 };
    for (uint32_t i = 0; i < c->count; i++) {
        if (i != place) {
            count_voter(r, &c->voters[i], q, &count);
        }
    }
    if (toggled != NULL && place == c->count) {
        count_voter(r, toggled, q, &count);
    }
    return count;
}

bool voter_set_part_holds(const struct replica *r, const struct voter *toggled,
                          const struct voter_set_question *q) {
    return is_enough(count_voters(r, toggled, q), q->is_read);
}

static bool holds_nothing(const struct member *m,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    (void)m, (void)incarnation, (void)arg;
    return false;
}

bool voter_set_is_lost(const struct replica *r, const struct voter *toggled) {
    const struct voter_set_question q = { .holds = holds_nothing };
    struct count count = count_voters(r, toggled, &q);
    return count.over >= majority(count.voters);
}

/* ---- Taking over from the council before ---- */

uint64_t voter_set_own_pulled(const struct replica *r) {
    const struct voter_set *c = &r->voter_set;
    uint64_t pulled = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct member *m = voter_owner(r, &c->voters[i]);
        bool has =
            voter_is_own(r, &c->voters[i]) || (m != NULL && m->clean.voter_set >= c->number &&
                                               id_equal(m->clean.by, c->voters[i].incarnation) &&
                                               voters_pass_follows_handover(r, i, m));
        pulled |= has ? UINT64_C(1) << i : 0;
    }
    return pulled;
}

/* Whether who has pulled those seats, and has the one at idx itself, has what counted before: so many of
 * those that did that every write is among it. */
static bool is_former_among(const struct voter_set *c, uint64_t pulled, uint32_t idx) {
    uint32_t place = voter_place(c, &c->changed);
    struct count count = { .voters = place < c->count ? c->count - 1 : c->count + 1 };
    for (uint32_t i = 0; i < c->count; i++) {
        count.yes += i != place && (i == idx || (pulled >> i & 1) != 0) ? 1 : 0;
    }
    return id_is_zero(c->changed.incarnation) || is_enough(count, true);
}

static bool has_former(const struct replica *r, uint32_t idx) {
    const struct spoke *s = voter_set_said_by(r, &r->voter_set.voters[idx]);
    bool is_own = voter_is_own(r, &r->voter_set.voters[idx]);
    return is_former_among(&r->voter_set, is_own ? r->vote.pulled : s == NULL ? 0 : s->pulled, idx);
}

bool voter_set_has_own_former(const struct replica *r) {
    return is_former_among(&r->voter_set, r->vote.pulled, voter_own_place(r));
}

uint64_t voter_set_former_number(const struct wallet *wallet, const struct replica_state *state) {
    const struct voter_set *c = &state->voter_set;
    const struct voter voter = voter_of(wallet, state->incarnation);
    return is_former_among(c, c->pulled, voter_place(c, &voter)) ? c->number : 0;
}

bool voter_set_has_news(const struct replica *r, const struct member *m) {
    const struct voter_set *c = &r->voter_set;
    const struct voter voter = voter_of(&m->wallet, m->spoke.by);
    return m->clean.former < c->number && m->spoke.number == c->number &&
           is_former_among(c, m->spoke.pulled, voter_place(c, &voter));
}

bool voter_set_is_settled(const struct replica *r) {
    const struct voter_set *c = &r->voter_set;
    if (id_is_zero(c->changed.incarnation) || r->vote.settled == c->number) {
        return true;
    }
    struct count count = { .voters = c->count };
    for (uint32_t i = 0; i < c->count; i++) {
        bool is_over = voter_is_over(r, &c->voters[i]);
        count.over += is_over ? 1 : 0;
        count.yes += !is_over && has_former(r, i) ? 1 : 0;
    }
    return is_enough(count, false);
}

/* ---- Questions ---- */

/* Whether all that may follow this council do: a change that a seat has accepted may be decided. */
static bool next_hold(const struct replica *r, const struct voter_set_question *q) {
    const struct voter_set *c = &r->voter_set;
    const struct voter *last = c->accepted != 0 ? &c->next : NULL;
    bool holds = last == NULL || voter_set_part_holds(r, last, q);
    for (uint32_t i = 0; i < c->count && holds; i++) {
        const struct spoke *s = voter_set_said_by(r, &c->voters[i]);
        if (s != NULL && s->accepted != 0 && (last == NULL || !voter_equal(last, &s->next))) {
            last = &s->next;
            holds = voter_set_part_holds(r, last, q);
        }
    }
    return holds;
}

bool member_is_living(const struct replica *r, const struct member *m) {
    return m->said.in_service && member_heard_ms(m) != 0 && !member_is_silent(r, m);
}

/* Of the members in service that were heard lately, with a seat or without: a council that has just
 * been founded is not the cluster yet. */
static bool living_hold(const struct replica *r, const struct voter_set_question *q) {
    struct count count = { .voters = 1, .yes = q->own ? 1 : 0 };
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (member_is_living(r, m)) {
            count.voters++;
            count.yes += q->holds(m, m->incarnations.present, q->arg) ? 1 : 0;
        }
    }
    return is_enough(count, q->is_read);
}

bool voter_set_holds(const struct replica *r, const struct voter_set_question *q) {
    return voter_set_part_holds(r, NULL, q) && next_hold(r, q) &&
           (q->is_read ||
            (living_hold(r, q) &&
             (voter_set_is_settled(r) || voter_set_part_holds(r, &r->voter_set.changed, q))));
}

/* Also when it is silent, or has only asked: what it has acknowledged counts all the same. */
static bool knows_none(const struct member *m) {
    bool has_spoken =
        !id_is_zero(m->spoke.by) && !incarnations_is_retired(&m->incarnations, m->spoke.by);
    return (m->shown.asked != NULL || !id_is_zero(m->incarnations.present)) && !has_spoken;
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
void voter_set_note_old(struct replica *r) {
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

bool voter_set_has_heard_old(const struct replica *r) {
    return hears_old(r, false) || r->vote.old_turn != 0;
}

/* One that has ended, and is listed still, can be heard by nobody who starts later. */
bool voter_set_can_voter(const struct replica *r, const struct member *m) {
    bool is_mixed = hears_old(r, false) ? hears_old(r, true) : r->vote.old_turn != 0;
    return m->spoke.is_mixed || !is_mixed;
}

static bool says_mixed(const struct member *m, const uint8_t incarnation[static STORE_WRITER_BYTES],
                       const void *arg) {
    (void)arg;
    return id_equal(m->spoke.by, incarnation) && m->spoke.is_mixed;
}

bool voter_set_may_acknowledge(const struct replica *r, const struct member *m) {
    const struct voter_set_question q = { .holds = says_mixed, .own = true };
    return r->voter_set.number == 0 || !knows_none(m) ||
           (voter_set_part_holds(r, NULL, &q) && next_hold(r, &q));
}

bool voter_set_is_unknown_to_all(const struct replica *r) {
    bool is_unknown = r->count > 0 && r->listed_count <= r->count;
    for (size_t i = 0; i < r->count && is_unknown; i++) {
        is_unknown = knows_none(&r->members[i]) && !member_is_silent(r, &r->members[i]);
    }
    return is_unknown;
}

bool voter_set_is_mixed(const struct replica *r) {
    return r->voter_set.number == VOTER_SET_AMONG_LISTED || voter_set_knows_of_old(r);
}

bool voter_set_knows_of_old(const struct replica *r) {
    bool is_mixed = voter_set_has_heard_old(r);
    for (uint32_t i = 0; i < r->voter_set.count && !is_mixed; i++) {
        const struct spoke *s = voter_set_said_by(r, &r->voter_set.voters[i]);
        is_mixed = s != NULL && s->is_mixed;
    }
    return is_mixed;
}

bool voter_set_has(const struct replica *r, const struct member *m) {
    bool has = false;
    for (uint32_t i = 0; i < r->voter_set.count && !has; i++) {
        has = wallet_equal(&r->voter_set.voters[i].wallet, &m->wallet);
    }
    return has;
}

size_t replica_voter_wallets(const struct replica *r, struct wallet out[static VOTER_COUNT_MAX]) {
    for (uint32_t i = 0; i < r->voter_set.count; i++) {
        out[i] = r->voter_set.voters[i].wallet;
    }
    return r->voter_set.count;
}

uint32_t voter_set_needed_count(const struct replica *r) {
    uint32_t count = r->voter_set.count;
    bool has_own = voter_own_place(r) < count;
    return count - majority(count) + (has_own ? 0 : 1);
}

bool voter_set_is_present(const struct member *m,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    const struct replica *r = arg;
    return id_equal(m->incarnations.present, incarnation) && !member_is_silent(r, m);
}

/* Before there is a council all that the registry lists count: after a recovery, too. */
static struct count count_present(const struct replica *r) {
    const struct voter_set_question q = { .holds = voter_set_is_present, .arg = r, .own = true };
    if (r->voter_set.number != 0) {
        return count_voters(r, NULL, &q);
    }
    struct count count = { .voters = (uint32_t)listed_other_count(r) + 1, .yes = 1 };
    for (size_t i = 0; i < r->count; i++) {
        count.yes += member_is_silent(r, &r->members[i]) ? 0 : 1;
    }
    return count;
}

/* Whether it counts, and does not answer. */
static bool is_missed(const struct replica *r, const struct member *m) {
    const struct voter_set *c = &r->voter_set;
    for (uint32_t i = 0; i < c->count; i++) {
        if (voter_owner(r, &c->voters[i]) == m &&
            !voter_set_is_present(m, c->voters[i].incarnation, r)) {
            return true;
        }
    }
    return c->number == 0 && member_is_silent(r, m);
}

bool replica_can_agree(const struct replica *r, struct status *why) {
    *why = (struct status){ 0 };
    struct count count = count_present(r);
    if (r->cfg.voter_silence_ms == 0 || is_enough(count, false)) {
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
               count.yes, count.voters - count.over, ids,
               len < sizeof(ids) - ID_TEXT_BYTES ? "" : " ...");
    return false;
}
