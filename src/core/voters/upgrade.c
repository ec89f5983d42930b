/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps quorums safe during a rolling upgrade. A pre-voting member runs a release without voter sets: it
 * acknowledges a write once a majority of all listed members has it. While such members exist, or their
 * writes may be missing here, this node must satisfy both kinds of quorum. */
#include "voters/internal.h"

/* A peer counts even if it is silent or has only sent requests: its acknowledgements remain valid. */
static bool is_old(const struct peer *p) {
    bool has_reported =
        !id_is_zero(p->report.by) && !incarnations_is_retired(&p->incarnations, p->report.by);
    return (p->has_asked || !id_is_zero(p->incarnations.present)) && !has_reported;
}

static bool has_old_peer(const struct membership *ms, bool must_be_recent) {
    bool has = false;
    for (size_t i = 0; i < ms->count && !has; i++) {
        const struct peer *p = ms->peers[i];
        has = is_old(p) && !(must_be_recent && membership_is_silent(ms, p));
    }
    return has;
}

/* A member that this node cannot reach, and knows only from its requests, still serves the others. */
static bool may_acknowledge_writes(const struct membership *ms, const struct peer *p) {
    return membership_is_living(ms, p) ||
           (p->asked_in_service_ms != 0 &&
            ms->now_ms < p->asked_in_service_ms + ms->cfg.voter_silence_ms);
}

/* Pre-voting members can acknowledge writes only while a majority of the listed members is alive. Their
 * last writes are here once a read quorum was pulled after that. If most listed members stay silent, the
 * wait ends after silent_keep_ms. */
void upgrade_step(struct voters *v) {
    const struct membership *ms = v->ms;
    size_t living_count = 0;
    size_t pulled_count = 0;
    for (size_t i = 0; i < ms->count; i++) {
        living_count += may_acknowledge_writes(ms, ms->peers[i]) ? 1 : 0;
        pulled_count += ms->peers[i]->pass.turn > v->old_turn ? 1 : 0;
    }
    uint64_t keep_ms = ms->cfg.silent_keep_ms;
    if (has_old_peer(ms, false) && living_count >= membership_write_count(ms)) {
        v->old_turn = ms->turn;
        v->old_ms = ms->now_ms;
    } else if (pulled_count >= membership_read_count(ms) ||
               (keep_ms != 0 && ms->now_ms - v->old_ms >= keep_ms)) {
        v->old_turn = 0;
    }
}

bool voters_has_heard_old(const struct voters *v) {
    return has_old_peer(v->ms, false) || v->old_turn != 0;
}

/* A pre-voting member that has exited may stay listed, and no node that starts later can hear it. Silent
 * members therefore do not block a new voter. */
bool upgrade_can_add(const struct voters *v, const struct peer *p) {
    bool is_mixed = has_old_peer(v->ms, false) ? has_old_peer(v->ms, true) : v->old_turn != 0;
    return p->report.is_mixed || !is_mixed;
}

static bool reports_mixed(const struct peer *p,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    (void)arg;
    return id_equal(p->report.by, incarnation) && p->report.is_mixed;
}

bool voters_may_acknowledge(const struct voters *v, const struct peer *p) {
    const struct voters_question q = { .holds = reports_mixed, .own = true };
    return v->set.number == 0 || !is_old(p) || quorum_holds_with_successors(v, &q);
}

/* Returns true if this node or any voter has heard pre-voting members. */
static bool knows_of_old(const struct voters *v) {
    bool knows = voters_has_heard_old(v);
    for (uint32_t i = 0; i < v->set.count && !knows; i++) {
        const struct report *report = quorum_report(v, &v->set.voters[i]);
        knows = report != NULL && report->is_mixed;
    }
    return knows;
}

bool voters_count_listed(const struct voters *v) {
    return v->set.number <= VOTER_SET_AMONG_LISTED || knows_of_old(v);
}

/* Releases with conditional writes tag their incarnation ids. */
bool voters_have_old_release(const struct voters *v) {
    const struct membership *ms = v->ms;
    bool has = knows_of_old(v);
    for (uint32_t i = 0; i < v->set.count && !has; i++) {
        has = !store_writer_is_tagged(v->set.voters[i].incarnation);
    }
    for (size_t i = 0; i < ms->count && !has; i++) {
        const struct peer *p = ms->peers[i];
        has = membership_is_living(ms, p) && !store_writer_is_tagged(p->report.by);
    }
    return has;
}
