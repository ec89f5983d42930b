/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of rotation.h: when a generation is used or dropped, and when a node is complete. */
#include "base/secret.h"
#include "rotation/internal.h"

void rotation_init(struct rotation *r, const struct rotation_vault *vault,
                   const uint8_t root[static GENERATION_HASH_BYTES]) {
    memset(r, 0, sizeof(*r));
    r->vault = *vault;
    r->rules = rotation_branch_rules;
    memcpy(r->own.root, root, sizeof(r->own.root));
    rotation_pin(r, root);
}

void rotation_pin(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    memcpy(r->pin, hash, sizeof(r->pin));
}

void rotation_close(struct rotation *r) {
    while (r->own.held_count > 0) {
        rotation_remove(r, r->own.held_count - 1);
    }
}

/* ---- The rules ---- */

static bool is_used(const struct rotation *r, const uint8_t *hash) {
    const struct rotation_held *held = rotation_report_holds(&r->own, hash);
    return held != NULL ? held->is_used : generation_hash_equal(hash, r->own.root);
}

static bool has_provisional(const struct rotation *r) {
    for (size_t i = 0; i < r->own.held_count; i++) {
        if (r->own.held[i].is_provisional) {
            return true;
        }
    }
    return false;
}

/* A ready generation may be in use elsewhere, so it stays until its number is taken. One that is not ready
 * must extend the newest generation: holding it is this node's vote for it. */
bool rotation_is_viable(const struct rotation *r, const struct rotation_held *held) {
    if (held->entry.number <= r->chain.count) {
        return rotation_is_on_chain(r, &held->entry);
    }
    return held->is_ready ||
           generation_hash_equal(held->entry.parent_hash, rotation_hash(r, rotation_newest(r)));
}

static bool may_keep(const struct rotation *r, const struct rotation_held *held) {
    return rotation_judge(r, held, NULL) != ADOPTION_REFUSE &&
           (held->is_provisional || rotation_is_viable(r, held));
}

static void use(struct rotation *r, struct rotation_held *held) {
    if (held->entry.number > rotation_newest(r) && !rotation_is_strict(r)) {
        r->rules->note_newest(r);
    }
    held->is_used = true;
}

void rotation_settle(struct rotation *r) {
    for (size_t i = 0; i < r->own.held_count; i++) {
        struct rotation_held *held = &r->own.held[i];
        if (!held->is_used && rotation_judge(r, held, NULL) == ADOPTION_USE &&
            is_used(r, held->entry.parent_hash) && rotation_hash(r, held->entry.number) == NULL) {
            use(r, held);
        }
    }
    for (size_t i = r->own.held_count; i > 0; i--) {
        const struct rotation_held *held = &r->own.held[i - 1];
        if (!held->is_used && !may_keep(r, held)) {
            rotation_remove(r, i - 1);
        }
    }
    if (!r->own.is_complete && r->has_chain && rotation_first_missing(r) == 0) {
        r->own.is_complete =
            !has_provisional(r) && rotation_has_pin(r) && rotation_strict_may_complete(r, NULL);
    }
}

/* Returns the number of generations that are neither in use nor on chain. */
static size_t count_prepared(const struct rotation *r) {
    size_t count = 0;
    for (size_t i = 0; i < r->own.held_count; i++) {
        const struct rotation_held *held = &r->own.held[i];
        count += !held->is_used && !rotation_is_on_chain(r, &held->entry) ? 1 : 0;
    }
    return count;
}

/* Drops one abandoned generation, if possible one that never became ready. Returns false if there is none.
 * The custodians have the shares of a ready one, should the owner still append it. */
static bool evict(struct rotation *r) {
    size_t victim = r->own.held_count;
    for (size_t i = 0; i < r->own.held_count; i++) {
        const struct rotation_held *held = &r->own.held[i];
        if (held->is_abandoned && !held->is_used && !rotation_is_on_chain(r, &held->entry) &&
            (victim == r->own.held_count || !held->is_ready)) {
            victim = i;
        }
    }
    if (victim == r->own.held_count) {
        return false;
    }
    rotation_remove(r, victim);
    return true;
}

bool rotation_reserve(struct rotation *r, size_t count) {
    while (r->own.held_count + count > ROTATION_HELD_COUNT_MAX ||
           count_prepared(r) >= ROTATION_PREPARED_COUNT_MAX) {
        if (!evict(r)) {
            break;
        }
    }
    return r->own.held_count + count <= ROTATION_HELD_COUNT_MAX;
}

/* ---- Events ---- */

void rotation_note_chain(struct rotation *r, const struct generation_list *confirmed) {
    ASSERT(confirmed->count <= GENERATION_MAX);
    r->has_chain = true;
    r->chain.count = confirmed->count;
    memmove(r->chain.at, confirmed->at, confirmed->count * sizeof(confirmed->at[0]));
    rotation_strict_trace(r);
    for (size_t i = r->own.held_count; i > 0; i--) {
        struct rotation_held *held = &r->own.held[i - 1];
        if (held->is_provisional) {
            held->is_provisional = false;
            held->is_ready = true; /* The shares have just proved that it can be recovered. */
        }
    }
    rotation_settle(r);
}

