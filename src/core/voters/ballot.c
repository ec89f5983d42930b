/* SPDX-License-Identifier: Apache-2.0 */
/* Decides the next voter set (rule C1). Each set runs one instance of Paxos, whose value is a single
 * voter to add or remove. There are no separate Paxos messages: every request and response carries the
 * sender's promised and accepted ballots, and each node acts on the latest reports of the voters. */
#include "voters/internal.h"

/* A proposer waits this long for each responding voter that precedes it. It waits twice this time more
 * before it competes with a ballot that is under way. */
#define PATIENCE_MS 500u

void ballot_announce(struct voters *v) {
    v->news_turn = ++v->ms->turn;
}

void ballot_enter(struct voters *v) {
    v->set.promised = 0;
    v->set.wanted = (struct voter){ 0 };
    v->set.accepted = 0;
    v->set.next = (struct voter){ 0 };
    v->ballot = 0;
    v->ballot_count = 0;
    v->lost_turn = 0;
    v->pulled = 0;
    v->epoch++;
    if (v->set.number > VOTER_SET_AT_BIRTH && id_is_zero(v->set.changed.incarnation)) {
        v->loss_epoch = v->epoch;
    }
    memset(v->handed_turn, 0, sizeof(v->handed_turn));
    v->ms->set_ms = v->ms->now_ms;
    v->ms->set_list_ms = 0;
    v->news_ms = v->ms->now_ms;
    ballot_announce(v);
}

/* ---- Choosing a change ---- */

static bool is_candidate(const struct voters *v, const struct peer *p) {
    return p->said.in_service && p->reach == REACH_ANSWERS &&
           incarnations_is_present(&p->incarnations, p->report.by) &&
           !membership_is_silent(v->ms, p) && upgrade_can_add(v, p);
}

/* Finds a member in service that is not a voter. Skips *skip_count matches, and counts them down. */
static bool find_new(const struct voters *v, uint32_t *skip_count, struct voter *out) {
    const struct voter_set *set = &v->set;
    for (size_t i = 0; i < v->ms->count && set->count < VOTER_COUNT_MAX; i++) {
        const struct peer *p = v->ms->peers[i];
        *out = voter_of(&p->wallet, p->incarnations.present);
        if (is_candidate(v, p) && voter_set_find(set, out) == set->count && (*skip_count)-- == 0) {
            return true;
        }
    }
    return false;
}

static bool is_silent(const struct voters *v, const struct voter *voter) {
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    return p != NULL && membership_is_silent(v->ms, p);
}

/* Finds another voter that matches. Skips as find_new does. */
static bool find_voter(const struct voters *v, uint32_t *skip_count, struct voter *out,
                       bool (*matches)(const struct voters *v, const struct voter *voter)) {
    const struct voter_set *set = &v->set;
    for (uint32_t i = 0; i < set->count && set->count > 1; i++) {
        const struct voter *voter = &set->voters[i];
        if (!quorum_is_self(v, voter) && matches(v, voter) && (*skip_count)-- == 0) {
            *out = *voter;
            return true;
        }
    }
    return false;
}

/* Rule C2: no change before the set has settled. Silent voters come last, because replacing the ended
 * incarnation of a restarted member is more urgent. */
static bool find_change(const struct voters *v, uint32_t skip_count, struct voter *out) {
    return quorum_is_settled(v) &&
           (find_voter(v, &skip_count, out, quorum_is_removable) || find_new(v, &skip_count, out) ||
            find_voter(v, &skip_count, out, is_silent));
}

/* Each ballot tries the next possible change, so a change without a majority cannot block the others. */
static bool choose_change(struct voters *v, struct voter *out) {
    if (find_change(v, v->ballot_count, out)) {
        return true;
    }
    v->ballot_count = 0;
    return find_change(v, 0, out);
}

