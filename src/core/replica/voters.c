/* SPDX-License-Identifier: Apache-2.0 */
#include "replica/voters.h"

#include "replica/council.h"
#include "replica/internal.h"

/* A node without a registry on chain has no council and no other member. */
static bool is_alone(const struct replica *r) {
    return r->cfg.voter_silence_ms == 0 && r->count == 0;
}

static bool has_old_release(const struct replica *r) {
    bool has = voter_set_knows_of_old(r);
    for (uint32_t i = 0; i < r->voter_set.count && !has; i++) {
        has = !store_writer_is_tagged(r->voter_set.voters[i].incarnation);
    }
    for (size_t i = 0; i < r->count && !has; i++) {
        const struct member *m = &r->members[i];
        has = member_is_living(r, m) && !store_writer_is_tagged(m->spoke.by);
    }
    return has;
}

enum replica_agreement replica_agreement(const struct replica *r, const struct store *s) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    if (!store_writer_is_tagged(store_writer(s)) || has_old_release(r)) {
        return REPLICA_AGREEMENT_OLD_RELEASE;
    }
    if (!r->in_service || replica_is_held(r, hold)) {
        return REPLICA_AGREEMENT_NO_DATA;
    }
    /* The founder of VOTER_SET_AMONG_LISTED may still lack writes of the listed members. */
    bool has_voters = r->voter_set.number > (r->count == 0 ? 0 : VOTER_SET_AMONG_LISTED);
    return has_voters || is_alone(r) ? REPLICA_AGREEMENT_ON : REPLICA_AGREEMENT_NO_VOTERS;
}

const char *replica_agreement_reason(enum replica_agreement agreement) {
    switch (agreement) {
    case REPLICA_AGREEMENT_OLD_RELEASE:
        return "the cluster has a node of an older release; upgrade every node, and stop retired "
               "instances on chain";
    case REPLICA_AGREEMENT_NO_VOTERS:
        return "the cluster has no voter set yet; every listed instance must serve, or be stopped "
               "on chain";
    case REPLICA_AGREEMENT_NO_DATA:
        return "this node does not have the cluster's data yet";
    case REPLICA_AGREEMENT_ON:
        break;
    }
    return NULL;
}

/* Between two voters of this release, each voter of the previous set hands over. A set that was
 * founded has no previous set. */
static bool owes_handover(const struct replica *r, uint32_t voter_idx) {
    const struct voter *voter = &r->voter_set.voters[voter_idx];
    return store_writer_is_tagged(r->own) && store_writer_is_tagged(voter->incarnation) &&
           !id_equal(voter->incarnation, r->own) && !id_is_zero(r->voter_set.changed.incarnation) &&
           voter_compare(voter, &r->voter_set.changed) != 0 && voter_set_has_vote(r);
}

bool voters_pass_follows_handover(const struct replica *r, uint32_t voter_idx,
                                  const struct member *m) {
    uint64_t handed_turn = r->vote.handed_turn[voter_idx];
    return handed_turn == 0 ? !owes_handover(r, voter_idx) : m->clean.turn > handed_turn;
}

void replica_voters(const struct replica *r, struct replica_voters *out) {
    const struct voter_set *c = &r->voter_set;
    *out = (struct replica_voters){ .epoch = r->vote.epoch, .count = 1, .at = c->voters };
    if (is_alone(r)) {
        out->is_voter = true;
        return;
    }
    out->count = c->count;
    out->own_idx = voter_set_has_own_former(r) ? voter_own_place(r) : c->count;
    out->is_voter = voter_set_has_vote(r);
    out->loss_epoch = r->vote.loss_epoch;
    for (uint32_t i = 0; i < c->count; i++) {
        bool is_due = r->vote.handed_turn[i] == 0 && owes_handover(r, i);
        out->handover_mask |= is_due ? UINT32_C(1) << i : 0;
    }
}

uint64_t replica_voters_epoch(const struct replica *r) {
    return r->vote.epoch;
}

static bool is_same_set(const struct voter_set *a, const struct voter_set *b) {
    bool is_same = a->number == b->number && a->count == b->count;
    for (uint32_t i = 0; i < a->count && is_same; i++) {
        is_same = voter_compare(&a->voters[i], &b->voters[i]) == 0;
    }
    return is_same;
}

bool replica_hear_voters(struct replica *r, const struct wallet *sender,
                         const struct replica_state *state, const struct replica_now *now) {
    struct member *m = member_find(r, sender);
    if (m == NULL || !r->has_secret || !hash_equal(state->secret_hash, r->secret_hash)) {
        return false;
    }
    if (!is_same_set(&state->voter_set, &r->voter_set)) {
        voter_set_hear(r, m, state, now);
    }
    return r->voter_set.number != 0 && is_same_set(&state->voter_set, &r->voter_set);
}

void replica_note_handover(struct replica *r, uint32_t voter_idx) {
    r->vote.handed_turn[voter_idx] = ++r->turn;
    r->vote.news_turn = ++r->turn;
}
