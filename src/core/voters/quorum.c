/* SPDX-License-Identifier: Apache-2.0 */
/* Counts voters. This file decides which voters are gone, whether a predicate holds for a quorum, and
 * whether a new voter set has the data of the previous one (src/core/replica/PROOF.md,
 * section 10). */
#include <inttypes.h>
#include <stdio.h>

#include "voters/internal.h"

/* A space, an instance id and a NUL. */
#define ID_TEXT_BYTES 22

/* ---- One voter ---- */

static bool has_own_wallet(const struct membership *ms, const struct voter *voter) {
    return wallet_equal(&ms->self, &voter->wallet);
}

bool quorum_is_self(const struct voters *v, const struct voter *voter) {
    return v->ms->has_own && id_equal(voter->incarnation, v->ms->own);
}

uint32_t quorum_own_idx(const struct voters *v) {
    uint32_t idx = 0;
    while (idx < v->set.count && !quorum_is_self(v, &v->set.voters[idx])) {
        idx++;
    }
    return idx;
}

bool quorum_has_vote(const struct voters *v) {
    return quorum_own_idx(v) < v->set.count;
}

/* The voter was alive when the set was made. It has ended if another incarnation of the same member has
 * responded since. p is the listed peer with the voter's wallet, or NULL. */
static bool has_ended(const struct membership *ms, const struct peer *p,
                      const struct voter *voter) {
    if (p == NULL) {
        return has_own_wallet(ms, voter) && ms->has_own && !id_equal(voter->incarnation, ms->own);
    }
    return incarnations_is_retired(&p->incarnations, voter->incarnation) ||
           (p->incarnations.present_ms > ms->set_ms &&
            !id_equal(p->incarnations.present, voter->incarnation));
}

/* Returns when the voter left the registry; 0 if this node has not seen that since it became a voter. */
static uint64_t unlisted_ms(const struct membership *ms, const struct voter *voter) {
    const struct departed *d = membership_find_departed(ms, &voter->wallet);
    return d == NULL ? 0 : d->unlisted_ms;
}

/* A voter that this node has never seen listed may have registered after the list was read. */
static bool is_unlisted(const struct membership *ms, const struct peer *p,
                        const struct voter *voter) {
    return p == NULL && !has_own_wallet(ms, voter) &&
           (unlisted_ms(ms, voter) != 0 || ms->list_ms >= ms->set_ms + ms->cfg.voter_silence_ms);
}

bool quorum_is_removable(const struct voters *v, const struct voter *voter) {
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    return has_ended(v->ms, p, voter) || is_unlisted(v->ms, p, voter);
}

bool quorum_is_gone(const struct voters *v, const struct voter *voter) {
    const struct membership *ms = v->ms;
    const struct peer *p = membership_find(ms, &voter->wallet);
    if (!is_unlisted(ms, p, voter)) {
        return has_ended(ms, p, voter);
    }
    /* A voter that this node never saw listed was removed before the first read of the list. */
    uint64_t left_ms = unlisted_ms(ms, voter);
    /* Measure up to the last read of the list, not up to now. The voter may have been registered again
     * since, without noticing the gap, and may still serve. */
    return ms->list_ms - (left_ms == 0 ? ms->set_list_ms : left_ms) >= ms->cfg.leave_ms;
}

const struct report *quorum_report(const struct voters *v, const struct voter *voter) {
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    bool has_reported = p != NULL && id_equal(p->report.by, voter->incarnation) &&
                        p->report.number == v->set.number;
    return has_reported ? &p->report : NULL;
}

bool quorum_is_responding(const struct peer *p,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    return id_equal(p->incarnations.present, incarnation) && !membership_is_silent(arg, p);
}

/* Rule C6. A read relies on the last clean pass, which may be from before the voter completed its return. */
static bool is_returning(const struct voters *v, const struct voter *voter, bool is_read) {
    if (quorum_is_self(v, voter)) {
        return voter_is_returning(v->return_phase);
    }
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    return p != NULL &&
           (voter_is_returning(p->report.return_phase) || (is_read && p->pass.was_returning));
}

