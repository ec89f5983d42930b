/* SPDX-License-Identifier: Apache-2.0 */
/* Compares lineages, and collects the evidence on which core/adoption decides. Only held generations count,
 * because an entry on chain can name any parent. */
#include "rotation/internal.h"

bool rotation_descends(const struct rotation_report *report, const uint8_t *from,
                       const uint8_t *ancestor) {
    for (size_t i = report->held_count; i > 0 && !generation_hash_equal(from, ancestor); i--) {
        const struct generation_entry *entry = &report->held[i - 1].entry;
        from = generation_hash_equal(entry->hash, from) ? entry->parent_hash : from;
    }
    return generation_hash_equal(from, ancestor);
}

const uint8_t *rotation_report_newest(const struct rotation_report *report) {
    for (size_t i = report->held_count; i > 0; i--) {
        if (report->held[i - 1].is_used) {
            return report->held[i - 1].entry.hash;
        }
    }
    return report->root;
}

bool rotation_shares_branch(const struct rotation *r, const struct rotation_report *member) {
    const uint8_t *ours = rotation_report_newest(&r->own);
    const uint8_t *theirs = rotation_report_newest(member);
    return rotation_descends(&r->own, ours, theirs) || rotation_descends(member, theirs, ours);
}

bool rotation_has_pin(const struct rotation *r) {
    return rotation_descends(&r->own, rotation_report_newest(&r->own), r->pin);
}

/* Returns true if a recent read of the chain shows no child of the newest generation in use. */
static bool is_last_on_chain(const struct rotation *r, uint64_t now_ms) {
    return now_ms < r->fresh_until_ms && r->rules->is_last(r);
}

bool rotation_is_on_branch(const struct rotation *r, uint64_t now_ms,
                           const uint8_t hash[static GENERATION_HASH_BYTES]) {
    const uint8_t *newest = rotation_report_newest(&r->own);
    /* A node that has missed a rotation can hold both the cluster's next generation and an attacker's. It would
     * carry records from one branch to the other, and hand the cluster's generation to a deceived node. */
    const bool may_be_retired = r->requires_approval && !is_last_on_chain(r, now_ms);
    return rotation_descends(&r->own, newest, hash) ||
           (!may_be_retired && rotation_descends(&r->own, hash, newest));
}

void rotation_standing(const struct rotation *r, uint64_t now_ms, struct adoption_standing *out) {
    *out = (struct adoption_standing){ .generation = rotation_newest(r),
                                       .is_rotating = rotation_pending(r) != NULL,
                                       .is_strict = rotation_is_strict(r) };
    memcpy(out->root, r->own.root, sizeof(out->root));
    memcpy(out->newest, rotation_report_newest(&r->own), sizeof(out->newest));
    /* The owner can append any hash, so only a secret that this node uses counts. */
    const bool is_newest = r->heard_newest <= out->generation && rotation_has_pin(r);
    out->is_current = is_newest && is_last_on_chain(r, now_ms);
    out->is_last_in_halt = is_newest && now_ms < r->halted_until_ms && r->rules->is_last(r);
    out->has_authority = out->is_current && (rotation_is_strict(r) || !r->rules->has_rival(r));
}

void rotation_history(const struct rotation *r, uint64_t now_ms, bool has_loss,
                      struct adoption_history *out) {
    const uint8_t *ancestor = rotation_report_newest(&r->own);
    *out = (struct adoption_history){ .has_loss = has_loss,
                                      .highest_generation = rotation_newest(r),
                                      .is_ancestor = { true } };
    for (size_t i = r->own.held_count; i > 0; i--) {
        const struct generation_entry *entry = &r->own.held[i - 1].entry;
        if (generation_hash_equal(entry->hash, ancestor)) {
            out->is_ancestor[entry->number] = true;
            ancestor = entry->parent_hash;
        }
    }
    /* The lost voters may have used an entry whose secret never reached this node. Once the last read of the chain
     * is old, any entry may exist. */
    const bool is_stale = now_ms >= r->fresh_until_ms;
    for (uint32_t number = out->highest_generation + 1; number <= GENERATION_MAX; number++) {
        const bool exists = is_stale || r->own.is_skipped[number] || number <= r->chain.count;
        out->highest_generation = exists ? number : out->highest_generation;
    }
}

bool rotation_keeps_branch(const struct rotation *r) {
    return rotation_newest(r) != 0 && (rotation_is_strict(r) || !r->rules->may_switch(r));
}

enum adoption_verdict rotation_judge(const struct rotation *r, const struct rotation_held *held,
                                     const struct rotation_report *member) {
    const struct rotation_report *table = member != NULL ? member : &r->own;
    const uint8_t *hash = held->entry.hash;
    struct adoption_generation offer = {
        .source = member != NULL ? member->source : held->source,
        .place = ADOPTION_PLACE_BRANCH,
        .is_confirmed = rotation_is_on_chain(r, &held->entry),
        .awaits_chain = held->is_provisional,
        .is_ready = held->is_ready,
        /* Only the pinned secret itself proves which generations are its ancestors. */
        .lacks_pin =
            !rotation_descends(table, hash, r->pin) && !rotation_descends(&r->own, r->pin, hash),
        .is_from_other_branch = member != NULL && !rotation_shares_branch(r, member),
    };
    if (rotation_descends(table, hash, rotation_report_newest(&r->own))) {
        offer.place = ADOPTION_PLACE_DESCENDANT;
    } else if (held->entry.number < rotation_newest(r)) {
        offer.place = ADOPTION_PLACE_OLDER;
    }
    offer.is_allowed = r->rules->allows(r, held, member, &offer);
    return adoption_judge_generation(&offer);
}
