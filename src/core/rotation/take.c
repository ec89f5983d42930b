/* SPDX-License-Identifier: Apache-2.0 */
/* Adds a secret and its ancestors, from a member or from custodians. Nothing is added unless the whole
 * lineage unwraps down to the root, and core/adoption accepts the secret. */
#include "base/secret.h"
#include "crypto/keccak.h"
#include "rotation/internal.h"

/* Where the entries come from. Exactly one pointer is set. */
struct source {
    enum adoption_source who;
    const struct rotation_report *member;
    const struct generation_list *recovered;
};

/* A walk from a secret towards the root. */
struct walk {
    uint8_t secret[GENERATION_SECRET_BYTES];
    uint8_t hash[GENERATION_HASH_BYTES];
    uint32_t below; /* Numbers must decrease, which bounds the walk. */
};

static void walk_close(struct walk *walk) {
    secret_wipe(walk, sizeof(*walk));
}

static void walk_start(struct walk *walk, const uint8_t *secret) {
    memcpy(walk->secret, secret, sizeof(walk->secret));
    keccak256((struct span){ secret, GENERATION_SECRET_BYTES }, walk->hash);
    walk->below = GENERATION_MAX + 1;
}

/* Moves to the parent if this entry describes the walk's secret. BAD_AUTH if it does not. */
static RC walk_through(struct walk *walk, const struct generation_entry *entry) {
    ENSURE(entry->number >= 1 && entry->number < walk->below, BAD_AUTH);
    ENSURE(generation_hash_equal(entry->hash, walk->hash), BAD_AUTH);
    uint8_t parent[GENERATION_SECRET_BYTES];
    TRY(generation_unwrap(entry, walk->secret, parent));
    memcpy(walk->secret, parent, sizeof(parent));
    secret_wipe(parent, sizeof(parent));
    memcpy(walk->hash, entry->parent_hash, sizeof(walk->hash));
    walk->below = entry->number;
    return OK;
}

/* Moves to the parent, and describes the generation that was left in *out. The chain may list a hash
 * several times, with only one correct entry. */
static RC walk_step(struct walk *walk, const struct source *source, struct rotation_held *out) {
    if (source->member != NULL) {
        const struct rotation_held *theirs = rotation_report_holds(source->member, walk->hash);
        ENSURE(theirs != NULL, BAD_AUTH);
        *out = (struct rotation_held){ .entry = theirs->entry,
                                       .is_ready = theirs->is_ready,
                                       .is_abandoned = theirs->is_abandoned };
        return walk_through(walk, &out->entry);
    }
    struct rc rc = ERR(BAD_AUTH);
    for (size_t i = 0; rc.err == E_BAD_AUTH && i < source->recovered->count; i++) {
        *out = (struct rotation_held){ .entry = source->recovered->at[i], .is_provisional = true };
        rc = walk_through(walk, &out->entry);
    }
    return rc;
}

/* Walks down to the root, and counts the generations that are new here. */
static RC verify(struct rotation *r, const struct source *source, const uint8_t *secret,
                 size_t *new_count) {
    AUTO(walk_close) struct walk walk = { 0 };
    walk_start(&walk, secret);
    while (!generation_hash_equal(walk.hash, r->own.root)) {
        struct rotation_held held = { 0 };
        TRY(walk_step(&walk, source, &held));
        const struct rotation_held *ours = rotation_find(r, held.entry.hash);
        ENSURE(ours == NULL || generation_entry_equal(&ours->entry, &held.entry), BAD_AUTH);
        *new_count += ours == NULL ? 1 : 0;
    }
    return OK;
}

