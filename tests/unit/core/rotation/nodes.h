/* SPDX-License-Identifier: Apache-2.0 */
/* Two nodes and a chain for the tests of core/rotation. */
#pragma once

#include "crypto/keccak.h"
#include "rotation/rotation.h"
#include "test.h"

#define SECRET_COUNT 256

/* Secret i consists of the byte i. Secret 0 is the root. */
static uint8_t secrets[SECRET_COUNT][GENERATION_SECRET_BYTES];
static uint8_t hashes[SECRET_COUNT][GENERATION_HASH_BYTES];

struct node {
    struct rotation r;
    bool has[SECRET_COUNT];
    int space; /* In the vault. */
};
static struct node a;
static struct node b;
static struct generation_list chain;
static struct generation_list lineage;
static struct rotation_report report;
static struct status why;

static size_t index_of(const uint8_t *hash) {
    size_t i = 0;
    while (i + 1 < SECRET_COUNT && !generation_hash_equal(hashes[i], hash)) {
        i++;
    }
    return i;
}

static bool add_cb(void *ctx, const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    struct node *node = ctx;
    assert_false(node->has[secret[0]]);
    node->has[secret[0]] = node->space > 0;
    node->space -= node->space > 0 ? 1 : 0;
    return node->has[secret[0]];
}

static void drop_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    struct node *node = ctx;
    assert_true(node->has[index_of(hash)]);
    node->has[index_of(hash)] = false;
    node->space++;
}

static bool copy_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES],
                    uint8_t out[static GENERATION_SECRET_BYTES]) {
    const struct node *node = ctx;
    memcpy(out, secrets[index_of(hash)], GENERATION_SECRET_BYTES);
    return node->has[index_of(hash)];
}

static void start(struct node *node) {
    const struct rotation_vault vault = { add_cb, drop_cb, copy_cb, node };
    memset(node->has, 0, sizeof(node->has));
    node->has[0] = true;
    node->space = SECRET_COUNT;
    rotation_init(&node->r, &vault, hashes[0]);
}

/* Node a is complete; node b has not read the chain. */
static int setup(void **state) {
    (void)state;
    for (size_t i = 0; i < SECRET_COUNT; i++) {
        memset(secrets[i], (int)i, sizeof(secrets[i]));
        keccak256((struct span){ secrets[i], sizeof(secrets[i]) }, hashes[i]);
    }
    chain.count = 0;
    start(&a);
    start(&b);
    rotation_note_chain(&a.r, &chain);
    return 0;
}

static void make_ready(struct node *node, size_t secret) {
    const struct rotation_progress all = { .voter_count = 1, .holder_count = 1 };
    rotation_note_progress(&node->r, hashes[secret], &all);
}

static void append(const struct node *node, size_t secret) {
    const struct rotation_held *held = rotation_report_holds(&node->r.own, hashes[secret]);
    assert_non_null(held);
    chain.at[chain.count++] = held->entry;
}

static void rotate(struct node *node, size_t secret) {
    assert_ok(rotation_prepare(&node->r, (uint32_t)chain.count + 1, secrets[secret], &why));
    make_ready(node, secret);
    append(node, secret);
    rotation_note_chain(&node->r, &chain);
    assert_int_equal(rotation_newest(&node->r), chain.count);
}

/* One poll of `from`, with one fetch. */
static void ask(struct node *node, const struct node *from) {
    rotation_report(&from->r, &report);
    rotation_hear(&node->r, &report);
    const struct rotation_held *wanted = rotation_wanted(&node->r, &report);
    if (wanted != NULL) {
        assert_ok(rotation_take(&node->r, &report, secrets[index_of(wanted->entry.hash)]));
        rotation_hear(&node->r, &report);
    }
}
