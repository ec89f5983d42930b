/* SPDX-License-Identifier: Apache-2.0 */
/* A node of the rotation scenario: its vault, and its reads of the chain and of the other members. */
#include "crypto/keccak.h"
#include "rotate.h"

/* ---- The vault ---- */

static bool add_cb(void *ctx, const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    struct rotate_node *node = ctx;
    struct rotate_world *w = node->world;
    uint8_t hash[GENERATION_HASH_BYTES];
    keccak256((struct span){ secret, GENERATION_SECRET_BYTES }, hash);
    if (rng_once_in(&w->rng, 50)) {
        rotate_note(node, TALLY_ROTATE_VAULT_FULL, 0);
        return false;
    }
    /* A secret that is being prepared has the index secret_count. */
    const size_t idx = rotate_find(w, hash);
    node->vault[idx]++;
    w->secrets[idx].ever_held |= 1U << (node - w->nodes);
    return true;
}

static void drop_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    struct rotate_node *node = ctx;
    const size_t idx = rotate_find(node->world, hash);
    ASSERT(node->vault[idx] > 0);
    node->vault[idx]--;
}

static bool copy_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES],
                    uint8_t out[static GENERATION_SECRET_BYTES]) {
    const struct rotate_node *node = ctx;
    const size_t idx = rotate_find(node->world, hash);
    memcpy(out, node->world->secrets[idx].bytes, GENERATION_SECRET_BYTES);
    return idx == 0 || node->vault[idx] > 0;
}

/* ---- Lifecycle ---- */

void rotate_adopt_root(struct rotate_node *node) {
    const struct rotation_vault vault = { add_cb, drop_cb, copy_cb, node };
    if (!node->has_root) {
        rotation_init(&node->rotation, &vault, node->world->secrets[0].entry.hash);
        node->has_root = true;
    }
}

void rotate_crash(struct rotate_node *node) {
    if (node->has_root) {
        rotation_close(&node->rotation);
    }
    for (size_t i = 0; i < ROTATE_SECRET_COUNT_MAX; i++) {
        ASSERT(node->vault[i] == 0);
    }
    node->is_up = false;
    node->has_root = false;
    node->has_chain_read = false;
    node->has_report = false;
    node->has_fetch = false;
    node->voters = 0;
    memset(node->uses, 0, sizeof(node->uses));
    memset(node->reported, 0, sizeof(node->reported));
}

/* ---- The chain ---- */

void rotate_step_chain(struct rotate_node *node) {
    const struct rotate_world *w = node->world;
    if (node->has_chain_read) {
        rotation_note_chain(&node->rotation, &node->chain_read);
    } else {
        node->chain_read.count = w->confirmed_count;
        memcpy(node->chain_read.at, w->chain.at, w->confirmed_count * sizeof(w->chain.at[0]));
    }
    node->has_chain_read = !node->has_chain_read;
}

/* ---- The other members ---- */

static bool can_reach(const struct rotate_node *node, const struct rotate_node *member) {
    return member != node && member->is_up && member->has_root && member->side == node->side;
}

static void take_secret(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    const struct rotate_secret *sent = &w->secrets[node->fetch_idx];
    if (rng_once_in(&w->rng, 30)) {
        uint8_t wrong[GENERATION_SECRET_BYTES];
        rng_fill(&w->rng, wrong, sizeof(wrong));
        ASSERT(rotation_take(&node->rotation, &node->report, wrong).err == E_BAD_AUTH);
        rotate_note(node, TALLY_ROTATE_WRONG_SECRET, sent->entry.number);
        return;
    }
    struct rc rc = rotation_take(&node->rotation, &node->report, sent->bytes);
    ASSERT(rc.err == E_OK || rc.err == E_QUOTA ||
           (rc.err == E_DENIED && (w->is_attacked || !sent->was_used)));
    rotate_note(node, TALLY_ROTATE_FETCHED, sent->entry.number);
}

/* Processes the report, and requests the next secret that it makes the node want. */
static void take_report(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    const struct rotate_node *member = &w->nodes[node->report_from];
    bool *reported = node->reported[node->report_from];
    const bool was_fetching = node->has_fetch;
    if (was_fetching) {
        take_secret(node);
    }
    rotation_hear(&node->rotation, &node->report);
    memset(reported, 0, ROTATE_SECRET_COUNT_MAX);
    for (size_t i = 0; i < node->report.held_count; i++) {
        reported[rotate_find(w, node->report.held[i].entry.hash)] = true;
    }
    const struct rotation_held *wanted =
        was_fetching ? NULL : rotation_wanted(&node->rotation, &node->report);
    node->fetch_idx = wanted == NULL ? 0 : rotate_find(w, wanted->entry.hash);
    node->has_fetch =
        wanted != NULL && can_reach(node, member) && member->vault[node->fetch_idx] > 0;
    node->has_report = node->has_fetch;
}

void rotate_step_member(struct rotate_node *node, uint32_t member_idx) {
    const struct rotate_node *member = &node->world->nodes[member_idx];
    if (node->has_report) {
        take_report(node);
    } else if (!can_reach(node, member)) {
        memset(node->reported[member_idx], 0, ROTATE_SECRET_COUNT_MAX);
    } else if (!node->has_root) {
        rotate_adopt_root(node);
        node->voters = member->voters;
    } else {
        rotation_report(&member->rotation, &node->report);
        node->report_from = member_idx;
        node->has_report = true;
    }
}

void rotate_step_progress(struct rotate_node *node) {
    struct rotate_world *w = node->world;
    const struct rotation_held *pending = rotation_pending(&node->rotation);
    if (pending == NULL || pending->is_ready) {
        return;
    }
    const size_t idx = rotate_find(w, pending->entry.hash);
    struct rotate_secret *secret = &w->secrets[idx];
    struct rotation_progress progress = { .threshold = ROTATE_THRESHOLD,
                                          .fetched_count = secret->fetched_count };
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        if ((node->voters >> i & 1U) != 0) {
            progress.voter_count++;
            progress.holder_count += &w->nodes[i] == node || node->reported[i][idx] ? 1 : 0;
        }
    }
    rotation_note_progress(&node->rotation, secret->entry.hash, &progress);
    const struct rotation_held *now =
        rotation_report_holds(&node->rotation.own, secret->entry.hash);
    if (now != NULL && now->is_ready) {
        if (node->voters == 0 || (node->voters & ~secret->ever_held) != 0) {
            rotate_fail(w, "is ready, but a voter never held it", secret->entry.number);
        }
        secret->was_ready = true;
        rotate_note(node, TALLY_ROTATE_READY, secret->entry.number);
    }
}
