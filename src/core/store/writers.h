/* SPDX-License-Identifier: Apache-2.0 */
/* The table of writers (incarnations of nodes), which lets records refer to a writer by a small
 * index. For each writer it holds the entry of the version vector ("known"), the entry of the
 * garbage-collection horizon ("floor"), and a reference count. Internal to the store. */
#pragma once

#include "store/store.h"

struct writer_entry {
    uint8_t id[STORE_WRITER_BYTES];
    uint64_t known_hlc; /* 0: not listed in the vector. */
    uint64_t floor_hlc; /* 0: nothing of it was collected, or floor_rest_hlc covers what was. */
    uint64_t gone_hlc;  /* Its changes up to here have left the ring of recent.c. */
    uint32_t use_count; /* References from records, and from the store to its own writer. */
    uint32_t next_idx;  /* In its bucket, or in the list of free entries. */
};

struct writers {
    struct siphash_key key;
    struct writer_entry *at; /* Entry 0 is unused: index 0 means none. */
    uint32_t *buckets;
    uint64_t *known_scratch; /* By index: one vector, or the meet of several. */
    uint64_t *other_scratch;
    uint32_t listed_count_max; /* Limit for the version vector, and for the floor. */
    uint32_t slot_count;       /* Capacity of `at`; grows as records need it. */
    uint32_t bucket_mask;
    uint32_t used_count;       /* Entries that have ever been in use: [1..used_count]. */
    uint32_t free_idx;         /* First free entry among those, or 0. */
    uint32_t entry_count;      /* In use. */
    uint32_t listed_count;     /* With a known_hlc. */
    uint32_t own_idx;          /* The local writer. */
    uint32_t recent_idx;       /* Cache of the writer referenced last, or 0. */
    uint64_t rest_hlc;         /* The version vector's value for unlisted writers. */
    uint64_t floor_rest_hlc;   /* The floor's value for unlisted writers. */
    uint64_t floor_folded_hlc; /* Floor entries up to here are folded into floor_rest_hlc. */
    uint64_t floor_top_hlc;    /* The greatest stamp ever collected. */
    uint64_t floor_rise_count; /* How often the floor has risen; survives resets. */
};

/* The limit of the table. Most entries are referenced only by records. */
#define WRITERS_SLOT_COUNT_MAX (1U << 20)
/* Copies key and own. NOMEM. */
RC writers_init(struct writers *w, uint32_t listed_count_max, const struct siphash_key *key,
                const uint8_t own[static STORE_WRITER_BYTES]);
/* Frees the table. Accepts a zeroed or closed one. */
void writers_close(struct writers *w);
/* Forgets everything but keeps its memory. */
void writers_reset(struct writers *w, const uint8_t own[static STORE_WRITER_BYTES]);
/* Like writers_reset, but writers that records refer to keep their indexes. Returns false, and
 * changes nothing, if the new writer does not fit. */
bool writers_restart(struct writers *w, const uint8_t own[static STORE_WRITER_BYTES]);

/* Returns the writer's index, or 0. */
uint32_t writers_find(const struct writers *w, const uint8_t id[static STORE_WRITER_BYTES]);
/* Reserves space for `count` new writers. Returns false if it cannot. */
bool writers_reserve(struct writers *w, size_t count);
/* Finds or adds the writer, takes a reference, and returns its index. Returns 0 if it does not
 * fit. */
uint32_t writers_take(struct writers *w, const uint8_t id[static STORE_WRITER_BYTES]);
/* Takes another reference. Accepts 0. */
void writers_hold(struct writers *w, uint32_t idx);
/* Releases a reference. Accepts 0. */
void writers_release(struct writers *w, uint32_t idx);

/* Returns the version vector's value for the writer: its entry, or rest_hlc. */
uint64_t writers_known(const struct writers *w, uint32_t idx);
/* Raise the writer's entry in the version vector or the floor. A lower hlc changes nothing. */
void writers_raise_known(struct writers *w, uint32_t idx, uint64_t hlc);
void writers_raise_floor(struct writers *w, uint32_t idx, uint64_t hlc);
/* Folds the floor's entries up to rest_hlc into floor_rest_hlc. Every member's vector covers them
 * with its own rest_hlc; a stale replica that does not is still told to reset. */
void writers_fold_floor(struct writers *w, uint64_t rest_hlc);
/* Raises the floor of every writer to at least rest_hlc. */
void writers_raise_floor_rest(struct writers *w, uint64_t rest_hlc);
/* Raises the version vector's rest_hlc, and drops the entries that it covers. */
void writers_raise_rest(struct writers *w, uint64_t rest_hlc);

/* Returns the values of `known` as an array indexed by writer. The array is valid until the next
 * call of this function or writers_meet. */
const uint64_t *writers_project(const struct writers *w, const struct store_known *known);
/* Returns the minimum of the local version vector and all of `known`, as an array indexed by
 * writer. *rest_hlc receives the lowest rest_hlc. */
const uint64_t *writers_meet(const struct writers *w, const struct store_known *known, size_t count,
                             uint64_t *rest_hlc);