/* ---- One set ---- */

struct count {
    uint32_t all;
    uint32_t gone;
    uint32_t yes;
    uint32_t returning; /* Among `yes`. */
};

static uint32_t majority(uint32_t count) {
    return count / 2 + 1;
}

/* Lemma 4: a read quorum intersects every write quorum, however many voters each side considers gone. A
 * writer may have counted the returning voters as gone, but not a majority without losing the set. */
static bool is_read_quorum(struct count count) {
    const uint32_t bypassed_max = majority(count.all) - 1;
    const uint32_t bypassed = count.returning < bypassed_max ? count.returning : bypassed_max;
    return count.yes + majority(count.all - bypassed) > count.all;
}

/* Without a majority a set acknowledges nothing, because its loss may never be recorded. Returning voters count for a write only
 * within a read quorum, which would reveal a later set. */
static bool is_enough(struct count count, bool is_read) {
    if (is_read) {
        return is_read_quorum(count);
    }
    const uint32_t yes = is_read_quorum(count) ? count.yes : count.yes - count.returning;
    return count.gone < majority(count.all) && yes >= majority(count.all - count.gone);
}

static void count_voter(const struct voters *v, const struct voter *voter,
                        const struct voters_question *q, struct count *count) {
    bool holds = false;
    count->all++;
    if (quorum_is_self(v, voter)) {
        holds = q->own;
    } else if (quorum_is_gone(v, voter)) {
        count->gone++;
    } else {
        const struct peer *p = membership_find(v->ms, &voter->wallet);
        holds = p != NULL && q->holds(p, voter->incarnation, q->arg);
    }
    count->yes += holds ? 1 : 0;
    count->returning += holds && is_returning(v, voter, q->is_read) ? 1 : 0;
}

static struct count count_voters(const struct voters *v, const struct voter *toggled,
                                 const struct voters_question *q) {
    const struct voter_set *set = &v->set;
    uint32_t toggled_idx = toggled == NULL ? set->count : voter_set_find(set, toggled);
    struct count count = { 0 };
    for (uint32_t i = 0; i < set->count; i++) {
        if (i != toggled_idx) {
            count_voter(v, &set->voters[i], q, &count);
        }
    }
    if (toggled != NULL && toggled_idx == set->count) {
        count_voter(v, toggled, q, &count);
    }
    return count;
}

bool quorum_holds(const struct voters *v, const struct voter *toggled,
                  const struct voters_question *q) {
    return is_enough(count_voters(v, toggled, q), q->is_read);
}

bool quorum_is_majority_enough(const struct voters *v) {
    const uint32_t yes = majority(v->set.count);
    return is_read_quorum((struct count){ .all = v->set.count, .yes = yes, .returning = yes });
}

static bool always(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                   const void *arg) {
    (void)p, (void)incarnation, (void)arg;
    return true;
}

bool quorum_is_lost(const struct voters *v, const struct voter *toggled) {
    const struct voters_question q = { .holds = always, .own = true };
    struct count count = count_voters(v, toggled, &q);
    count.yes = count.all - count.gone; /* Including unlisted voters that are not gone yet. */
    return !is_read_quorum(count);
}

uint32_t quorum_founder_idx(const struct voters *v) {
    const struct voter_set *set = &v->set;
    uint32_t first = set->count;
    uint32_t first_returning = set->count;
    uint32_t gone_count = 0;
    for (uint32_t i = set->count; i-- > 0;) {
        const bool is_gone = quorum_is_gone(v, &set->voters[i]);
        gone_count += is_gone ? 1 : 0;
        first = is_gone ? first : i;
        first_returning = !is_gone && is_returning(v, &set->voters[i], false) ? i : first_returning;
    }
    /* A node of 0.3.0 knows no returning voters, and would not found a set because of them. */
    return gone_count < majority(set->count) && first_returning < set->count ? first_returning
                                                                             : first;
}