void rotation_note_adopted(struct rotation *r) {
    r->own.is_complete = false;
    r->strict.census = (struct rotation_census){ .may_lack = true };
    rotation_settle(r);
}

/* Returns true if the member has something that this node must hold before it is complete. */
static bool is_required(const struct rotation *r, const struct rotation_held *theirs) {
    return rotation_report_holds(&r->own, theirs->entry.hash) == NULL &&
           (rotation_is_on_chain(r, &theirs->entry) ||
            (theirs->is_used && theirs->entry.number > r->chain.count));
}

static void note_use(struct rotation *r, uint32_t number) {
    r->was_used_elsewhere[number] = true;
    r->heard_newest = number > r->heard_newest ? number : r->heard_newest;
}

void rotation_hear(struct rotation *r, const struct rotation_report *member) {
    if (member->source != ADOPTION_FROM_ADMITTED_MEMBER ||
        !generation_hash_equal(member->root, r->own.root) || !rotation_shares_branch(r, member)) {
        return;
    }
    bool has_all = rotation_has_pin(r) && rotation_strict_may_complete(r, member);
    for (size_t i = 0; i < member->held_count; i++) {
        const struct rotation_held *theirs = &member->held[i];
        struct rotation_held *ours = rotation_find(r, theirs->entry.hash);
        if (ours != NULL && generation_entry_equal(&ours->entry, &theirs->entry)) {
            ours->is_provisional = false;
            ours->source = ours->source == ADOPTION_FROM_CUSTODIANS ? ours->source : member->source;
            ours->is_ready = ours->is_ready || theirs->is_ready;
            ours->is_abandoned = ours->is_abandoned || theirs->is_abandoned;
        }
        if (ours == NULL && theirs->is_ready && rotation_is_viable(r, theirs)) {
            r->was_ready_elsewhere[theirs->entry.number] = true;
        }
        if (theirs->is_used) {
            note_use(r, theirs->entry.number);
        }
        has_all = has_all &&
                  (!is_required(r, theirs) || rotation_judge(r, theirs, member) == ADOPTION_REFUSE);
    }
    if (!rotation_is_strict(r)) {
        r->rules->hear(r, member);
    }
    r->own.is_complete = r->own.is_complete || (member->is_complete && r->has_chain && has_all);
    rotation_settle(r);
}

bool rotation_is_behind(const struct rotation *r) {
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        if ((rotation_is_strict(r) || number > r->served_count || r->was_ready_elsewhere[number]) &&
            rotation_is_missing(r, number)) {
            return true;
        }
    }
    return r->heard_newest > rotation_newest(r) && !r->own.is_skipped[r->heard_newest];
}

void rotation_offer(const struct rotation_report *member, bool is_same_version,
                    struct rotation_report *out) {
    memcpy(out->root, member->root, sizeof(out->root));
    out->source = member->source;
    out->held_count = 0;
    for (size_t i = 0; i < member->held_count; i++) {
        if (is_same_version || member->held[i].is_used) {
            out->held[out->held_count++] = member->held[i];
        }
    }
}

const struct rotation_held *rotation_wanted(const struct rotation *r,
                                            const struct rotation_report *member) {
    if (!r->has_chain || !generation_hash_equal(member->root, r->own.root)) {
        return NULL;
    }
    for (size_t i = member->held_count; i > 0; i--) {
        const struct rotation_held *theirs = &member->held[i - 1];
        const bool is_useful =
            is_required(r, theirs) || (rotation_report_holds(&r->own, theirs->entry.hash) == NULL &&
                                       !theirs->is_abandoned && rotation_is_viable(r, theirs));
        if (is_useful && rotation_judge(r, theirs, member) != ADOPTION_REFUSE) {
            return theirs;
        }
    }
    return NULL;
}

bool rotation_is_holder(const struct rotation_report *member,
                        const uint8_t hash[static GENERATION_HASH_BYTES]) {
    return member->source == ADOPTION_FROM_ADMITTED_MEMBER &&
           rotation_report_holds(member, hash) != NULL;
}

void rotation_note_progress(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                            const struct rotation_progress *progress) {
    struct rotation_held *held = rotation_find(r, hash);
    if (held != NULL && !held->is_provisional && progress->voter_count > 0 &&
        progress->holder_count >= progress->voter_count &&
        progress->fetched_count >= progress->threshold) {
        held->is_ready = true;
        rotation_settle(r);
    }
}

/* ---- The owner's requests ---- */

RC rotation_check_entries(const struct rotation *r, struct status *why) {
    return r->rules->check_entries(r, why);
}

