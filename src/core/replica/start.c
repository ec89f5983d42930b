/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a starting node enters service: once it has fully pulled a read quorum, or once its
 * wait has ended (rule R4; src/core/replica/PROOF.md, section 11). */
#include <stdio.h>

#include "replica/internal.h"

/* Returns true if the member was fully pulled and its incarnation is not in doubt. A member that
 * has restarted meanwhile may acknowledge writes without having heard of this node's start. */
static bool is_complete(const struct member *m) {
    return m->is_complete && m->peer.incarnations.heard_count == 0;
}

static size_t complete_count(const struct replica *r) {
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        count += is_complete(&r->members[i]) ? 1 : 0;
    }
    return count;
}

static bool has_given_all(const struct peer *p,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg) {
    const struct member *m = member_of(p);
    const struct replica *r = arg;
    return is_complete(m) && id_equal(m->peer.incarnations.present, incarnation) &&
           m->peer.pass.caught_up_number >= voters_current(r->voters)->number;
}

/* Returns true if this node provably has every write that was acknowledged with QUORUM. */
static bool has_enough(const struct replica *r) {
    if (r->count == 0) {
        /* A node without any data got the secret from a member, which its list may not show yet. */
        return !hold_is_due(r);
    }
    bool is_newcomer = false;
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        is_newcomer = is_newcomer || (is_complete(m) && m->has_admitted);
    }
    const struct voters_question q = { .holds = has_given_all, .arg = r, .is_read = true };
    return is_newcomer || r->is_founder ||
           (voters_have_quorum(r->voters, &q) &&
            (!voters_count_listed(r->voters) ||
             complete_count(r) >= membership_read_count(&r->membership)));
}

/* Returns true if every member in service that responds was fully pulled. */
static bool has_all_that_answer(const struct replica *r) {
    for (size_t i = 0; i < r->count; i++) {
        if (r->members[i].peer.reach == REACH_ANSWERS && !is_complete(&r->members[i])) {
            return false;
        }
    }
    return true;
}

void start_hear_wait(struct replica *r, uint32_t wait_ms, uint64_t now_ms) {
    wait_ms = wait_ms < REPLICA_START_WAIT_MS_MAX ? wait_ms : REPLICA_START_WAIT_MS_MAX;
    if (now_ms + wait_ms > r->start.heard_wait_at_ms + r->start.heard_wait_ms) {
        r->start.heard_wait_ms = wait_ms;
        r->start.heard_wait_at_ms = now_ms;
    }
}

uint32_t start_told_wait_ms(const struct replica *r, uint64_t now_ms) {
    bool counts = now_ms - r->start.heard_wait_at_ms < r->start.heard_wait_ms;
    return counts && r->start.heard_wait_ms > r->cfg.start_wait_ms ? r->start.heard_wait_ms
                                                                   : r->cfg.start_wait_ms;
}

uint64_t start_alone_at_ms(const struct replica *r) {
    uint64_t own_ms = r->start.ms + r->cfg.start_wait_ms;
    uint64_t heard_ms = r->start.heard_wait_at_ms + r->start.heard_wait_ms;
    return own_ms > heard_ms ? own_ms : heard_ms;
}

/* A node that awaits a restore already serves keys, and does not pause that to become a voter. */
static void begin_service(struct replica *r, uint64_t now_ms) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    r->in_service = true;
    hold_if_incomplete(r);
    r->voter_due_ms = replica_is_held(r, hold) ? 0 : now_ms + r->cfg.voter_silence_ms / 3;
}

void start_update(struct replica *r, uint64_t now_ms) {
    if (r->in_service && !r->is_whole) {
        r->is_whole = complete_count(r) >= membership_read_count(&r->membership);
    }
    bool has_left = membership_has_left(&r->membership);
    if (r->in_service || !r->membership.has_list || !r->has_secret || has_left) {
        return;
    }
    if (!r->start.is_set) {
        r->start.is_set = true;
        r->start.ms = now_ms;
    }
    if (hold_is_due(r) && !r->membership.has_own) {
        return; /* A hold's id derives from the incarnation, which replica_next sets. */
    }
    if (has_enough(r)) {
        begin_service(r, now_ms);
        r->is_whole = true;
        return;
    }
    if (now_ms >= start_alone_at_ms(r) && has_all_that_answer(r)) {
        /* A write that only unreachable members acknowledged would be missing here. */
        begin_service(r, now_ms);
        r->stats.durability_reset_count++;
    }
}

bool replica_in_service(const struct replica *r, struct status *why) {
    *why = (struct status){ 0 };
    if (r->in_service) {
        return true;
    }
    if (!r->has_secret) {
        status_set(why, STATUS_UNAVAILABLE, "it holds no master secret yet");
    } else if (!r->membership.has_list) {
        status_set(why, STATUS_UNAVAILABLE, "it does not know the cluster's members yet");
    } else if (membership_has_left(&r->membership)) {
        status_set(why, STATUS_UNAVAILABLE, "the registry does not list this node any more");
    } else {
        status_set(why, STATUS_UNAVAILABLE,
                   "it has the data of %zu other members in service, and needs that of %zu; "
                   "it waits START_WAIT_SECONDS for members that do not respond",
                   complete_count(r),
                   voters_current(r->voters)->number != 0 ? voters_read_count(r->voters)
                                                          : membership_read_count(&r->membership));
    }
    return false;
}
