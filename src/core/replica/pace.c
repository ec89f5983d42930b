/* SPDX-License-Identifier: Apache-2.0 */
/* Batching of pages under a stream of writes. A write waits only for a majority, so only the fastest
 * members need each page at once. The others get one page every REPLICA_PACE_US. To the replication rules
 * that is network delay.
 *
 * A member is delayed only while faster members that are not delayed make a majority. If one of those
 * stops responding, writes wait REPLICA_PACE_US longer at most. */
#include "replica/internal.h"

struct contest {
    const struct member *candidate; /* For being delayed. */
    uint64_t now_us;
};

static bool was_served_recently(const struct pace *pace, uint64_t now_us) {
    return pace->sent_us != 0 && now_us - pace->sent_us < REPLICA_PACE_US;
}

/* Returns true if m can acknowledge the next write sooner than the candidate. */
static bool is_faster(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                      const void *arg) {
    const struct member *m = member_of(p);
    const struct contest *contest = arg;
    const struct pace *pace = &m->pace;
    bool acknowledges = m->shown.latest != NULL && id_equal(m->shown.by, incarnation) &&
                        incarnations_is_present(&m->peer.incarnations, incarnation);
    return m != contest->candidate && acknowledges && !pace->is_delayed &&
           was_served_recently(pace, contest->now_us) && pace->round_trip_us != 0 &&
           pace->round_trip_us <= contest->candidate->pace.round_trip_us;
}

/* Counts as replica_has_quorum does, and requires one member in any case, for ONE_PEER. */
static bool faster_make_majority(const struct replica *r, const struct contest *contest) {
    uint32_t count = 0;
    for (const struct member *m = r->members; m < r->members + r->count; m++) {
        count += is_faster(&m->peer, m->shown.by, contest) ? 1 : 0;
    }
    const struct voters_question q = { .holds = is_faster, .arg = contest, .own = true };
    return count > 0 && voters_have_quorum(r->voters, &q) &&
           (!voters_count_listed(r->voters) || count >= membership_write_count(&r->membership));
}

void replica_pace_request(struct replica *r, const struct wallet *member, uint64_t now_us) {
    struct member *m = member_find(r, member);
    if (m != NULL && m->pace.is_in_flight) {
        m->pace.is_in_flight = false;
        m->pace.round_trip_us = now_us - m->pace.sent_us + 1;
    }
}

uint64_t replica_pace_page(struct replica *r, const struct wallet *member, bool may_wait,
                           uint64_t now_us) {
    struct member *m = member_find(r, member);
    if (m == NULL) {
        return 0;
    }
    const struct contest contest = { m, now_us };
    m->pace.is_delayed =
        may_wait && was_served_recently(&m->pace, now_us) && faster_make_majority(r, &contest);
    if (m->pace.is_delayed) {
        return m->pace.sent_us + REPLICA_PACE_US;
    }
    m->pace.sent_us = now_us;
    m->pace.is_in_flight = true;
    return 0;
}
