/* SPDX-License-Identifier: Apache-2.0 */
/* A set of used ids, for replay protection. Ids must be random or keyed hashes. The set has two
 * generations, and a rotation forgets the older one as a whole. One owner thread. */
#pragma once

#include "base/bytes.h"

struct http_api_seen_table {
    uint64_t *slots; /* 0: free. */
    size_t slot_count;
    size_t count;
};

/* Embedded; zero is empty and holds no memory. */
struct http_api_seen {
    struct http_api_seen_table now;
    struct http_api_seen_table before;
};

/* Frees the tables. Accepts an empty set. */
void http_api_seen_close(struct http_api_seen *seen);
bool http_api_seen_has(const struct http_api_seen *seen, uint64_t id);
/* Adds id to the current generation. On NOMEM nothing changes. */
RC http_api_seen_add(struct http_api_seen *seen, uint64_t id);
/* Rotates: forgets the ids that were added before the previous rotation. */
void http_api_seen_turn(struct http_api_seen *seen);
/* Returns the size of the tables. */
size_t http_api_seen_bytes(const struct http_api_seen *seen);
/* Returns the bytes by which the next http_api_seen_add grows the set; usually 0. */
size_t http_api_seen_growth(const struct http_api_seen *seen);
