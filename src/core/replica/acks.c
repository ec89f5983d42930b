/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the members' acknowledgements of a write. A member acknowledges a write by sending a pull
 * request whose version vector covers it. This file also compares this node's clock and newest
 * block with the members'. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "replica/internal.h"

/* A member's reported state stays valid for this many intervals. */
#define HEARD_INTERVALS 3

/* Returns true if the member's latest vector comes from its present incarnation, which is not in
 * doubt. */
static bool counts(const struct member *m) {
    return m->shown.latest != NULL && incarnations_is_present(&m->peer.incarnations, m->shown.by);
}

static bool has_acked(const struct member *m, const struct store_stamp *stamp) {
    return counts(m) && vector_hlc(m->shown.latest, stamp->writer) >= stamp->hlc;
}

uint32_t replica_acks(const struct replica *r, const struct store_stamp *stamp) {
    uint32_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        count += has_acked(&r->members[i], stamp) ? 1 : 0;
    }
    return count;
}

static bool has_stamp(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                      const void *arg) {
    const struct member *m = member_of(p);
    return id_equal(m->shown.by, incarnation) && has_acked(m, arg);
}

bool replica_has_quorum(const struct replica *r, const struct store_stamp *stamp) {
    const struct voters_question q = { .holds = has_stamp, .arg = stamp, .own = true };
    return voters_have_quorum(r->voters, &q) &&
           (!voters_count_listed(r->voters) ||
            replica_acks(r, stamp) >= replica_acks_for_quorum(r));
}

uint32_t replica_acks_for_quorum(const struct replica *r) {
    return membership_write_count(&r->membership);
}

uint32_t replica_other_count(const struct replica *r) {
    return (uint32_t)r->count;
}

bool replica_living_have(const struct replica *r, const struct store_stamp *stamp) {
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (peer_heard_ms(&m->peer) != 0 && !membership_is_silent(&r->membership, &m->peer) &&
            !has_acked(m, stamp)) {
            return false;
        }
    }
    return true;
}

struct poll {
    size_t heard_count;
    size_t behind_count; /* Members whose newest block is far ahead of ours. */
    size_t skewed_count; /* Members whose clock is far from ours. */
};

static struct poll ask_around(const struct replica *r, uint64_t now_ms) {
    uint64_t span_ms = r->cfg.interval_ms > r->cfg.wait_ms ? r->cfg.interval_ms : r->cfg.wait_ms;
    struct poll poll = { 0 };
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (m->peer.said.ms == 0 || !m->peer.said.in_service ||
            now_ms - m->peer.said.ms > HEARD_INTERVALS * span_ms) {
            continue;
        }
        poll.heard_count++;
        if (m->peer.said.head_block > r->head_block &&
            m->peer.said.head_unix_ms > r->head_unix_ms + r->cfg.head_lag_ms_max) {
            poll.behind_count++;
        }
        if (llabs((long long)m->peer.said.clock_ahead_ms) > r->cfg.clock_skew_ms) {
            poll.skewed_count++;
        }
    }
    return poll;
}

bool replica_is_level(const struct replica *r, const struct replica_now *now, struct status *why) {
    *why = (struct status){ 0 };
    struct poll poll = ask_around(r, now->mono_ms);
    if (2 * poll.behind_count > poll.heard_count) {
        status_set(why, STATUS_UNAVAILABLE,
                   "%zu of %zu members are ahead of its newest block by more than %" PRIu32 " s",
                   poll.behind_count, poll.heard_count, r->cfg.head_lag_ms_max / 1000);
        return false;
    }
    if (2 * poll.skewed_count > poll.heard_count) {
        status_set(why, STATUS_UNAVAILABLE,
                   "its clock differs from those of %zu of %zu members by more than %" PRIu32 " ms",
                   poll.skewed_count, poll.heard_count, r->cfg.clock_skew_ms);
        return false;
    }
    if (now->mono_ms < r->voter_due_ms && voters_may_join(r->voters)) {
        status_set(why, STATUS_UNAVAILABLE, "it is not a voter yet");
        return false;
    }
    return true;
}

/* Returns the writer's own entry, ignoring rest_hlc; 0 if it has none. */
static uint64_t known_own_hlc(const struct store_known *known, const uint8_t *writer) {
    for (size_t i = 0; i < known->count; i++) {
        if (id_equal(known->entries[i].writer, writer)) {
            return known->entries[i].hlc;
        }
    }
    return 0; /* It has no recent writes. */
}

bool replica_is_drained(const struct replica *r, const struct store *s,
                        const struct replica_now *now) {
    size_t count = store_known_count(s);
    struct store_known_entry *entries = calloc(count + 1, sizeof(*entries));
    if (entries == NULL) {
        return false;
    }
    struct store_known known;
    struct rc rc = store_known_copy(s, entries, count, &known);
    struct store_stamp stamp = { 0 };
    struct store_stamp ballot = store_ballot_stamp(store_writer(s), 0);
    if (rc.err == E_OK) {
        stamp.hlc = known_own_hlc(&known, store_writer(s));
        ballot.hlc = known_own_hlc(&known, ballot.writer);
    }
    memcpy(stamp.writer, store_writer(s), sizeof(stamp.writer));
    free(entries);
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (member_is_reachable(r, m, now->mono_ms) &&
            !(has_acked(m, &stamp) && has_acked(m, &ballot))) {
            return false;
        }
    }
    return rc.err == E_OK;
}
