/* SPDX-License-Identifier: Apache-2.0 */
/* The sorted table of the generations that a node holds, and the queries on it. */
#include "rotation/internal.h"

/* ---- The table ---- */

const struct rotation_held *
rotation_report_holds(const struct rotation_report *report,
                      const uint8_t hash[static GENERATION_HASH_BYTES]) {
    for (size_t i = 0; i < report->held_count; i++) {
        if (generation_hash_equal(report->held[i].entry.hash, hash)) {
            return &report->held[i];
        }
    }
    return NULL;
}

struct rotation_held *rotation_find(struct rotation *r,
                                    const uint8_t hash[static GENERATION_HASH_BYTES]) {
    const struct rotation_held *held = rotation_report_holds(&r->own, hash);
    return held == NULL ? NULL : &r->own.held[held - r->own.held];
}

static bool is_before(const struct generation_entry *a, const struct generation_entry *b) {
    if (a->number != b->number) {
        return a->number < b->number;
    }
    return span_compare((struct span){ a->hash, sizeof(a->hash) },
                        (struct span){ b->hash, sizeof(b->hash) }) < 0;
}

void rotation_insert(struct rotation *r, const struct rotation_held *held) {
    ASSERT(r->own.held_count < ROTATION_HELD_COUNT_MAX);
    size_t idx = r->own.held_count++;
    for (; idx > 0 && is_before(&held->entry, &r->own.held[idx - 1].entry); idx--) {
        r->own.held[idx] = r->own.held[idx - 1];
    }
    r->own.held[idx] = *held;
}

void rotation_remove(struct rotation *r, size_t idx) {
    ASSERT(idx < r->own.held_count);
    r->vault.drop(r->vault.ctx, r->own.held[idx].entry.hash);
    r->own.held_count--;
    memmove(&r->own.held[idx], &r->own.held[idx + 1],
            (r->own.held_count - idx) * sizeof(r->own.held[0]));
}

/* ---- Queries ---- */

uint32_t rotation_newest(const struct rotation *r) {
    for (size_t i = r->own.held_count; i > 0; i--) {
        if (r->own.held[i - 1].is_used) {
            return r->own.held[i - 1].entry.number;
        }
    }
    return 0;
}

const uint8_t *rotation_hash(const struct rotation *r, uint32_t number) {
    for (size_t i = 0; i < r->own.held_count; i++) {
        if (r->own.held[i].is_used && r->own.held[i].entry.number == number) {
            return r->own.held[i].entry.hash;
        }
    }
    return number == 0 ? r->own.root : NULL;
}

bool rotation_is_on_chain(const struct rotation *r, const struct generation_entry *entry) {
    return entry->number >= 1 && entry->number <= r->chain.count &&
           generation_entry_equal(&r->chain.at[entry->number - 1], entry);
}

const struct rotation_held *rotation_pending(const struct rotation *r) {
    const uint8_t *parent = rotation_hash(r, rotation_newest(r));
    const struct rotation_held *best = NULL;
    for (size_t i = 0; i < r->own.held_count; i++) {
        const struct rotation_held *held = &r->own.held[i];
        if (held->is_provisional || !generation_hash_equal(held->entry.parent_hash, parent)) {
            continue;
        }
        if (rotation_is_on_chain(r, &held->entry)) {
            return held;
        }
        if (!held->is_abandoned && (best == NULL || (held->is_ready && !best->is_ready))) {
            best = held;
        }
    }
    return best;
}

/* Follows the parents' hashes on chain. Any other entry cannot unwrap down to the root. An invalid entry
 * may repeat a hash, so every earlier entry with the parent's hash counts. */
bool rotation_reaches_root(const struct rotation *r, uint32_t number) {
    bool is_reached[GENERATION_MAX] = { false };
    is_reached[number - 1] = true;
    for (size_t i = number; i > 0; i--) {
        const uint8_t *parent = r->chain.at[i - 1].parent_hash;
        if (!is_reached[i - 1]) {
            continue;
        }
        if (generation_hash_equal(parent, r->own.root)) {
            return true;
        }
        for (size_t k = 0; k + 1 < i; k++) {
            is_reached[k] = is_reached[k] || generation_hash_equal(r->chain.at[k].hash, parent);
        }
    }
    return false;
}

bool rotation_is_missing(const struct rotation *r, uint32_t number) {
    if (number <= rotation_newest(r) || number > r->chain.count) {
        return false;
    }
    const struct generation_entry *entry = &r->chain.at[number - 1];
    const struct rotation_held *held = rotation_report_holds(&r->own, entry->hash);
    return (held == NULL || !generation_entry_equal(&held->entry, entry)) &&
           r->rules->awaits(r, number);
}

bool rotation_is_skipped(const struct rotation *r, uint32_t number) {
    return rotation_hash(r, number) == NULL && r->rules->is_skipped(r, number);
}

bool rotation_lacks_any(const struct rotation *r) {
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        if (rotation_is_missing(r, number) || rotation_is_skipped(r, number)) {
            return true;
        }
    }
    return false;
}

uint32_t rotation_first_missing(const struct rotation *r) {
    for (uint32_t number = rotation_newest(r) + 1; number <= r->chain.count; number++) {
        if (rotation_is_missing(r, number)) {
            return number;
        }
    }
    return 0;
}

uint32_t rotation_first_detached(const struct rotation *r) {
    const uint8_t *ancestor = rotation_hash(r, rotation_newest(r));
    uint32_t detached = 0;
    for (size_t i = r->own.held_count; i > 0; i--) {
        const struct rotation_held *held = &r->own.held[i - 1];
        bool is_ancestor = generation_hash_equal(held->entry.hash, ancestor);
        if (is_ancestor) {
            ancestor = held->entry.parent_hash;
        }
        if (held->is_used && (!is_ancestor || !rotation_is_on_chain(r, &held->entry))) {
            detached = held->entry.number;
        }
    }
    return detached;
}

uint32_t rotation_first_off_chain(const struct rotation *r) {
    for (size_t i = 0; i < r->own.held_count; i++) {
        if (r->own.held[i].is_used && !rotation_is_on_chain(r, &r->own.held[i].entry)) {
            return r->own.held[i].entry.number;
        }
    }
    return 0;
}

bool rotation_lineage(const struct rotation *r, const uint8_t hash[static GENERATION_HASH_BYTES],
                      struct generation_list *out) {
    const uint8_t *next = hash;
    out->count = 0;
    for (size_t i = r->own.held_count; i > 0 && out->count < GENERATION_MAX; i--) {
        const struct generation_entry *entry = &r->own.held[i - 1].entry;
        if (generation_hash_equal(entry->hash, next)) {
            memmove(&out->at[1], &out->at[0], out->count * sizeof(out->at[0]));
            out->at[0] = *entry;
            out->count++;
            next = entry->parent_hash;
        }
    }
    return generation_hash_equal(next, r->own.root);
}

void rotation_report(const struct rotation *r, struct rotation_report *out) {
    memcpy(out->root, r->own.root, sizeof(out->root));
    memcpy(out->is_skipped, r->own.is_skipped, sizeof(out->is_skipped));
    out->source = ADOPTION_FROM_ADMITTED_MEMBER;
    out->is_complete = r->own.is_complete;
    out->held_count = 0;
    for (size_t i = 0; i < r->own.held_count; i++) {
        if (!r->own.held[i].is_provisional) {
            out->held[out->held_count++] = r->own.held[i];
        }
    }
}
