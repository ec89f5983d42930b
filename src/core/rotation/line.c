/* SPDX-License-Identifier: Apache-2.0 */
/* Traces the line of generations through the entries on chain (line.h). */
#include "rotation/line.h"

/* The contract refuses a repeated hash, but does not know the root's. Such an entry would make a retired secret the
 * newest. */
static bool is_child(const struct generation_entry *entry, const uint8_t *root,
                     const uint8_t *parent) {
    return generation_hash_equal(entry->parent_hash, parent) &&
           !generation_hash_equal(entry->hash, root);
}

uint32_t rotation_line_child(const struct generation_list *chain,
                             const uint8_t root[static GENERATION_HASH_BYTES],
                             const uint8_t parent[static GENERATION_HASH_BYTES], uint32_t after) {
    for (uint32_t i = after; i < chain->count; i++) {
        if (is_child(&chain->at[i], root, parent)) {
            return i + 1;
        }
    }
    return 0;
}

bool rotation_line_is_final(const struct generation_list *chain,
                            const uint8_t root[static GENERATION_HASH_BYTES],
                            const uint8_t hash[static GENERATION_HASH_BYTES],
                            uint32_t last_voided) {
    const uint8_t *descendants[GENERATION_MAX + 1] = { hash };
    size_t count = 1;
    for (uint32_t i = 0; i < chain->count; i++) {
        bool is_descendant = false;
        for (size_t k = 0; k < count && !is_descendant; k++) {
            is_descendant = is_child(&chain->at[i], root, descendants[k]);
        }
        /* A voided entry that gets a child may have come into use after all. */
        if (is_descendant && i >= last_voided) {
            return false;
        }
        if (is_descendant) {
            descendants[count++] = chain->at[i].hash;
        }
    }
    return last_voided >= 1 && last_voided <= chain->count;
}

/* Marks the entry with that hash and its ancestors, unless they have a role. Returns false, without a change, if
 * they do not lead to the root. Once the pin is known, it looks only at older entries. */
static bool mark_lineage(const struct generation_list *chain, const uint8_t *root,
                         const uint8_t *hash, enum rotation_role role, struct rotation_line *line) {
    struct rotation_line marked = *line;
    for (uint32_t number = line->has_pin ? line->pin : (uint32_t)chain->count;
         number > 0 && !generation_hash_equal(hash, root); number--) {
        if (generation_hash_equal(chain->at[number - 1].hash, hash)) {
            marked.roles[number] =
                line->roles[number] == ROTATION_OFF_LINE ? role : line->roles[number];
            marked.last = number > marked.last ? number : marked.last;
            hash = chain->at[number - 1].parent_hash;
        }
    }
    if (!generation_hash_equal(hash, root)) {
        return false;
    }
    *line = marked;
    return true;
}

void rotation_line_trace(const struct generation_list *chain,
                         const uint8_t root[static GENERATION_HASH_BYTES],
                         const uint8_t pin[static GENERATION_HASH_BYTES],
                         const struct rotation_review *review, struct rotation_line *out) {
    const uint8_t *start = span_is_zero((struct span){ pin, GENERATION_HASH_BYTES }) ? root : pin;
    *out = (struct rotation_line){ .roles = { ROTATION_ON_LINE } };
    memcpy(out->last_hash, start, sizeof(out->last_hash));
    if (!mark_lineage(chain, root, start, ROTATION_ON_LINE, out)) {
        return;
    }
    out->has_pin = true;
    out->pin = out->last;
    for (uint32_t i = 0; i < review->detached_count; i++) {
        (void)mark_lineage(chain, root, review->detached[i], ROTATION_DETACHED, out);
    }
    uint32_t number = review->last_entry > out->pin ? review->last_entry : out->pin;
    while ((number = rotation_line_child(chain, root, out->last_hash, number)) != 0) {
        out->roles[number] = ROTATION_ON_LINE;
        out->last = number;
        memcpy(out->last_hash, chain->at[number - 1].hash, sizeof(out->last_hash));
    }
}