/* Repeats a verified walk, and adds the new generations. Writes their hashes to `added`. */
static RC add(struct rotation *r, const struct source *source, const uint8_t *secret,
              uint8_t added[][GENERATION_HASH_BYTES], size_t *added_count) {
    AUTO(walk_close) struct walk walk = { 0 };
    walk_start(&walk, secret);
    while (!generation_hash_equal(walk.hash, r->own.root)) {
        AUTO(walk_close) struct walk child = walk;
        struct rotation_held held = { 0 };
        TRY(walk_step(&walk, source, &held));
        struct rotation_held *ours = rotation_find(r, child.hash);
        if (ours == NULL) {
            ENSURE(r->own.held_count < ROTATION_HELD_COUNT_MAX, QUOTA);
            ENSURE(r->vault.add(r->vault.ctx, child.secret), QUOTA);
            held.source = source->who;
            if (source->member != NULL && !rotation_is_strict(r)) {
                r->rules->note_holder(&held, source->member);
            }
            rotation_insert(r, &held);
            memcpy(added[(*added_count)++], child.hash, GENERATION_HASH_BYTES);
        } else if (source->member == NULL && rotation_is_on_chain(r, &ours->entry)) {
            ours->is_ready = true; /* The shares have just proved that it can be recovered. */
        }
    }
    return OK;
}

/* Judges the newest of the added generations. rotation_settle judges its ancestors. */
static bool is_refused(const struct rotation *r, const struct source *source, const uint8_t *hash) {
    const struct rotation_held *held = rotation_report_holds(&r->own, hash);
    ASSERT(held != NULL);
    return rotation_judge(r, held, source->member) == ADOPTION_REFUSE;
}

static RC take(struct rotation *r, const struct source *source, const uint8_t *secret) {
    size_t new_count = 0;
    TRY(verify(r, source, secret, &new_count));
    ENSURE(new_count == 0 || rotation_reserve(r, new_count), QUOTA);
    uint8_t added[GENERATION_MAX][GENERATION_HASH_BYTES];
    size_t added_count = 0;
    struct rc rc = add(r, source, secret, added, &added_count);
    if (rc.err == E_OK && added_count > 0 && is_refused(r, source, added[0])) {
        rc = ERR(DENIED);
    }
    for (size_t i = 0; rc.err != E_OK && i < added_count; i++) {
        rotation_remove(r, (size_t)(rotation_find(r, added[i]) - r->own.held));
    }
    rotation_settle(r);
    return rc;
}

RC rotation_take(struct rotation *r, const struct rotation_report *member,
                 const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    const struct source source = { .who = member->source, .member = member };
    return take(r, &source, secret);
}

RC rotation_recover(struct rotation *r, enum adoption_source source,
                    const struct generation_list *entries,
                    const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    const struct source shares = { .who = source, .recovered = entries };
    return take(r, &shares, secret);
}

enum adoption_source rotation_shares_source(const struct rotation_shares *shares) {
    return (uint32_t)__builtin_popcount(shares->submitted) >= shares->threshold
               ? ADOPTION_FROM_CUSTODIANS
               : ADOPTION_FROM_ANYONE;
}

RC rotation_take_shares(struct rotation *r, const struct rotation_shares *shares,
                        uint8_t secret[static GENERATION_SECRET_BYTES]) {
    const enum adoption_source source = rotation_shares_source(shares);
    const struct generation_list *lineage = shares->lineage;
    if (!rotation_is_strict(r)) {
        r->rules->note_shares(r, shares);
    }
    /* Whoever knows an old secret can invent successors, which could fill the table. The text's entries therefore
     * only lead down to those on chain. */
    struct rc rc = rotation_recover(r, source, &r->chain, secret);
    for (size_t i = lineage == NULL ? 0 : lineage->count; i > 0 && rc.err == E_BAD_AUTH; i--) {
        TRY(generation_unwrap(&lineage->at[i - 1], secret, secret));
        rc = rotation_recover(r, source, &r->chain, secret);
    }
    r->strict.has_shares = r->strict.has_shares || rc.err == E_OK;
    if (rc.err == E_OK && r->has_chain) {
        /* Use the generations at once. A later read that misses an entry could otherwise drop them. */
        rotation_note_chain(r, &r->chain);
    }
    return rc;
}
