/* SPDX-License-Identifier: Apache-2.0 */
/* A fixed-size hash table keyed by wallet, and intrusive lists of its slots. All memory is
 * allocated in auth_table_init; every other operation is O(1). Pure. One owner thread, or the
 * owner's lock. */
#pragma once

#include "base/siphash.h"
#include "base/wallet.h"

/* The first member of the owner's slot struct. */
struct auth_node {
    struct wallet wallet;
    struct auth_node *hash_next;
    struct auth_list *list; /* NULL if the node is in no list. */
    struct auth_node *prev;
    struct auth_node *next;
};

struct auth_list {
    struct auth_node *head;
    uint32_t count;
};

/* Move node to the end or the start of list, removing it from its current list first. */
void auth_list_append(struct auth_list *list, struct auth_node *node);
void auth_list_prepend(struct auth_list *list, struct auth_node *node);
/* Removes node from its list, if it is in one. */
void auth_list_remove(struct auth_node *node);

/* Embed it in its owner. A zeroed table is closed. */
struct auth_table {
    struct siphash_key key;
    struct auth_node **buckets;
    uint64_t bucket_mask;
    uint8_t *slots;
    size_t slot_bytes;
    uint32_t slot_count;
    uint32_t touched_count; /* Slots ever used. The other slots' memory is not resident. */
    struct auth_list free;  /* Slots that were used and removed. */
};

/* Allocates slot_count slots. slot_bytes is the size of a struct that starts with a struct
 * auth_node. hash_key must be random. NOMEM. */
RC auth_table_init(struct auth_table *table, uint32_t slot_count, size_t slot_bytes,
                   const uint8_t hash_key[static SIPHASH_KEY_BYTES]);
/* Frees the slots. Accepts a zeroed or closed table. */
void auth_table_close(struct auth_table *table);
/* Returns the wallet's slot, which the table owns, or NULL. */
struct auth_node *auth_table_find(const struct auth_table *table, const struct wallet *wallet);
/* Returns a zeroed slot for a wallet that is not in the table, or NULL if the table is full. */
struct auth_node *auth_table_add(struct auth_table *table, const struct wallet *wallet);
/* Removes node from the table and from its list, and makes its slot available again. */
void auth_table_remove(struct auth_table *table, struct auth_node *node);