/* Returns true if this node would itself propose to add or remove the voter. */
static bool would_change(const struct voters *v, const struct voter *voter) {
    const struct peer *p = membership_find(v->ms, &voter->wallet);
    if (!quorum_is_settled(v) || !voter_set_can_toggle(&v->set, voter)) {
        return false;
    }
    if (voter_set_find(&v->set, voter) == v->set.count) {
        return p != NULL && is_candidate(v, p) &&
               id_equal(p->incarnations.present, voter->incarnation);
    }
    return !quorum_is_self(v, voter) && (quorum_is_removable(v, voter) || is_silent(v, voter));
}

/* ---- The acceptor and the learner ---- */

/* A voter promises only if it wants the same change, or if an accepted change must be completed.
 * Otherwise two members that cannot reach each other would keep voting each other out, although most
 * others hear both. */
static bool may_promise(const struct voters *v, const struct report *report) {
    return v->set.accepted != 0 || report->accepted != 0 || would_change(v, &report->wanted);
}

/* Paxos phases 1b and 2b. A node that is not a voter only records the highest accepted proposal. */
static void answer_reports(struct voters *v) {
    struct voter_set *set = &v->set;
    bool votes = quorum_has_vote(v);
    for (uint32_t i = 0; i < set->count; i++) {
        const struct report *report = quorum_report(v, &set->voters[i]);
        if (report == NULL) {
            continue;
        }
        if (votes && report->promised > set->promised && may_promise(v, report)) {
            set->promised = report->promised;
            set->wanted = report->wanted;
            v->news_ms = v->ms->now_ms;
        }
        if (report->accepted > set->accepted && (!votes || report->accepted >= set->promised)) {
            set->accepted = report->accepted;
            set->next = report->next;
            set->promised = set->promised > report->accepted ? set->promised : report->accepted;
            v->news_ms = v->ms->now_ms;
        }
    }
}

struct ballot {
    uint64_t set_number;
    uint64_t number;
};

static bool has_promised(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                         const void *arg) {
    const struct ballot *b = arg;
    return id_equal(p->report.by, incarnation) && p->report.number == b->set_number &&
           p->report.promised == b->number;
}

static bool has_accepted(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                         const void *arg) {
    const struct ballot *b = arg;
    return id_equal(p->report.by, incarnation) && p->report.number == b->set_number &&
           p->report.accepted == b->number;
}

/* A new voter is listed, even if this node's list is from before the member returned. */
static void note_if_new(const struct voters *v, const struct voter *voter) {
    if (voter_set_find(&v->set, voter) == v->set.count) {
        membership_note_unlisted(v->ms, &voter->wallet, 0);
    }
}

/* A change is decided when a write quorum has accepted it in one ballot. */
static void take_decision(struct voters *v) {
    struct voter_set *set = &v->set;
    const struct ballot b = { set->number, set->accepted };
    const struct voters_question q = { .holds = has_accepted, .arg = &b, .own = true };
    if (set->accepted != 0 && voter_set_can_toggle(set, &set->next) && quorum_holds(v, NULL, &q)) {
        const struct voter next = set->next;
        note_if_new(v, &next);
        voter_set_toggle(set, &next);
        set->changed = next;
        set->number++;
        ballot_enter(v);
    }
}

void ballot_learn(struct voters *v) {
    answer_reports(v);
    take_decision(v);
}

/* Within one set an incarnation's ballots only grow, so a lower value comes from a delayed message. */
static void update_report(struct report *report, const struct voters_message *message) {
    const struct voter_set *set = message->set;
    if (!id_equal(report->by, message->incarnation) || set->number > report->number) {
        *report = (struct report){ .number = set->number };
        memcpy(report->by, message->incarnation, sizeof(report->by));
    }
    if (message->unix_ms >= report->unix_ms) {
        report->is_mixed = set->is_mixed;
        report->unix_ms = message->unix_ms;
    }
    if (set->return_phase > report->return_phase) {
        report->return_phase = set->return_phase;
    }
    if (set->number != report->number) {
        return;
    }
    report->pulled |= set->pulled;
    if (set->promised > report->promised) {
        report->wanted = set->wanted;
        report->promised = set->promised;
    }
    if (set->accepted > report->accepted) {
        report->next = set->next;
        report->accepted = set->accepted;
    }
}

