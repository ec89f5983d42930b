/* SPDX-License-Identifier: Apache-2.0 */
/* What was used once and must not be again: 64-bit numbers that are random, or keyed hashes, in two
 * tables that take turns. The older one is forgotten when its turn comes, as a whole. One owner. */
#pragma once

#include "base/bytes.h"

struct nova_seen_table {
    uint64_t *slots; /* 0: free. */
    size_t slot_count;
    size_t count;
};

/* Embedded; zero is empty and holds no memory. */
struct nova_seen {
    struct nova_seen_table now;
    struct nova_seen_table before;
};

/* Frees. Accepts an empty one. */
void nova_seen_close(struct nova_seen *seen);
bool nova_seen_has(const struct nova_seen *seen, uint64_t id);
/* Adds what it does not have yet. NOMEM, and then nothing changes. */
RC nova_seen_add(struct nova_seen *seen, uint64_t id);
/* The next turn: what was added before the last one is forgotten. */
void nova_seen_turn(struct nova_seen *seen);
/* The memory it holds. */
size_t nova_seen_bytes(const struct nova_seen *seen);
/* By how much the next nova_seen_add makes that grow; 0 mostly. */
size_t nova_seen_growth(const struct nova_seen *seen);
