/* SPDX-License-Identifier: Apache-2.0 */
/* Compares lineages, and collects the evidence on which core/adoption decides. Only held generations count,
 * because an entry on chain can name any parent. */
#include "rotation/internal.h"

/* Returns true if `ancestor` is the hash `from`, or the report's entries lead down to it. */
static bool descends(const struct rotation_report *report, const uint8_t *from,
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
    return descends(&r->own, ours, theirs) || descends(member, theirs, ours);
}

bool rotation_has_pin(const struct rotation *r) {
    return descends(&r->own, rotation_report_newest(&r->own), r->pin);
}

/* Returns the number of entries on chain, without those that follow a final generation. */
static size_t count_unvoided(const struct rotation *r) {
    const bool is_final = r->chain.count == GENERATION_MAX &&
                          generation_hash_equal(r->final, rotation_report_newest(&r->own));
    return is_final ? rotation_newest(r) : r->chain.count;
}

/* Returns the hash of the last of those entries that claims to descend from `hash`, or else `hash`. */
static const uint8_t *last_descendant(const struct rotation *r, const uint8_t *hash) {
    const uint8_t *descendants[GENERATION_MAX + 1] = { hash };
    const size_t entry_count = count_unvoided(r);
    size_t count = 1;
    for (size_t i = 0; i < entry_count; i++) {
        const struct generation_entry *entry = &r->chain.at[i];
        bool is_descendant = false;
        for (size_t k = 0; k < count && !is_descendant; k++) {
            is_descendant = generation_hash_equal(entry->parent_hash, descendants[k]);
        }
        /* The contract refuses a repeated hash, but does not know the root's. Such an entry would make a
         * retired secret the newest. */
        if (is_descendant && !generation_hash_equal(entry->hash, r->own.root)) {
            descendants[count++] = entry->hash;
        }
    }
    return descendants[count - 1];
}

/* Returns true if a recent read of the chain shows no child of the newest generation in use. */
static bool is_last_on_chain(const struct rotation *r, uint64_t now_ms) {
    const uint8_t *newest = rotation_report_newest(&r->own);
    return now_ms < r->fresh_until_ms && generation_hash_equal(newest, last_descendant(r, newest));
}

bool rotation_is_on_branch(const struct rotation *r, uint64_t now_ms,
                           const uint8_t hash[static GENERATION_HASH_BYTES]) {
    const uint8_t *newest = rotation_report_newest(&r->own);
    /* A node that has missed a rotation can hold both the cluster's next generation and an attacker's. It would
     * carry records from one branch to the other, and hand the cluster's generation to a deceived node. */
    const bool may_be_retired = r->requires_approval && !is_last_on_chain(r, now_ms);
    return descends(&r->own, newest, hash) || (!may_be_retired && descends(&r->own, hash, newest));
}

void rotation_standing(const struct rotation *r, uint64_t now_ms, struct adoption_standing *out) {
    *out = (struct adoption_standing){ .generation = rotation_newest(r),
                                       .is_rotating = rotation_pending(r) != NULL };
    memcpy(out->root, r->own.root, sizeof(out->root));
    memcpy(out->newest, rotation_report_newest(&r->own), sizeof(out->newest));
    /* The owner can append any hash, so only a secret that this node uses counts. */
    const bool is_newest = r->heard_newest <= out->generation && rotation_has_pin(r);
    out->is_current = is_newest && is_last_on_chain(r, now_ms);
    out->is_last_in_halt = is_newest && now_ms < r->halted_until_ms &&
                           generation_hash_equal(out->newest, last_descendant(r, out->newest));
    out->has_authority =
        out->is_current && generation_hash_equal(out->newest, last_descendant(r, r->pin));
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

bool rotation_report_vouches(const struct rotation_report *member,
                             const uint8_t hash[static GENERATION_HASH_BYTES]) {
    const struct rotation_held *theirs = rotation_report_holds(member, hash);
    return member->source == ADOPTION_FROM_ADMITTED_MEMBER && theirs != NULL && theirs->is_used;
}

static bool is_newest_recovered(const struct rotation *r) {
    const struct rotation_held *newest =
        rotation_report_holds(&r->own, rotation_report_newest(&r->own));
    return newest != NULL && newest->source == ADOPTION_FROM_CUSTODIANS;
}

bool rotation_keeps_branch(const struct rotation *r) {
    const struct adoption_generation best = { .source = ADOPTION_FROM_CUSTODIANS,
                                              .place = ADOPTION_PLACE_BRANCH,
                                              .is_confirmed = true,
                                              .requires_approval = r->requires_approval,
                                              .is_newest_recovered = is_newest_recovered(r),
                                              .is_newest_confirmed = true };
    return rotation_newest(r) != 0 && adoption_judge_generation(&best) == ADOPTION_REFUSE;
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
        .lacks_pin = !descends(table, hash, r->pin) && !descends(&r->own, r->pin, hash),
        .is_from_other_branch = member != NULL && !rotation_shares_branch(r, member),
        .requires_approval = r->requires_approval,
        .is_vouched = member != NULL ? rotation_report_vouches(member, hash) : held->is_vouched,
        .is_newest_recovered = is_newest_recovered(r),
        .is_newest_confirmed = r->confirmed_generation == rotation_newest(r),
    };
    if (descends(table, hash, rotation_report_newest(&r->own))) {
        offer.place = ADOPTION_PLACE_DESCENDANT;
    } else if (held->entry.number < rotation_newest(r)) {
        offer.place = ADOPTION_PLACE_OLDER;
    }
    return adoption_judge_generation(&offer);
}