uint32_t voters_read_count(const struct voters *v) {
    uint32_t count = v->set.count;
    return count - majority(count) + (quorum_own_idx(v) < count ? 0 : 1);
}

/* ---- Catching up with the previous set ---- */

/* Each voter of the previous set hands over, if both nodes run a release with conditional writes. A
 * founded set has no previous set. */
bool quorum_owes_handover(const struct voters *v, uint32_t idx) {
    const struct voter *voter = &v->set.voters[idx];
    return store_writer_is_tagged(v->ms->own) && store_writer_is_tagged(voter->incarnation) &&
           !id_equal(voter->incarnation, v->ms->own) && !id_is_zero(v->set.changed.incarnation) &&
           voter_compare(voter, &v->set.changed) != 0 && quorum_has_vote(v);
}

/* The pass must follow the handover: a proposal may have moved into the voter's store before the
 * handover reached it. */
static bool has_pulled(const struct voters *v, uint32_t idx) {
    const struct voter *voter = &v->set.voters[idx];
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    uint64_t handed_turn = v->handed_turn[idx];
    return p != NULL && p->pass.set_number >= v->set.number &&
           id_equal(p->pass.by, voter->incarnation) &&
           (handed_turn == 0 ? !quorum_owes_handover(v, idx) : p->pass.turn > handed_turn);
}

/* Returns true if the voters in `mask` are a read quorum of the previous set. */
static bool covers_previous(const struct voter_set *set, uint64_t mask, uint64_t returning) {
    uint32_t changed_idx = voter_set_find(set, &set->changed);
    struct count count = { .all = changed_idx < set->count ? set->count - 1 : set->count + 1 };
    for (uint32_t i = 0; i < set->count; i++) {
        bool counts = i != changed_idx && (mask >> i & 1) != 0;
        count.yes += counts ? 1 : 0;
        count.returning += counts && (returning >> i & 1) != 0 ? 1 : 0;
    }
    return id_is_zero(set->changed.incarnation) || is_read_quorum(count);
}

/* Rule C6. A mask of pulled voters does not show which were returning, so it includes those only if it is a
 * read quorum with them. */
static uint64_t countable(const struct voters *v, uint64_t pulled, bool is_read) {
    uint64_t returning = 0;
    for (uint32_t i = 0; i < v->set.count; i++) {
        returning |= is_returning(v, &v->set.voters[i], is_read) ? UINT64_C(1) << i : 0;
    }
    return covers_previous(&v->set, pulled, returning) ? pulled : pulled & ~returning;
}

uint64_t quorum_own_pulled(const struct voters *v) {
    uint64_t pulled = 0;
    for (uint32_t i = 0; i < v->set.count; i++) {
        bool has = quorum_is_self(v, &v->set.voters[i]) || has_pulled(v, i);
        pulled |= has ? UINT64_C(1) << i : 0;
    }
    return countable(v, pulled, true);
}

/* Returns true if the voters in `pulled`, together with voter idx itself unless it is returning, are a read
 * quorum of the previous set. A node that has pulled them has every write of that set. */
static bool is_caught_up(const struct voter_set *set, uint64_t pulled, uint32_t idx,
                         bool is_own_returning) {
    return covers_previous(set, is_own_returning ? pulled : pulled | UINT64_C(1) << idx, 0);
}

static uint64_t pulled_by(const struct voters *v, uint32_t idx) {
    const struct report *report = quorum_report(v, &v->set.voters[idx]);
    uint64_t pulled = report == NULL ? 0 : report->pulled;
    return quorum_is_self(v, &v->set.voters[idx]) ? v->pulled : pulled;
}

bool voters_is_caught_up(const struct voters *v) {
    return is_caught_up(&v->set, v->pulled, quorum_own_idx(v), voter_is_returning(v->return_phase));
}

