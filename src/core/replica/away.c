/* SPDX-License-Identifier: Apache-2.0 */
/* Members that leave the registry or stay silent for too long. Such a member is away: garbage collection
 * stops waiting for it. It may return with writes that no other node has, so this file records how much of
 * its data had arrived. collect.c applies rule R5 to these records. */
#include "replica/internal.h"

uint64_t member_all_unix_ms(const struct replica *r, const struct member *m) {
    uint64_t skew_ms = r->cfg.clock_skew_ms;
    bool is_sure = m->peer.incarnations.heard_count == 0 && m->clean.unix_ms > skew_ms;
    return is_sure ? m->clean.unix_ms - skew_ms : 0;
}

uint64_t member_had_unix_ms(const struct member *m) {
    return m->clean.unix_ms != 0 ? m->clean.unix_ms : m->since_unix_ms;
}

void note_bound(struct replica *r, const struct member *m, uint64_t now_ms) {
    uint64_t skew_ms = r->cfg.clock_skew_ms;
    uint64_t had_unix_ms = member_had_unix_ms(m);
    uint64_t all_unix_ms = had_unix_ms > skew_ms ? had_unix_ms - skew_ms : 0;
    struct bound *b = &r->new_bound;
    if (!b->is_set || all_unix_ms < b->all_unix_ms) {
        b->all_unix_ms = all_unix_ms;
    }
    b->is_set = true;
    b->at_ms = now_ms;
}

void note_departed(struct replica *r, const struct member *m, uint64_t now_ms) {
    note_bound(r, m, now_ms);
    r->has_orphans = r->has_orphans || m->has_partial;
    struct departed d = { .is_set = true,
                          .wallet = m->peer.wallet,
                          .all_unix_ms = member_all_unix_ms(r, m),
                          .left_ms = now_ms };
    memcpy(d.incarnation, m->peer.incarnations.present, sizeof(d.incarnation));
    membership_note_departed(&r->membership, &d);
}

void members_age(struct replica *r, uint64_t now_ms) {
    struct status why;
    if (membership_has_left(&r->membership)) {
        /* The members ignore a node that is not listed, so their silence does not count. */
        for (size_t i = 0; i < r->count; i++) {
            r->members[i].seen_ms = now_ms;
        }
        return;
    }
    if (r->cfg.silent_keep_ms == 0 || voters_current(r->voters)->number == 0 ||
        !voters_have_majority(r->voters, &why)) {
        return; /* This node itself may be the one that is cut off. */
    }
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = &r->members[i];
        uint64_t heard_ms = peer_heard_ms(&m->peer);
        uint64_t since_ms = heard_ms > m->seen_ms ? heard_ms : m->seen_ms;
        /* A pre-voting member (voters/voters.h) never gives up on another member, so it is never
         * given up on either. */
        bool is_old = heard_ms != 0 && id_is_zero(m->peer.report.by);
        if (!m->is_away && !is_old && now_ms - since_ms >= r->cfg.silent_keep_ms) {
            m->is_away = true;
            note_departed(r, m, now_ms);
        }
    }
}

void member_is_seen(struct replica *r, struct member *m, uint64_t now_ms) {
    m->seen_ms = now_ms;
    if (m->is_away) {
        m->is_away = false;
        membership_take_departed(&r->membership, &m->peer.wallet, &m->returned);
    }
}

/* ---- When this node is the one that is away ---- */

static bool was_pulled_since(const struct peer *p,
                             const uint8_t incarnation[static STORE_WRITER_BYTES],
                             const void *arg) {
    const uint64_t *since_ms = arg;
    return member_of(p)->clean.ms > *since_ms && id_equal(p->pass.by, incarnation);
}

void members_note_synced(struct replica *r, const struct replica_now *now) {
    const struct voters_question q = {
        .holds = was_pulled_since, .arg = &r->synced.mono_ms, .own = true, .is_read = true
    };
    if (r->in_service && voters_have_quorum(r->voters, &q)) {
        r->synced = *now;
    }
}

uint64_t replica_synced_unix_ms(const struct replica *r, uint64_t unix_ms) {
    const uint64_t pass_ms = (uint64_t)r->cfg.wait_ms + 2 * (uint64_t)r->cfg.interval_ms;
    const bool has_voters = voters_current(r->voters)->number != 0;
    return has_voters && r->synced.unix_ms + pass_ms < unix_ms ? r->synced.unix_ms : unix_ms;
}
