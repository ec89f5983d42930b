/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of a build with "strict on": applies line.h to the generations that a node holds. */
#include "crypto/keccak.h"
#include "rotation/internal.h"

/* ---- The custodians' declaration ---- */

static void digest_voided(const struct rotation *r, uint8_t out[static KECCAK256_BYTES]) {
    _Static_assert(sizeof(r->chain.at[0]) == sizeof(uint32_t) + (size_t)3 * GENERATION_HASH_BYTES,
                   "an entry has no padding");
    keccak256((struct span){ (const uint8_t *)r->chain.at,
                             r->strict.last_voided * sizeof(r->chain.at[0]) },
              out);
}

void rotation_strict_trace(struct rotation *r) {
    struct rotation_strict *strict = &r->strict;
    uint8_t digest[KECCAK256_BYTES];
    if (!rotation_is_strict(r)) {
        return;
    }
    rotation_line_trace(&r->chain, r->own.root, r->pin, &strict->review, &strict->line);
    if (strict->last_voided == 0 || strict->last_voided > r->chain.count) {
        return;
    }
    /* A reorganization can give a voided number to a real rotation. No older read revives the declaration. */
    digest_voided(r, digest);
    if (!generation_hash_equal(digest, strict->voided_digest) ||
        !rotation_line_is_final(&r->chain, r->own.root, r->final, strict->last_voided)) {
        strict->last_voided = 0;
    }
}

uint32_t rotation_last_voided(const struct rotation *r) {
    const bool applies = r->strict.last_voided <= r->chain.count &&
                         generation_hash_equal(r->final, rotation_report_newest(&r->own));
    return applies ? r->strict.last_voided : 0;
}

static RC check_final(const struct rotation *r, const uint8_t *hash, uint32_t last_voided,
                      struct status *why) {
    if (last_voided == 0) {
        return FAIL(why, INVALID,
                    "last_voided_entry: a strict build needs it; use the novakmsctl of this node's "
                    "release");
    }
    if (!rotation_line_is_final(&r->chain, r->own.root, hash, last_voided)) {
        return FAIL(why, INVALID,
                    "entry %u is not confirmed, or a later entry descends from that generation; "
                    "this node has read %zu entries",
                    last_voided, r->chain.count);
    }
    return OK;
}

static void note_final(struct rotation *r, uint32_t last_voided) {
    r->strict.last_voided = last_voided;
    digest_voided(r, r->strict.voided_digest);
}

/* ---- The line ---- */

static enum rotation_role role_of(const struct rotation *r, const struct generation_entry *entry) {
    return rotation_is_on_chain(r, entry) ? r->strict.line.roles[entry->number] : ROTATION_OFF_LINE;
}

static bool allows(const struct rotation *r, const struct rotation_held *held,
                   const struct rotation_report *member, const struct adoption_generation *offer) {
    const struct generation_entry *entry = &held->entry;
    if (offer->place != ADOPTION_PLACE_DESCENDANT) {
        return offer->place == ADOPTION_PLACE_OLDER && role_of(r, entry) == ROTATION_DETACHED;
    }
    /* The pinned secret proves its ancestors, even if this node's read of the chain ends before the pin. */
    if (role_of(r, entry) == ROTATION_ON_LINE || rotation_descends(&r->own, r->pin, entry->hash)) {
        return true;
    }
    return entry->number > r->chain.count &&
           rotation_descends(member != NULL ? member : &r->own, entry->hash,
                             r->strict.line.last_hash);
}

static bool awaits(const struct rotation *r, uint32_t number) {
    return r->strict.line.roles[number] == ROTATION_ON_LINE && rotation_last_voided(r) == 0;
}

/* Custodians may have voided a real generation by mistake. Its shares then still bring its keys back. */
static bool is_skipped(const struct rotation *r, uint32_t number) {
    return r->strict.line.roles[number] != ROTATION_OFF_LINE && !awaits(r, number);
}

/* The newest generation lies beyond the end of the line if a reorganization has removed its entry. */
static bool has_whole_line(const struct rotation *r) {
    return rotation_descends(&r->own, rotation_report_newest(&r->own), r->strict.line.last_hash);
}

