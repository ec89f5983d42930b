/* SPDX-License-Identifier: Apache-2.0 */
/* A hash table of records that grows and shrinks by one bucket at a time (linear hashing), so that
 * no write pays for a full rehash. A bucket is one cache line and holds part of each record's hash,
 * so neither a miss nor a split reads records. Buckets are allocated in segments and never move.
 * Internal to the store. */
#pragma once

#include "store/record.h"

#define TABLE_SEGMENT_BUCKETS 16
#define TABLE_BUCKET_RECORDS 5

struct table_bucket {
    uint32_t count; /* Includes overflow records, which are chained from the last slot. */
    uint32_t
        tags[TABLE_BUCKET_RECORDS]; /* The low half of the hash, which also picks the bucket. */
    struct record *records[TABLE_BUCKET_RECORDS];
};

/* Includes a spare bucket, because malloc does not align to cache lines. */
#define TABLE_SEGMENT_BYTES ((TABLE_SEGMENT_BUCKETS + 1) * sizeof(struct table_bucket))

struct table {
    void **segments;
    size_t segment_count_max; /* Capacity of `segments`. */
    size_t bucket_count;
    size_t mask; /* The smallest 2^k - 1 that is at least bucket_count - 1. */
    size_t record_count;
};

/* Creates an empty table. NOMEM. */
RC table_init(struct table *t);
/* Frees the buckets, but not the records. Accepts a closed table. */
void table_close(struct table *t);
/* Prefetches the bucket that table_find reads for this hash. */
void table_prefetch(const struct table *t, uint64_t hash);
/* Returns NULL if the key is absent. */
struct record *table_find(const struct table *t, uint64_t hash, struct span key);
/* Inserts a record whose key is absent. Cannot fail: if the table cannot grow, the next insert
 * retries. */
void table_insert(struct table *t, struct record *r);
/* Removes a record that is in the table. */
void table_remove(struct table *t, struct record *r);