static RC check_next(const struct rotation *r, uint32_t number, struct status *why) {
    const uint32_t newest = rotation_newest(r);
    /* A provisional generation may be about to become the parent. */
    if (!r->own.is_complete || has_provisional(r)) {
        return FAIL(why, UNAVAILABLE, "this node does not have all generations yet");
    }
    TRY(rotation_check_entries(r, why));
    if (newest != 0 && !rotation_is_on_chain(
                           r, &rotation_report_holds(&r->own, rotation_hash(r, newest))->entry)) {
        return FAIL(why, INVALID, "generation %u is in use but no longer on chain; append it again",
                    newest);
    }
    if (r->chain.count == GENERATION_MAX) {
        return FAIL(why, QUOTA, "the contract is full: it holds at most %u entries",
                    GENERATION_MAX);
    }
    if (number != r->chain.count + 1) {
        return FAIL(why, INVALID, "the next generation is %zu, not %u", r->chain.count + 1, number);
    }
    return OK;
}

RC rotation_prepare(struct rotation *r, uint32_t number,
                    const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why) {
    const struct rotation_held *pending = rotation_pending(r);
    if (pending != NULL && pending->entry.number == number) {
        return OK;
    }
    TRY(check_next(r, number, why));
    if (pending != NULL) {
        return FAIL(why, INVALID, "generation %u is still pending; finish that rotation first",
                    pending->entry.number);
    }
    struct rotation_held held = { .source = ADOPTION_FROM_SELF };
    uint8_t parent[GENERATION_SECRET_BYTES];
    if (!r->vault.copy(r->vault.ctx, rotation_hash(r, rotation_newest(r)), parent)) {
        return FAIL(why, UNAVAILABLE, "this node does not hold the master secret");
    }
    struct rc rc = generation_wrap(number, secret, parent, &held.entry);
    secret_wipe(parent, sizeof(parent));
    if (rc.err != E_OK || rotation_find(r, held.entry.hash) != NULL ||
        generation_hash_equal(held.entry.hash, r->own.root)) {
        return FAIL(why, CRYPTO, "the new secret is not usable; try again");
    }
    if (!rotation_reserve(r, 1) || !r->vault.add(r->vault.ctx, secret)) {
        return FAIL(why, QUOTA, "this node has no space for another secret");
    }
    rotation_insert(r, &held);
    return OK;
}

RC rotation_abandon(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                    struct status *why) {
    struct rotation_held *held = rotation_find(r, hash);
    if (held == NULL) {
        return FAIL(why, NOT_FOUND, "this node has no prepared generation with that hash");
    }
    if (held->is_used || rotation_is_on_chain(r, &held->entry)) {
        return FAIL(why, INVALID, "generation %u has been appended, and cannot be abandoned",
                    held->entry.number);
    }
    held->is_abandoned = true;
    return OK;
}

/* ---- The custodians' declaration ---- */

/* Returns true if the chain's entry with this number descends from the node's newest generation. */
static bool is_successor(const struct rotation *r, uint32_t number) {
    const uint32_t newest = rotation_newest(r);
    const uint8_t *hash = r->chain.at[number - 1].hash;
    for (; number > newest; number--) {
        const struct generation_entry *entry = &r->chain.at[number - 1];
        hash = generation_hash_equal(entry->hash, hash) ? entry->parent_hash : hash;
    }
    return generation_hash_equal(hash, rotation_report_newest(&r->own));
}

/* A node that was behind may also have heard of another branch, so the highest number alone does not decide. */
static bool has_heard_successor(const struct rotation *r) {
    for (uint32_t number = rotation_newest(r) + 1; number <= r->chain.count; number++) {
        if (r->was_used_elsewhere[number] && is_successor(r, number)) {
            return true;
        }
    }
    return false;
}

/* Custodians name the generation that stays, not only the entries that are void. Their word is therefore of no use on a
 * node that an attacker keeps on a retired generation, or has led onto another branch. */
RC rotation_check_final(const struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                        uint32_t last_voided, struct status *why) {
    const uint32_t newest = rotation_newest(r);
    TRY(r->rules->check_final(r, hash, last_voided, why));
    if (!generation_hash_equal(hash, rotation_report_newest(&r->own))) {
        return FAIL(why, INVALID,
                    "this node's newest generation, %u, has another hash; check your record, and "
                    "replace the node if the record is right",
                    newest);
    }
    if (has_heard_successor(r) || rotation_pending(r) != NULL || !rotation_has_pin(r)) {
        return FAIL(why, INVALID,
                    "a generation after %u is pending, pinned, or used by a member; this node must "
                    "switch to it first",
                    newest);
    }
    return OK;
}

RC rotation_declare_final(struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                          uint32_t last_voided, struct status *why) {
    TRY(rotation_check_final(r, hash, last_voided, why));
    memcpy(r->final, hash, sizeof(r->final));
    r->heard_newest = rotation_newest(r);
    r->rules->note_final(r, last_voided);
    rotation_settle(r);
    return OK;
}
