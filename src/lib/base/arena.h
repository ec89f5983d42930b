/* SPDX-License-Identifier: Apache-2.0 */
/* An arena allocator for one message or call: memory is allocated piece by piece and released
 * all at once. One owner thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct arena_block;

/* Embed it in its owner. A zeroed arena is closed. */
struct arena {
    struct arena_block *head; /* The current block, which links to older blocks. */
    size_t used_bytes;        /* Allocated from all blocks; limited by bytes_max. */
    size_t bytes_max;
    size_t held_bytes; /* The size of all blocks, including unused space. */
};

/* Allocates nothing until the first arena_take. */
void arena_init(struct arena *a, size_t bytes_max);
/* Wipes and frees everything. Accepts a zeroed or closed arena. */
void arena_close(struct arena *a);
/* Releases all allocations and wipes them, because messages hold keys and values. Keeps one
 * small block, so that the next message needs no malloc. */
void arena_reset(struct arena *a);
/* Returns len uninitialized bytes, aligned for any type and valid until the next reset. Returns
 * NULL if bytes_max would be exceeded or malloc fails. */
void *arena_take(struct arena *a, size_t len);
