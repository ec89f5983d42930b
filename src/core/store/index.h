/* SPDX-License-Identifier: Apache-2.0 */
/* A B+ tree that orders one app's keys for listing. It holds only records with a value, so that a
 * list does not scan tombstones.
 *
 * Reading a key is a cache miss. Each node therefore stores, contiguously, the 8 bytes of every key
 * that follow the prefix common to the node. Full keys are read only if these slices are equal.
 * Internal to the store. */
#pragma once

#include "store/record.h"

#define INDEX_LEAF_MAX 64
#define INDEX_INNER_MAX 42 /* An inner entry has 24 bytes; both node types have the same size. */
#define INDEX_PREFIX_BYTES 44
#define INDEX_HEIGHT_MAX 12 /* More than 2^48 keys need in nodes that are a third full. */

/* Entry i is a record, or a child together with the smallest record in its subtree. */
struct index_node {
    uint16_t count;
    bool is_leaf;
    uint8_t skip; /* Length of the common prefix; at most INDEX_PREFIX_BYTES. */
    uint8_t prefix[INDEX_PREFIX_BYTES];
    struct index_node *prev; /* Neighbours on the same level. */
    struct index_node *next;
    union {
        struct {
            uint64_t slices[INDEX_LEAF_MAX]; /* 8 bytes of each key from `skip`, big-endian. */
            struct record *records[INDEX_LEAF_MAX];
        } leaf;
        struct {
            uint64_t slices[INDEX_INNER_MAX];
            struct record *records[INDEX_INNER_MAX];
            struct index_node *children[INDEX_INNER_MAX];
        } inner;
    } at;
};

struct index {
    struct index_node *root; /* NULL when empty. */
    size_t height;           /* Levels. */
};

/* Preallocated nodes, so that an insert cannot fail halfway. */
struct index_pool {
    struct index_node *first; /* Linked by next. */
    size_t count;
};

void index_pool_close(struct index_pool *pool);
/* Allocates the nodes that one insert may need. NOMEM. */
RC index_reserve(struct index_pool *pool, const struct index *index);
/* Inserts a record whose key is not in the index. Call index_reserve first. */
void index_insert(struct index *index, struct index_pool *pool, struct record *r);
void index_remove(struct index *index, struct index_pool *pool, const struct record *r);
/* Frees all nodes. Reads no records, so these may already be freed. */
void index_close(struct index *index);

/* An iterator. It is valid until the index changes. */
struct index_place {
    const struct index_node *leaf; /* NULL at the end. */
    unsigned idx;
};

/* Returns the position of the first key greater than `key`, or equal to it if `inclusive`. */
struct index_place index_seek(const struct index *index, struct span key, bool inclusive);
/* Returns the record at the position and advances it. Returns NULL at the end. */
struct record *index_next(struct index_place *place);
/* ASSERTs every invariant, and returns the number of records. */
size_t index_check(const struct index *index);