void voters_note_pass(struct peer *from, const struct voters_message *message, uint64_t turn) {
    const struct voter_set *set = message->set;
    const struct voter sender = voter_of(&from->wallet, message->incarnation);
    struct pass *pass = &from->pass;
    uint64_t had_number = id_equal(pass->by, message->incarnation) ? pass->caught_up_number : 0;
    pass->was_returning = voter_is_returning(set->return_phase);
    bool has_caught_up =
        is_caught_up(set, set->pulled, voter_set_find(set, &sender), pass->was_returning);
    uint64_t has_number = has_caught_up ? set->number : 0;
    pass->turn = turn;
    pass->set_number = set->number;
    pass->caught_up_number = has_number > had_number ? has_number : had_number;
    memcpy(pass->by, message->incarnation, sizeof(pass->by));
}

bool voters_has_newly_caught_up(const struct voters *v, const struct peer *p) {
    const struct voter_set *set = &v->set;
    const struct voter voter = voter_of(&p->wallet, p->report.by);
    const bool is_still_returning = voter_is_returning(p->report.return_phase);
    const bool is_outdated =
        p->pass.caught_up_number < set->number || (p->pass.was_returning && !is_still_returning);
    return is_outdated && p->report.number == set->number &&
           is_caught_up(set, p->report.pulled, voter_set_find(set, &voter), is_still_returning);
}

/* Returns true if a write quorum has caught up, supposing that each voter has also pulled `assumed`. */
static bool has_quorum_caught_up(const struct voters *v, uint64_t assumed) {
    const struct voter_set *set = &v->set;
    struct count count = { .all = set->count };
    for (uint32_t i = 0; i < set->count; i++) {
        bool is_gone = quorum_is_gone(v, &set->voters[i]);
        count.gone += is_gone ? 1 : 0;
        bool has_caught_up = is_caught_up(set, pulled_by(v, i) | assumed, i,
                                          is_returning(v, &set->voters[i], false));
        count.yes += !is_gone && has_caught_up ? 1 : 0;
    }
    return is_enough(count, false);
}

bool quorum_can_catch_up(const struct voters *v) {
    uint64_t remaining = 0;
    for (uint32_t i = 0; i < v->set.count; i++) {
        remaining |= quorum_is_gone(v, &v->set.voters[i]) ? 0 : UINT64_C(1) << i;
    }
    return has_quorum_caught_up(v, countable(v, remaining, false));
}

static bool has_ballot(const struct voters *v) {
    bool has = false;
    for (uint32_t i = 0; i < v->set.count && !has; i++) {
        const struct report *report = quorum_report(v, &v->set.voters[i]);
        has = report != NULL && report->promised != 0;
    }
    return has;
}

bool quorum_is_settled(const struct voters *v) {
    if (id_is_zero(v->set.changed.incarnation) || v->settled == v->set.number) {
        return true;
    }
    /* Only voters that are gone now may have shown another node that the set had settled. A ballot proves
     * it too, because the first ballot of a set waits for that (rule C2). */
    return has_quorum_caught_up(v, 0) || (has_ballot(v) && !quorum_can_catch_up(v));
}

/* ---- Quorums across sets ---- */

/* A change that any voter has accepted may already be decided. */
bool quorum_holds_with_successors(const struct voters *v, const struct voters_question *q) {
    const struct voter_set *set = &v->set;
    const struct voter *last = set->accepted != 0 ? &set->next : NULL;
    bool holds = quorum_holds(v, NULL, q) && (last == NULL || quorum_holds(v, last, q));
    for (uint32_t i = 0; i < set->count && holds; i++) {
        const struct report *report = quorum_report(v, &set->voters[i]);
        if (report != NULL && report->accepted != 0 &&
            (last == NULL || !voter_equal(last, &report->next))) {
            last = &report->next;
            holds = quorum_holds(v, last, q);
        }
    }
    return holds;
}

/* Counts all members in service that were heard recently, whether or not they vote. A set that has just
 * been founded does not represent the cluster yet. */
