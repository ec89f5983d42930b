/* SPDX-License-Identifier: Apache-2.0 */
/* The owner and the custodians of the rotation scenario, with their mistakes, and an attacker who knows
 * generation 0. */
#include "rotate.h"

/* ---- The owner ---- */

void rotate_prepare(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    struct rotate_secret *secret = rotate_draw_secret(w);
    struct status why = { 0 };
    const uint32_t number = (uint32_t)node->rotation.chain.count + 1;
    if (secret == NULL) {
        return;
    }
    struct rc rc = rotation_prepare(&node->rotation, number, secret->bytes, &why);
    const struct rotation_held *held =
        rotation_report_holds(&node->rotation.own, secret->entry.hash);
    if (rc.err != E_OK || held == NULL) {
        ASSERT(rc.err == E_OK || why.text[0] != '\0');
        return;
    }
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        const struct rotate_node *other = &w->nodes[i];
        const struct rotation_held *rival =
            other != node && other->has_root ? rotation_pending(&other->rotation) : NULL;
        if (rival != NULL && rival->entry.number == number) {
            rotate_note(node, TALLY_ROTATE_TWO_AT_ONCE, number);
        }
    }
    secret->entry = held->entry;
    w->secret_count++;
    rotate_note(node, TALLY_ROTATE_PREPARED, number);
}

void rotate_abandon(struct rotate_node *node) {
    const struct rotation_held *pending = rotation_pending(&node->rotation);
    struct status why = { 0 };
    if (pending != NULL &&
        rotation_abandon(&node->rotation, pending->entry.hash, &why).err == E_OK) {
        rotate_note(node, TALLY_ROTATE_ABANDONED, pending->entry.number);
    }
}

/* The contract's append. Returns false if it reverts. */
static bool append(struct rotate_world *w, const struct generation_entry *entry) {
    if (w->chain.count < w->final_count) {
        w->chain.count++;
        return false;
    }
    if (entry->number != w->chain.count + 1) {
        return false;
    }
    w->chain.at[w->chain.count++] = *entry;
    return true;
}

void rotate_append(struct rotate_node *node, bool is_careless) {
    struct rotate_world *w = node->world;
    const struct rotation_report *own = &node->rotation.own;
    const struct rotation_held *held = rotation_pending(&node->rotation);
    if (is_careless && own->held_count > 0) {
        held = &own->held[own->held_count - 1];
    }
    if (held == NULL || held->is_provisional || !(is_careless || held->is_ready)) {
        w->chain.count += w->chain.count < w->final_count ? 1 : 0;
        return;
    }
    if (append(w, &held->entry)) {
        const enum tally careless =
            held->is_abandoned ? TALLY_ROTATE_APPENDED_ABANDONED : TALLY_ROTATE_APPENDED_EARLY;
        rotate_note(node, held->is_ready && !held->is_abandoned ? TALLY_ROTATE_APPENDED : careless,
                    held->entry.number);
    }
}

void rotate_append_wrong(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    const struct rotation_held *pending = rotation_pending(&node->rotation);
    struct generation_entry entry = { .number = (uint32_t)w->chain.count + 1 };
    enum tally what = TALLY_ROTATE_UNKNOWN_HASH;
    if (w->chain.count >= ROTATE_ENTRY_COUNT_MAX) {
        return;
    }
    rng_fill(&w->rng, entry.hash, sizeof(entry.hash));
    rng_fill(&w->rng, entry.parent_hash, sizeof(entry.parent_hash));
    rng_fill(&w->rng, entry.encrypted_parent, sizeof(entry.encrypted_parent));
    if (pending != NULL) {
        /* The ciphertext is also wrong if it was made for another number. */
        what = TALLY_ROTATE_WRONG_CIPHERTEXT;
        const uint32_t number = entry.number;
        entry = pending->entry;
        entry.encrypted_parent[0] ^= entry.number == number ? 1 : 0;
        entry.number = number;
    } else if (!rng_once_in(&w->rng, 4)) {
        memcpy(entry.parent_hash, rotation_hash(&node->rotation, rotation_newest(&node->rotation)),
               sizeof(entry.parent_hash));
    }
    if (append(w, &entry)) {
        rotate_note(node, what, entry.number);
    }
}

