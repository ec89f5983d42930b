/* SPDX-License-Identifier: Apache-2.0 */
/* The rule of a build with "strict on": only a generation's first child on chain counts
 * (docs/reference/generations.md#one-line). A retired generation already has its first child, so whoever learns
 * it can start no branch. Nodes, novakmsctl and the simulator all run this code.
 *
 * Pure and without state; any thread. Arguments are borrowed for the call. `chain` has the contract's confirmed
 * entries, numbered from 1 without gaps, and `root` is the hash of generation 0. */
#pragma once

#include "crypto/generation.h"

#define ROTATION_DETACHED_COUNT_MAX 16u

/* What a strict build says about the entries that preceded it, apart from its pin. Zero: nothing. */
struct rotation_review {
    /* No entry up to this number is a child of the pin. The pin's own number applies if it is higher. */
    uint32_t last_entry;
    uint32_t detached_count;
    uint8_t detached[ROTATION_DETACHED_COUNT_MAX][GENERATION_HASH_BYTES];
};

enum rotation_role {
    ROTATION_OFF_LINE, /* The entry blocks nothing, and its secret is refused. */
    ROTATION_ON_LINE, /* The pin, an ancestor of it, or a first child, even if nobody can decrypt it. */
    ROTATION_DETACHED, /* Older than the pin, and listed as detached or an ancestor of such an entry. */
};

struct rotation_line {
    /* The pin is the root, or the chain leads from it to the root. Otherwise no entry is on the line. */
    bool has_pin;
    uint32_t pin;                             /* Its number. */
    uint32_t last;                            /* The number of the last entry on the line, or 0. */
    uint8_t last_hash[GENERATION_HASH_BYTES]; /* Of that entry; without any, the pin. */
    enum rotation_role roles[GENERATION_MAX + 1]; /* By number. The root is on the line. */
};

/* Writes the role of each entry. A pin of all zeros stands for the root. */
void rotation_line_trace(const struct generation_list *chain,
                         const uint8_t root[static GENERATION_HASH_BYTES],
                         const uint8_t pin[static GENERATION_HASH_BYTES],
                         const struct rotation_review *review, struct rotation_line *out);

/* Returns the number of the first entry above `after` that is a child of `parent`, or 0. */
uint32_t rotation_line_child(const struct generation_list *chain,
                             const uint8_t root[static GENERATION_HASH_BYTES],
                             const uint8_t parent[static GENERATION_HASH_BYTES], uint32_t after);

/* Returns true if the chain allows the custodians' declaration that the generation with that hash is final, and
 * that its descendants up to the entry last_voided are void: that entry exists, and none follows it. A declaration
 * never changes the line, so it lets no other entry count. */
bool rotation_line_is_final(const struct generation_list *chain,
                            const uint8_t root[static GENERATION_HASH_BYTES],
                            const uint8_t hash[static GENERATION_HASH_BYTES], uint32_t last_voided);
