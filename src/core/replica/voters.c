/* SPDX-License-Identifier: Apache-2.0 */
/* The calls through which other modules reach the replica's voter set. */
#include "replica/voters.h"

#include "replica/internal.h"

enum replica_agreement replica_agreement(const struct replica *r, const struct store *s) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    if (!store_writer_is_tagged(store_writer(s)) || voters_have_old_release(r->voters)) {
        return REPLICA_AGREEMENT_OLD_RELEASE;
    }
    if (!r->in_service || replica_is_held(r, hold)) {
        return REPLICA_AGREEMENT_NO_DATA;
    }
    return voters_are_established(r->voters) ? REPLICA_AGREEMENT_ON : REPLICA_AGREEMENT_NO_VOTERS;
}

bool replica_has_lost_majority(const struct replica *r) {
    return replica_loss_number(r) != 0;
}

uint64_t replica_loss_number(const struct replica *r) {
    return voters_loss_number(r->voters);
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

void replica_voters(const struct replica *r, struct voters_view *out) {
    voters_view(r->voters, out);
}

uint64_t replica_voters_epoch(const struct replica *r) {
    return voters_epoch(r->voters);
}

bool replica_hear_voters(struct replica *r, const struct wallet *sender,
                         const struct replica_state *state, const struct replica_now *now) {
    struct member *m = member_find(r, sender);
    if (m == NULL || !r->has_secret || !hash_equal(state->secret_hash, r->secret_hash)) {
        return false;
    }
    if (!voter_set_is_same(&state->voter_set, voters_current(r->voters))) {
        member_hear_vote(r, m, state, now);
    }
    const struct voter_set *set = voters_current(r->voters);
    return set->number != 0 && voter_set_is_same(&state->voter_set, set);
}

void replica_note_handover(struct replica *r, uint32_t voter_idx) {
    voters_note_handover(r->voters, voter_idx);
}

size_t replica_voter_wallets(const struct replica *r, struct wallet out[static VOTER_COUNT_MAX]) {
    const struct voter_set *set = voters_current(r->voters);
    for (uint32_t i = 0; i < set->count; i++) {
        out[i] = set->voters[i].wallet;
    }
    return set->count;
}

bool replica_can_agree(const struct replica *r, struct status *why) {
    return voters_have_majority(r->voters, why);
}

void replica_health(const struct replica *r, struct voters_health *out) {
    voters_health(r->voters, out);
}

uint64_t replica_others_head_unix_ms(const struct replica *r, uint64_t now_ms) {
    uint64_t newest_unix_ms = 0;
    for (size_t i = 0; i < r->count; i++) {
        const struct member *m = &r->members[i];
        if (member_is_reachable(r, m, now_ms) && m->peer.said.in_service &&
            m->peer.said.head_unix_ms > newest_unix_ms) {
            newest_unix_ms = m->peer.said.head_unix_ms;
        }
    }
    return newest_unix_ms;
}

void replica_note_alive(struct replica *r, const struct wallet *member, uint64_t at_ms) {
    struct member *m = member_find(r, member);
    if (m != NULL && at_ms > m->peer.alive_ms) {
        m->peer.alive_ms = at_ms;
    }
}

void replica_note_deaf(struct replica *r, uint64_t now_ms) {
    r->membership.deaf_ms = now_ms;
}

size_t replica_alive(const struct replica *r,
                     struct replica_alive out[static REPLICA_MEMBER_COUNT_MAX]) {
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        const struct peer *p = &r->members[i].peer;
        const uint64_t at_ms = membership_alive_ms(&r->membership, p);
        if (at_ms != 0) {
            out[count++] = (struct replica_alive){ p->wallet, at_ms };
        }
    }
    return count;
}
