/* SPDX-License-Identifier: Apache-2.0 */
/* Read-only views of the replica: statistics, the members for /status, and the check of
 * invariants. */
#include "replica/internal.h"

/* With a voter set only voters count: other listed members may have exited long ago. */
void replica_stats(const struct replica *r, struct replica_stats *out) {
    *out = r->stats;
    out->voter_count = voters_current(r->voters)->count;
    out->other_count = 0;
    out->reachable_count = 0;
    for (size_t i = 0; i < r->count; i++) {
        if (voters_current(r->voters)->number == 0 ||
            voters_include(r->voters, &r->members[i].peer)) {
            out->other_count++;
            out->reachable_count += r->members[i].peer.reach == REACH_ANSWERS ? 1 : 0;
        }
    }
}

bool replica_view(const struct replica *r, size_t idx, const struct replica_now *now,
                  struct replica_view *out) {
    *out = (struct replica_view){ 0 };
    if (idx >= r->count) {
        return false;
    }
    const struct member *m = &r->members[idx];
    *out = (struct replica_view){ .wallet = m->peer.wallet,
                                  .url = m->url,
                                  .is_away = m->is_away,
                                  .reachable = member_is_reachable(r, m, now->mono_ms),
                                  .in_service = m->peer.said.in_service,
                                  .position = m->cursor.since,
                                  .lag_count = m->cursor.last > m->cursor.since
                                                   ? m->cursor.last - m->cursor.since
                                                   : 0,
                                  .lag_ms = m->lag_ms == 0 ? 0 : now->mono_ms - m->lag_ms,
                                  .heard_ms = m->peer.said.answered_ms,
                                  .has_alarm = m->has_record_alarm || m->compared.has_alarm,
                                  .error = m->error };
    return true;
}

static void check_shown(const struct shown *shown) {
    const struct vector *latest = shown->latest;
    ASSERT(latest == NULL || !id_is_zero(shown->by));
    ASSERT(shown->candidate == NULL || vector_covers(latest, shown->candidate));
    ASSERT(shown->settled == NULL || vector_covers(latest, shown->settled));
    ASSERT(shown->settled == NULL || shown->candidate == NULL ||
           vector_covers(shown->candidate, shown->settled));
}

static void check_member(const struct replica *r, const struct member *m) {
    check_shown(&m->shown);
    incarnations_check(&m->peer.incarnations);
    ASSERT(m->url != NULL);
    ASSERT(m->task.kind == REPLICA_IDLE || m->task.ticket != 0);
    ASSERT(!m->task.is_merging || m->task.was_asked);
    /* What is asked ahead follows a page that has come, which may wait for its turn. */
    ASSERT(m->ahead_count == 0 || (m->task.kind == REPLICA_PULL && m->task.was_asked));
    ASSERT(m->ahead_count <= REPLICA_AHEAD_COUNT_MAX);
    for (size_t i = 0; i < REPLICA_AHEAD_COUNT_MAX; i++) {
        const struct task *t = &m->ahead[i];
        ASSERT((t->kind == REPLICA_PULL) == (i < m->ahead_count));
        ASSERT(!t->is_merging && !t->is_repair);
        ASSERT(i + 1 >= m->ahead_count || t->was_asked);
    }
    ASSERT(m->cursor.since == 0 || !id_is_zero(m->peer.incarnations.present));
    ASSERT(!m->is_complete || r->has_secret);
    ASSERT(m->lead.turn <= r->membership.turn);
}

void replica_check(const struct replica *r, const struct store *s) {
    ASSERT(r->count <= REPLICA_MEMBER_COUNT_MAX);
    ASSERT(r->count == r->membership.count);
    ASSERT(!r->in_service || (r->has_secret && r->membership.has_list));
    ASSERT(!r->membership.has_own || r->membership.own[0] == store_writer(s)[0]);
    for (size_t i = 0; i < r->count; i++) {
        check_member(r, &r->members[i]);
        ASSERT(r->membership.peers[i] == &r->members[i].peer);
        for (size_t k = 0; k < i; k++) {
            ASSERT(!wallet_equal(&r->members[i].peer.wallet, &r->members[k].peer.wallet));
            ASSERT(r->members[i].lead.turn == 0 ||
                   r->members[i].lead.turn != r->members[k].lead.turn);
        }
    }
}