void voters_hear(struct voters *v, struct peer *from, const struct voters_message *message,
                 uint64_t now_ms) {
    const struct voter_set *set = message->set;
    v->ms->now_ms = now_ms;
    if (v->ms->cfg.voter_silence_ms == 0 || !set->is_told || !voter_set_is_valid(set) ||
        incarnations_is_retired(&from->incarnations, message->incarnation)) {
        return;
    }
    update_report(&from->report, message);
    if (voter_set_is_later(set, &v->set)) {
        for (uint32_t i = 0; i < set->count; i++) {
            note_if_new(v, &set->voters[i]);
        }
        v->set = *set;
        ballot_enter(v);
    }
    if (set->lineage > v->set.lineage && voter_set_is_same(set, &v->set)) {
        v->set.lineage = set->lineage; /* An older release has dropped it on the way here. */
    }
    answer_reports(v);
}

/* ---- The proposer ---- */

/* A read quorum reveals every change that may be decided. A write quorum can decide the next one. */
static bool holds_for_both_quorums(const struct voters *v, struct voters_question *q) {
    q->is_read = false;
    bool is_written = quorum_holds(v, NULL, q);
    q->is_read = true;
    return is_written && quorum_holds(v, NULL, q);
}

/* Paxos needs only the read quorum here. The write quorum shows that a majority wants the change: fewer
 * voters could make a change that the next set reverts. */
static bool is_promised(const struct voters *v) {
    const struct ballot b = { v->set.number, v->ballot };
    struct voters_question q = { .holds = has_promised,
                                 .arg = &b,
                                 .own = v->set.promised == v->ballot };
    return v->ballot != 0 && q.own && holds_for_both_quorums(v, &q);
}

static bool can_decide(const struct voters *v) {
    struct voters_question q = { .holds = quorum_is_responding, .arg = v->ms, .own = true };
    return holds_for_both_quorums(v, &q);
}

/* Returns the number of responding voters that precede this node. They propose first. */
static uint32_t rank(const struct voters *v) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < quorum_own_idx(v); i++) {
        const struct voter *voter = &v->set.voters[i];
        const struct peer *p = membership_find(v->ms, &voter->wallet);
        count += p != NULL && quorum_is_responding(p, voter->incarnation, v->ms) ? 1 : 0;
    }
    return count;
}

/* Paxos phase 2a: proposes the change of the highest accepted ballot, or else this node's own. */
static void propose(struct voters *v) {
    struct voter_set *set = &v->set;
    set->next = set->accepted != 0 ? set->next : set->wanted;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct report *report = quorum_report(v, &set->voters[i]);
        if (report != NULL && report->accepted > set->accepted) {
            set->accepted = report->accepted;
            set->next = report->next;
        }
    }
    set->accepted = v->ballot;
    v->news_ms = v->ms->now_ms;
    ballot_announce(v);
}

/* Paxos phase 1a. The ballot exceeds all known ballots, including those that this node did not promise.
 * The voter's index makes it unique. */
static void prepare(struct voters *v, const struct voter *change) {
    struct voter_set *set = &v->set;
    uint64_t highest = set->promised;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct report *report = quorum_report(v, &set->voters[i]);
        highest = report != NULL && report->promised > highest ? report->promised : highest;
    }
    v->ballot = (highest / VOTER_COUNT_MAX + 1) * VOTER_COUNT_MAX + quorum_own_idx(v);
    v->ballot_count++;
    set->promised = v->ballot;
    set->wanted = *change;
    v->news_ms = v->ms->now_ms;
    ballot_announce(v);
}

bool ballot_propose(struct voters *v) {
    struct voter change = { 0 };
    bool is_due = choose_change(v, &change);
    if ((!is_due && v->set.accepted == 0) || !can_decide(v)) {
        v->news_ms = v->ms->now_ms;
        return false;
    }
    if (v->set.accepted != v->ballot && is_promised(v)) {
        propose(v);
        return true;
    }
    uint64_t wait_ms = PATIENCE_MS * (uint64_t)(rank(v) + (v->set.promised == 0 ? 0 : 2));
    if (v->ms->now_ms - v->news_ms >= wait_ms) {
        prepare(v, &change);
    }
    return true;
}
