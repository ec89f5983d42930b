/* SPDX-License-Identifier: Apache-2.0 */
/* What was used once and must not be again: 64-bit numbers that are random, or keyed hashes, in two
 * tables that take turns. The older one is forgotten when its turn comes, as a whole. One owner. */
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

/* Frees. Accepts an empty one. */
void http_api_seen_close(struct http_api_seen *seen);
bool http_api_seen_has(const struct http_api_seen *seen, uint64_t id);
/* Adds what it does not have yet. NOMEM, and then nothing changes. */
RC http_api_seen_add(struct http_api_seen *seen, uint64_t id);
/* The next turn: what was added before the last one is forgotten. */
void http_api_seen_turn(struct http_api_seen *seen);
/* The memory it holds. */
size_t http_api_seen_bytes(const struct http_api_seen *seen);
/* By how much the next http_api_seen_add makes that grow; 0 mostly. */
size_t http_api_seen_growth(const struct http_api_seen *seen);
