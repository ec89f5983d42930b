/* SPDX-License-Identifier: Apache-2.0 */
/* An intrusive ordered tree (a treap). It allocates nothing, so it cannot fail. Priorities come
 * from a hash with a secret key, so an attacker cannot make the tree deep: every operation is O(log
 * n) for any insertion order. Internal to the store. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tree_node {
    struct tree_node *left;
    struct tree_node *right;
    uint64_t priority; /* Set by the owner before the insert; constant while in the tree. */
};

/* Returns <0, 0 or >0. Two nodes of one tree are never equal. */
typedef int (*tree_compare_cb)(const struct tree_node *a, const struct tree_node *b);

/* Inserts node. The tree borrows it until tree_remove. */
void tree_insert(struct tree_node **root, struct tree_node *node, tree_compare_cb compare);
/* Removes a node that is in the tree. */
void tree_remove(struct tree_node **root, struct tree_node *node, tree_compare_cb compare);
/* Returns the greatest node that is not above `wanted`, or NULL. `wanted` need not be in the
 * tree. */
struct tree_node *tree_up_to(struct tree_node *root, const struct tree_node *wanted,
                             tree_compare_cb compare);
/* Returns the smallest node, or NULL. */
struct tree_node *tree_first(struct tree_node *root);
bool tree_contains(const struct tree_node *root, const struct tree_node *node,
                   tree_compare_cb compare);