static bool is_last(const struct rotation *r) {
    return has_whole_line(r) || rotation_last_voided(r) != 0;
}

uint32_t rotation_blocking_entry(const struct rotation *r) {
    for (uint32_t number = 1; number <= r->strict.line.last; number++) {
        const struct generation_entry *entry = &r->chain.at[number - 1];
        const struct rotation_held *held = rotation_report_holds(&r->own, entry->hash);
        if (r->strict.line.roles[number] == ROTATION_ON_LINE &&
            (held == NULL || !generation_entry_equal(&held->entry, entry))) {
            return number;
        }
    }
    return 0;
}

static RC check_entries(const struct rotation *r, struct status *why) {
    const uint32_t blocking = rotation_blocking_entry(r);
    if (blocking != 0) {
        return FAIL(why, INVALID,
                    "this node lacks the secret of entry %u on chain; submit its shares, or if the "
                    "entry is wrong, upgrade to a build that has reviewed it",
                    blocking);
    }
    if (r->chain.count < r->strict.review.last_entry) {
        return FAIL(why, INVALID,
                    "this build has reviewed %u entries, but the chain has %zu, so the next entry "
                    "would not count; upgrade to a build with the right number",
                    r->strict.review.last_entry, r->chain.count);
    }
    return OK;
}

/* ---- The members' generations ---- */

void rotation_count_member(const struct rotation *r, const struct rotation_report *member,
                           struct rotation_census *census) {
    census->may_lack = census->may_lack || member == NULL;
    if (member == NULL || !rotation_is_strict(r) ||
        !generation_hash_equal(member->root, r->own.root)) {
        return;
    }
    for (size_t i = 0; i < member->held_count; i++) {
        const struct generation_entry *entry = &member->held[i].entry;
        if (!member->held[i].is_used || rotation_report_holds(&r->own, entry->hash) != NULL) {
            continue;
        }
        census->may_lack = true;
        if (member->source == ADOPTION_FROM_ADMITTED_MEMBER && entry->number <= r->chain.count &&
            role_of(r, entry) == ROTATION_OFF_LINE) {
            census->refused = entry->number;
        }
    }
}

void rotation_note_census(struct rotation *r, const struct rotation_census *census) {
    r->strict.census = *census;
    rotation_settle(r);
}

/* Returns true if another build could use an entry that this node does not hold. */
static bool has_other_entry(const struct rotation *r) {
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        if (rotation_report_holds(&r->own, r->chain.at[number - 1].hash) == NULL &&
            rotation_reaches_root(r, number)) {
            return true;
        }
    }
    return false;
}

/* A joiner has its line before it has admitted anybody. If silence were enough, it would serve at once, and the
 * operator would stop the last nodes that have a generation which the build omits. */
bool rotation_strict_may_complete(const struct rotation *r, const struct rotation_report *member) {
    const struct rotation_strict *strict = &r->strict;
    struct rotation_census theirs = { 0 };
    if (!rotation_is_strict(r)) {
        return true;
    }
    if (strict->census.refused != 0) {
        return false;
    }
    if (member != NULL) {
        rotation_count_member(r, member, &theirs);
        return !theirs.may_lack;
    }
    return !strict->census.may_lack || strict->has_shares || rotation_last_voided(r) != 0 ||
           !has_other_entry(r);
}

/* ---- The setting ---- */

static const struct rotation_rules rules = {
    .allows = allows,
    .awaits = awaits,
    .is_skipped = is_skipped,
    .is_last = is_last,
    .check_entries = check_entries,
    .check_final = check_final,
    .note_final = note_final,
};

void rotation_set_strict(struct rotation *r, const struct rotation_review *review) {
    r->rules = &rules;
    r->requires_approval = true;
    r->strict = (struct rotation_strict){ .review = *review, .census.may_lack = true };
    rotation_strict_trace(r);
}

bool rotation_is_strict(const struct rotation *r) {
    return r->rules == &rules;
}
