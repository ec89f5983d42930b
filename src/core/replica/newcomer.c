/* SPDX-License-Identifier: Apache-2.0 */
/* Lets the first nodes of a new cluster start without a read quorum
 * (src/core/replica/PROOF.md, section 11). The founder generated the master secret, so
 * for a while it knows every node that can have entered service. A member that never was in service
 * has acknowledged nothing, and has nothing to lose. */
#include <string.h>

#include "replica/internal.h"

static size_t admitted_count(const struct replica *r) {
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        count += id_is_zero(r->members[i].newcomer) ? 0 : 1;
    }
    return count;
}

/* With three voters, the other two are a majority whose writes may be missing here. The third voter
 * may exist as soon as this node has accepted it. With two voters, a node can start from the other
 * voter without this node noticing, and pre-voting members would count that node. */
static bool is_in_each_majority(const struct replica *r) {
    const struct voter_set *set = voters_current(r->voters);
    uint32_t voter_count = set->count + (set->accepted != 0 ? 1 : 0);
    return voter_count < (voters_has_heard_old(r->voters) ? 2 : 3);
}

/* Returns true if no node can have entered service without a page from here. The admitted members
 * are fewer than a read quorum, and no start wait can have ended. Only half of the wait is used,
 * because monotonic clocks drift. */
static bool knows_all(const struct replica *r, uint64_t now_ms) {
    return r->has_shared && now_ms - r->shared_ms < r->cfg.start_wait_ms / 2 &&
           is_in_each_majority(r) && admitted_count(r) < membership_read_count(&r->membership);
}

bool newcomer_admit(struct replica *r, struct member *m, const struct replica_state *state,
                    uint64_t now_ms) {
    if (!r->is_founder || state->in_service) {
        return false;
    }
    if (id_is_zero(m->newcomer) && knows_all(r, now_ms)) {
        memcpy(m->newcomer, state->incarnation, STORE_WRITER_BYTES);
        r->stats.newcomer_count++;
    }
    return id_equal(m->newcomer, state->incarnation);
}

void newcomer_hear(struct replica *r, const struct member *m, const struct replica_state *state) {
    if (state->in_service && !id_equal(m->newcomer, state->incarnation)) {
        r->is_founder = false;
    }
}

void newcomer_members_changed(struct replica *r) {
    r->is_founder = r->is_founder && admitted_count(r) == 0;
}

void replica_note_shared(struct replica *r, const struct replica_now *now) {
    if (!r->has_shared) {
        r->has_shared = true;
        r->shared_ms = now->mono_ms;
    }
}