static bool holds_among_living(const struct membership *ms, const struct voters_question *q) {
    struct count count = { .all = 1, .yes = q->own ? 1 : 0 };
    for (size_t i = 0; i < ms->count; i++) {
        const struct peer *p = ms->peers[i];
        if (membership_is_living(ms, p)) {
            count.all++;
            count.yes += q->holds(p, p->incarnations.present, q->arg) ? 1 : 0;
        }
    }
    return is_enough(count, q->is_read);
}

bool voters_have_quorum(const struct voters *v, const struct voters_question *q) {
    if (v->set.number == 0) {
        return true;
    }
    return quorum_holds_with_successors(v, q) &&
           (q->is_read || (holds_among_living(v->ms, q) &&
                           (quorum_is_settled(v) || quorum_holds(v, &v->set.changed, q))));
}

/* ---- Reporting a missing majority ---- */

static bool is_working(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                       const void *arg) {
    return quorum_is_responding(p, incarnation, arg) && p->reach != REACH_STARTING &&
           p->reach != REACH_SILENT;
}

/* Without a voter set, as after a recovery, all listed members count. */
static struct count count_members(const struct voters *v, const struct voters_question *q) {
    const struct membership *ms = v->ms;
    if (v->set.number != 0) {
        return count_voters(v, NULL, q);
    }
    struct count count = { .all = (uint32_t)membership_other_count(ms) + 1, .yes = 1 };
    for (size_t i = 0; i < ms->count; i++) {
        count.yes += q->holds(ms->peers[i], ms->peers[i]->incarnations.present, q->arg) ? 1 : 0;
    }
    return count;
}

/* A stop on chain is final, so a voter is named only if this node has listened for it in vain. Returns false if
 * the list may be incomplete. */
static bool list_lifeless(const struct voters *v, char ids[static VOTERS_IDS_BYTES]) {
    const struct membership *ms = v->ms;
    const bool has_listened = ms->now_ms >= ms->deaf_ms + ms->cfg.voter_silence_ms;
    size_t len = 0;
    ids[0] = '\0';
    for (size_t i = 0; has_listened && i < ms->count && len < VOTERS_IDS_BYTES - ID_TEXT_BYTES;
         i++) {
        const struct peer *p = ms->peers[i];
        if ((v->set.number == 0 || voters_include(v, p)) && membership_is_silent(ms, p) &&
            membership_alive_ms(ms, p) == 0) {
            len += (size_t)snprintf(ids + len, VOTERS_IDS_BYTES - len, " %" PRIu64, p->instance_id);
        }
    }
    return len < VOTERS_IDS_BYTES - ID_TEXT_BYTES;
}

bool voters_have_majority(const struct voters *v, struct status *why) {
    const struct voters_question q = { .holds = quorum_is_responding, .arg = v->ms, .own = true };
    const struct count count = count_members(v, &q);
    *why = (struct status){ 0 };
    if (v->ms->cfg.voter_silence_ms == 0 || is_enough(count, false)) {
        return true;
    }
    char ids[VOTERS_IDS_BYTES];
    const bool is_complete = list_lifeless(v, ids);
    status_set(why, STATUS_UNAVAILABLE, "only %" PRIu32 " of %" PRIu32 " voters respond%s; %s%s%s",
               count.yes, count.all - count.gone,
               count.gone >= majority(count.all) ? ", and must replace the voter set"
               : count.returning > 0             ? ", and some may have been unlisted meanwhile"
                                                 : "",
               ids[0] == '\0' ? "the others may still be running"
                              : "stop on chain those that have exited: instances",
               ids, is_complete ? "" : " ...");
    return false;
}

void voters_health(const struct voters *v, struct voters_health *out) {
    const struct voters_question q = { .holds = is_working, .arg = v->ms, .own = true };
    const struct count count = count_members(v, &q);
    *out = (struct voters_health){ .count = count.all - count.gone,
                                   .working_count = count.yes,
                                   .can_write = is_enough(count, false),
                                   .can_read = is_enough(count, true) };
    (void)list_lifeless(v, out->lifeless);
}
