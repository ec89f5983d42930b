/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of a build without "strict on", in which a generation may have several children: the owner's skips,
 * changes of branch, and members that vouch for a detached generation. A strict production build omits this file. */
#include "adoption/branch.h"
#include "rotation/internal.h"

/* ---- Authority ---- */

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

static bool is_last(const struct rotation *r) {
    const uint8_t *newest = rotation_report_newest(&r->own);
    return generation_hash_equal(newest, last_descendant(r, newest));
}

static bool has_rival(const struct rotation *r) {
    return !generation_hash_equal(rotation_report_newest(&r->own), last_descendant(r, r->pin));
}

/* ---- Other branches ---- */

/* Returns true if the member is admitted, and uses the generation with that hash. */
static bool vouches(const struct rotation_report *member,
                    const uint8_t hash[static GENERATION_HASH_BYTES]) {
    const struct rotation_held *theirs = rotation_report_holds(member, hash);
    return member->source == ADOPTION_FROM_ADMITTED_MEMBER && theirs != NULL && theirs->is_used;
}

static bool is_newest_recovered(const struct rotation *r) {
    const struct rotation_held *newest =
        rotation_report_holds(&r->own, rotation_report_newest(&r->own));
    return newest != NULL && newest->source == ADOPTION_FROM_CUSTODIANS;
}

static bool may_switch(const struct rotation *r) {
    const struct adoption_branch best = { .source = ADOPTION_FROM_CUSTODIANS,
                                          .place = ADOPTION_PLACE_BRANCH,
                                          .requires_approval = r->requires_approval,
                                          .is_newest_recovered = is_newest_recovered(r),
                                          .is_newest_confirmed = true };
    return adoption_allows_branch(&best);
}

static bool allows(const struct rotation *r, const struct rotation_held *held,
                   const struct rotation_report *member, const struct adoption_generation *offer) {
    const struct adoption_branch branch = {
        .source = offer->source,
        .place = offer->place,
        .requires_approval = r->requires_approval,
        .is_vouched = member != NULL ? vouches(member, held->entry.hash) : held->is_vouched,
        .is_newest_recovered = is_newest_recovered(r),
        .is_newest_confirmed = r->confirmed_generation == rotation_newest(r),
    };
    return adoption_allows_branch(&branch);
}

static void note_holder(struct rotation_held *held, const struct rotation_report *member) {
    held->is_vouched = held->is_vouched || vouches(member, held->entry.hash);
}

/* A member has vouched because it shared the branch of the node's newest generation. It may not share that of the
 * next, which can be an attacker's, so it must vouch again. */
static void note_newest(struct rotation *r) {
    for (size_t i = 0; i < r->own.held_count; i++) {
        r->own.held[i].is_vouched = false;
    }
}

static void hear(struct rotation *r, const struct rotation_report *member) {
    for (size_t i = 0; i < member->held_count; i++) {
        struct rotation_held *ours = rotation_find(r, member->held[i].entry.hash);
        if (ours != NULL && generation_entry_equal(&ours->entry, &member->held[i].entry)) {
            note_holder(ours, member);
        }
    }
    for (size_t number = 1; number <= GENERATION_MAX; number++) {
        r->own.is_skipped[number] = r->own.is_skipped[number] || member->is_skipped[number];
    }
}

static bool is_confirmed(const struct rotation_shares *shares, uint32_t generation) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < shares->custodian_count; i++) {
        count += shares->confirmed[i] == generation ? 1 : 0;
    }
    return count >= shares->threshold;
}

static void note_shares(struct rotation *r, const struct rotation_shares *shares) {
    if (is_confirmed(shares, rotation_newest(r))) {
        r->confirmed_generation = rotation_newest(r);
    }
}

/* ---- Skips ---- */

RC rotation_skip(struct rotation *r, uint32_t number,
                 const uint8_t hash[static GENERATION_HASH_BYTES], struct status *why) {
    if (rotation_is_strict(r)) {
        return FAIL(why, INVALID, "a strict build skips no entry");
    }
    if (number < 1 || number > GENERATION_MAX || number > r->chain.count ||
        !generation_hash_equal(r->chain.at[number - 1].hash, hash)) {
        return FAIL(why, NOT_FOUND, "the confirmed chain has no entry %u with that hash", number);
    }
    r->own.is_skipped[number] = true;
    rotation_settle(r);
    return OK;
}

static bool awaits(const struct rotation *r, uint32_t number) {
    return !r->own.is_skipped[number] && rotation_reaches_root(r, number);
}

/* A recovery from the newest shares does not bring back the owner's skips. */
static bool is_skipped(const struct rotation *r, uint32_t number) {
    return r->own.is_skipped[number] || (number < rotation_newest(r) && number <= r->chain.count &&
                                         rotation_reaches_root(r, number));
}

static RC check_entries(const struct rotation *r, struct status *why) {
    const uint32_t missing = rotation_first_missing(r);
    if (missing != 0) {
        return FAIL(
            why, INVALID,
            "this node lacks the secret of entry %u on chain; submit its shares, or skip it",
            missing);
    }
    return OK;
}

/* ---- A full contract ---- */

static RC check_final(const struct rotation *r, const uint8_t *hash, uint32_t last_voided,
                      struct status *why) {
    (void)hash;
    if (last_voided != 0) {
        return FAIL(why, INVALID,
                    "last_voided_entry: must be 0, because this node's build is not strict");
    }
    if (r->chain.count < GENERATION_MAX) {
        return FAIL(why, INVALID,
                    "KMSGenerations is not full; skip a wrong entry, and complete a rotation");
    }
    return OK;
}

static void note_final(struct rotation *r, uint32_t last_voided) {
    (void)last_voided;
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        r->own.is_skipped[number] = r->own.is_skipped[number] || rotation_is_missing(r, number);
    }
}

static const struct rotation_rules rules = {
    .allows = allows,
    .awaits = awaits,
    .is_skipped = is_skipped,
    .is_last = is_last,
    .check_entries = check_entries,
    .check_final = check_final,
    .note_final = note_final,
    .has_rival = has_rival,
    .may_switch = may_switch,
    .hear = hear,
    .note_holder = note_holder,
    .note_newest = note_newest,
    .note_shares = note_shares,
};
const struct rotation_rules *const rotation_branch_rules = &rules;
