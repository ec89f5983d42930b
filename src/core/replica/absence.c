/* SPDX-License-Identifier: Apache-2.0 */
/* Proofs of absence. A read that finds nothing can ask for proof that no QUORUM write is missing
 * here. The node then fully pulls a read quorum, with requests made after the read
 * (src/core/replica/PROOF.md, section 9). */
#include "replica/internal.h"

uint64_t replica_ask_absence(struct replica *r) {
    r->absence_turn = ++r->membership.turn;
    return r->absence_turn;
}

/* Without a voter set, N - W other members intersect every write quorum that excludes this node.
 * One more is needed if a quorum may have had other members, or if this node may lack writes that
 * it acknowledged. */
static uint32_t needed_count(const struct replica *r) {
    size_t least = membership_read_count(&r->membership);
    bool is_sure = r->is_whole && !r->is_changing;
    return (uint32_t)(is_sure && least > 0 ? least - 1 : least);
}

struct since {
    uint64_t turn;
    uint64_t set_number;
};

static bool was_asked(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                      const void *arg) {
    const struct since *since = arg;
    return p->pass.turn > since->turn && id_equal(p->pass.by, incarnation) &&
           p->pass.caught_up_number >= since->set_number;
}

void replica_prove_absence(const struct replica *r, uint64_t moment, struct replica_absence *out) {
    *out = (struct replica_absence){ .needed_count = needed_count(r) };
    for (size_t i = 0; i < r->count; i++) {
        out->asked_count += r->members[i].peer.pass.turn > moment ? 1 : 0;
    }
    out->is_proven = r->in_service && out->asked_count >= out->needed_count;
    if (voters_current(r->voters)->number != 0) {
        const struct since since = { moment, voters_current(r->voters)->number };
        const struct voters_question q = { .holds = was_asked,
                                           .arg = &since,
                                           .own = voters_is_caught_up(r->voters),
                                           .is_read = true };
        out->is_proven = (out->is_proven || !voters_count_listed(r->voters)) &&
                         voters_have_quorum(r->voters, &q);
        out->is_proven = r->in_service && out->is_proven;
        out->needed_count = voters_read_count(r->voters);
    }
}

bool absence_is_open(const struct replica *r) {
    struct replica_absence absence = { .is_proven = true };
    if (r->absence_turn != 0 && r->in_service) {
        replica_prove_absence(r, r->absence_turn, &absence);
    }
    return !absence.is_proven;
}

void absence_begin_return(struct replica *r) {
    r->return_turn = replica_ask_absence(r);
    voters_set_returning(r->voters, true);
}

void absence_update_return(struct replica *r) {
    struct replica_absence absence = { 0 };
    if (r->return_turn != 0) {
        replica_prove_absence(r, r->return_turn, &absence);
    }
    if (absence.is_proven) {
        r->return_turn = 0;
        voters_set_returning(r->voters, false);
    }
}

void absence_members_told(struct replica *r, bool has_changed, uint64_t now_ms) {
    if (has_changed) {
        r->is_changing = true;
        r->changed_ms = now_ms;
    }
    absence_age(r, now_ms);
}

void absence_age(struct replica *r, uint64_t now_ms) {
    r->is_changing = r->is_changing && now_ms - r->changed_ms < r->cfg.members_age_max_ms;
}
