/* SPDX-License-Identifier: Apache-2.0 */
/* The module's lifetime and its periodic step. The step also founds a voter set where no vote is
 * possible: in a new cluster, after an upgrade or a recovery, and when a majority is gone for good. */
#include "voters/voters.h"

#include <stdlib.h>

#include "voters/internal.h"

/* The number of a set that replaces a lost one. It exceeds any successor that this node has missed. */
#define FOUNDED_AFTER(number) (((number) | 0xffffU) + 1)
/* The number of a set whose predecessor is unknown. It exceeds that of every earlier set. */
#define FOUNDED_AFTER_ALL(unix_ms) ((unix_ms) << 16)

RC voters_init(struct voters **out, struct membership *membership) {
    *out = NULL;
    struct voters *v = calloc(1, sizeof(*v));
    ENSURE(v != NULL, NOMEM);
    v->ms = membership;
    *out = v;
    return OK;
}

void voters_close(struct voters **voters) {
    free(*voters);
    *voters = NULL;
}

void voters_begin(struct voters *v, const struct voter_set *set) {
    v->set = set != NULL ? *set : (struct voter_set){ 0 };
    v->settled = 0;
    v->old_turn = 0;
    v->is_recovered = false;
    ballot_enter(v);
}

void voters_set_returning(struct voters *v, bool is_returning) {
    if (is_returning != voter_is_returning(v->return_phase)) {
        v->return_phase++;
        ballot_announce(v);
    }
}

void voters_note_recovery(struct voters *v, bool is_recovered) {
    v->is_recovered = is_recovered;
}

void voters_note_handover(struct voters *v, uint32_t idx) {
    v->handed_turn[idx] = ++v->ms->turn;
    ballot_announce(v);
}

/* ---- Founding ---- */

/* Every voter set that no vote has decided begins here. Except at a cluster's birth, it may lack acknowledged
 * writes, so it starts a lineage. The random id of the founder's incarnation names that lineage. */
static void found(struct voters *v, uint64_t number) {
    const struct voter self = voter_of(&v->ms->self, v->ms->own);
    v->set = voter_set_first(&self, number);
    for (size_t i = 0; number != VOTER_SET_AT_BIRTH && i < sizeof(v->set.lineage); i++) {
        v->set.lineage = v->set.lineage << 8 | self.incarnation[i];
    }
    ballot_enter(v);
}

/* Returns true if every listed member is in service and knows no other voter set, and this node has the
 * lowest wallet. Pre-voting members never found a set; may_be_mixed tolerates them. */
static bool is_first_of_all(const struct voters *v, bool may_be_mixed) {
    const struct membership *ms = v->ms;
    bool is_first =
        ms->listed_count <= ms->count && ms->now_ms - ms->list_ms <= ms->cfg.voter_silence_ms;
    for (size_t i = 0; i < ms->count && is_first; i++) {
        const struct peer *p = ms->peers[i];
        bool has_reported = incarnations_is_present(&p->incarnations, p->report.by);
        bool is_after = span_compare(wallet_span(&ms->self), wallet_span(&p->wallet)) < 0;
        is_first = membership_is_living(ms, p) &&
                   (has_reported ? is_after && p->report.number == v->set.number : may_be_mixed);
    }
    return is_first;
}

/* Returns true if nodes without data have founded the set. They know no earlier number, so they must not count on from
 * theirs: it could overtake a survivor's, and hide the loss. */
static bool is_placeholder(const struct voters *v, const struct voters_step *step) {
    return v->set.number == VOTER_SET_AMONG_LISTED && step->awaits_restore;
}

static void found_first(struct voters *v, const struct voters_step *step) {
    if (v->is_recovered) {
        found(v, FOUNDED_AFTER_ALL(step->unix_ms));
    } else if (step->is_founder || is_first_of_all(v, false)) {
        found(v, step->is_founder ? VOTER_SET_AT_BIRTH : VOTER_SET_AMONG_LISTED);
    }
}

/* Returns true if, since the loss, this node has pulled every remaining voter. It must also have pulled
 * every member that has served under this set, because it may have missed later sets. If no voter is left,
 * it must have pulled every member. */
static bool has_remaining_data(const struct voters *v, bool is_any_left) {
    const struct membership *ms = v->ms;
    for (uint32_t i = 0; i < v->set.count; i++) {
        const struct voter *voter = &v->set.voters[i];
        const struct peer *p = membership_find(ms, &voter->wallet);
        bool counts = !quorum_is_self(v, voter) && !quorum_is_gone(v, voter);
        if (counts && (p == NULL || p->pass.turn <= v->lost_turn)) {
            return false;
        }
    }
    for (size_t i = 0; i < ms->count; i++) {
        const struct peer *p = ms->peers[i];
        bool has_served = p->said.in_service && peer_heard_ms(p) >= ms->set_ms;
        if ((has_served || !is_any_left) && p->pass.turn <= v->lost_turn) {
            return false;
        }
    }
    return true;
}

/* A set that can never settle can never change either. That happens if a voter is removed, and half of the
 * rest are gone before the others have pulled them. A report of such a pull may still be under way, but
 * replace_lost pulls every remaining voter first, and so receives it. */
static bool is_lost(const struct voters *v) {
    return quorum_is_lost(v, NULL) ||
           (!quorum_is_settled(v) &&
            (quorum_is_lost(v, &v->set.changed) || !quorum_can_catch_up(v)));
}

/* So many voters are gone that a write may have existed only on them. One remaining voter collects
 * the data of the others and founds a new set. Returns true if this call has founded it. */