/* Returns the index of the secret that an entry describes correctly, or secret_count. */
static size_t secret_of(const struct rotate_world *w, const struct generation_entry *entry) {
    const size_t idx = rotate_find(w, entry->hash);
    return idx < w->secret_count && generation_entry_equal(&w->secrets[idx].entry, entry)
               ? idx
               : w->secret_count;
}

static bool is_gone(const struct rotate_world *w, size_t idx) {
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        const struct rotate_node *node = &w->nodes[i];
        if (node->vault[idx] > 0 || (node->has_fetch && node->fetch_idx == idx)) {
            return false;
        }
    }
    return w->secrets[idx].fetched_count < ROTATE_THRESHOLD;
}

void rotate_skip(struct rotate_node *node) {
    const struct rotate_world *w = node->world;
    struct rotation *r = &node->rotation;
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        const struct generation_entry *entry = &r->chain.at[number - 1];
        const size_t idx = secret_of(w, entry);
        struct status why = { 0 };
        if (rotation_is_missing(r, number) && (idx == w->secret_count || is_gone(w, idx))) {
            ASSERT(rotation_skip(r, number, entry->parent_hash, &why).err == E_NOT_FOUND);
            ASSERT(rotation_skip(r, number, entry->hash, &why).err == E_OK);
            rotate_note(node, TALLY_ROTATE_SKIPPED, number);
        }
    }
}

/* ---- The custodians ---- */

void rotate_fetch_share(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    const struct rotation_held *pending = rotation_pending(&node->rotation);
    if (pending != NULL && node->rotation.own.is_complete) {
        struct rotate_secret *secret = &w->secrets[rotate_find(w, pending->entry.hash)];
        secret->fetched_count += secret->fetched_count < ROTATE_CUSTODIAN_COUNT ? 1 : 0;
    }
}

void rotate_give_shares(struct rotate_node *node, size_t secret_idx) {
    struct rotate_world *w = node->world;
    static struct generation_list text; /* Too large for the stack. */
    text.count = 0;
    for (size_t idx = secret_idx; idx != 0; idx = rotate_find(w, text.at[0].parent_hash)) {
        memmove(&text.at[1], &text.at[0], text.count++ * sizeof(text.at[0]));
        text.at[0] = w->secrets[idx].entry;
    }
    /* Without the share's text, the entries come from the chain, where some are wrong. */
    const bool has_text = !w->secrets[secret_idx].was_confirmed ||
                          w->chain.count < w->final_count || rng_once_in(&w->rng, 2);
    rotate_adopt_root(node);
    struct rc rc = rotation_recover(&node->rotation, ADOPTION_FROM_ANYONE,
                                    has_text ? &text : &w->chain, w->secrets[secret_idx].bytes);
    ASSERT(rc.err == E_OK || rc.err == E_QUOTA ||
           (rc.err == E_DENIED && (w->is_attacked || !w->secrets[secret_idx].was_used)));
    w->secrets[secret_idx].was_ready = true;
    rotate_note(node, TALLY_ROTATE_SHARES_GIVEN, w->secrets[secret_idx].entry.number);
}

void rotate_give_missing(struct rotate_node *node) {
    const struct rotate_world *w = node->world;
    const struct rotation *r = &node->rotation;
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        const size_t idx = secret_of(w, &r->chain.at[number - 1]);
        if (rotation_is_missing(r, number) && idx < w->secret_count &&
            w->secrets[idx].fetched_count >= ROTATE_THRESHOLD) {
            rotate_give_shares(node, idx);
        }
    }
}

/* ---- The attacker ---- */

void rotate_give_forged(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    struct rotate_secret *secret = rotate_draw_secret(w);
    if (secret == NULL || w->secret_count > ROTATE_SECRET_COUNT_MAX / 2) {
        return;
    }
    const uint32_t number = (uint32_t)w->confirmed_count + 1;
    ASSERT(generation_wrap(number, secret->bytes, w->secrets[0].bytes, &secret->entry).err == E_OK);
    secret->is_forged = true;
    rotate_note(node, TALLY_ROTATE_FORGED, number);
    rotate_give_shares(node, w->secret_count++);
}