static bool replace_lost(struct voters *v, const struct voters_step *step) {
    const struct voter_set *set = &v->set;
    if (v->lost_turn == 0) {
        ballot_announce(v);
        v->lost_turn = v->news_turn;
        return false;
    }
    const uint32_t first = quorum_founder_idx(v);
    bool is_any_left = first < set->count;
    bool is_first = is_any_left ? quorum_is_self(v, &set->voters[first]) : is_first_of_all(v, true);
    if (!is_first || !has_remaining_data(v, is_any_left)) {
        return false;
    }
    found(v,
          is_placeholder(v, step) ? FOUNDED_AFTER_ALL(step->unix_ms) : FOUNDED_AFTER(set->number));
    return true;
}

/* The founder of VOTER_SET_AMONG_LISTED adds no voter until it has every write that a majority of the
 * listed members acknowledged. For that it pulls a read quorum of them, after they learned of the set. */
static bool has_taken_over(const struct voters *v) {
    size_t count = 0;
    for (size_t i = 0; i < v->ms->count; i++) {
        const struct peer *p = v->ms->peers[i];
        bool counts = p->pass.set_number >= v->set.number && p->incarnations.heard_count == 0 &&
                      id_equal(p->pass.by, p->incarnations.present);
        count += counts ? 1 : 0;
    }
    return v->set.number != VOTER_SET_AMONG_LISTED || count >= membership_read_count(v->ms);
}

/* ---- The step ---- */

static void note_pulled(struct voters *v) {
    uint64_t pulled = v->pulled | quorum_own_pulled(v);
    if (pulled != v->pulled) {
        v->pulled = pulled;
        ballot_announce(v);
    }
}

struct voters_progress voters_step(struct voters *v, const struct voters_step *step) {
    struct membership *ms = v->ms;
    struct voters_progress progress = { 0 };
    ms->now_ms = step->now_ms;
    if (ms->cfg.voter_silence_ms == 0 || !ms->has_own || !ms->has_list || !step->has_secret) {
        return progress;
    }
    upgrade_step(v);
    if (v->set.number != 0) {
        ballot_learn(v);
        /* A set stays settled, even if the voters that reported it leave the registry. */
        v->settled = quorum_is_settled(v) ? v->set.number : v->settled;
    }
    if (!step->in_service || membership_has_left(ms)) {
        return progress;
    }
    /* A node that was alone while it awaited the restore has founded VOTER_SET_AMONG_LISTED. Under that
     * set, a listed instance that never joins would cost it the majority. */
    const bool is_own_first = v->set.number == VOTER_SET_AMONG_LISTED && quorum_own_idx(v) == 0 &&
                              (ms->count == 0 || !has_taken_over(v));
    if (v->set.number == 0 || (v->is_recovered && is_own_first)) {
        found_first(v, step);
    } else if (is_lost(v)) {
        progress.has_lost_quorum = replace_lost(v, step);
    } else {
        v->lost_turn = 0; /* After a false alarm, a real loss needs new passes. */
        progress.is_voting = !is_placeholder(v, step) && quorum_own_idx(v) < v->set.count &&
                             has_taken_over(v) && ballot_propose(v);
    }
    v->is_recovered = false;
    note_pulled(v);
    return progress;
}

/* ---- Queries ---- */

const struct voter_set *voters_current(const struct voters *v) {
    return &v->set;
}

void voters_copy(const struct voters *v, struct voter_set *out) {
    *out = v->set;
    out->is_told = v->ms->cfg.voter_silence_ms != 0;
    out->pulled = v->pulled;
    out->is_mixed = voters_has_heard_old(v);
    out->return_phase = v->return_phase;
}

uint64_t voters_news_turn(const struct voters *v) {
    return v->news_turn;
}

bool voters_include(const struct voters *v, const struct peer *p) {
    bool has = false;
    for (uint32_t i = 0; i < v->set.count && !has; i++) {
        has = wallet_equal(&v->set.voters[i].wallet, &p->wallet);
    }
    return has;
}

bool voters_may_join(const struct voters *v) {
    return v->set.number != 0 && quorum_own_idx(v) == v->set.count &&
           v->set.count < VOTER_COUNT_MAX;
}

/* A node without a registry on chain has no voter set and no other member. */
static bool is_alone(const struct membership *ms) {
    return ms->cfg.voter_silence_ms == 0 && ms->count == 0;
}

void voters_view(const struct voters *v, struct voters_view *out) {
    *out = (struct voters_view){ .epoch = v->epoch, .count = 1, .at = v->set.voters };
    if (is_alone(v->ms)) {
        out->is_voter = true;
        return;
    }
    out->count = v->set.count;
    /* Rule C6. The consensus module counts a plain majority, which must not miss a QUORUM write. */
    const bool counts = !voter_is_returning(v->return_phase) || quorum_is_majority_enough(v);
    out->own_idx = counts && voters_is_caught_up(v) ? quorum_own_idx(v) : v->set.count;
    out->is_voter = quorum_has_vote(v);
    out->loss_epoch = v->loss_epoch;
    for (uint32_t i = 0; i < v->set.count; i++) {
        bool is_due = v->handed_turn[i] == 0 && quorum_owes_handover(v, i);
        out->handover_mask |= is_due ? UINT32_C(1) << i : 0;
    }
}

uint64_t voters_epoch(const struct voters *v) {
    return v->epoch;
}

uint64_t voters_loss_number(const struct voters *v) {
    return v->set.number / FOUNDED_AFTER(VOTER_SET_AT_BIRTH);
}

/* The founder of VOTER_SET_AMONG_LISTED may still lack writes of the listed members. */
bool voters_are_established(const struct voters *v) {
    return v->set.number > (v->ms->count == 0 ? 0 : VOTER_SET_AMONG_LISTED) || is_alone(v->ms);
}
