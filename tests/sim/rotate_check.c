/* SPDX-License-Identifier: Apache-2.0 */
/* The guarantees of the rotation scenario. */
#include <inttypes.h>
#include <stdlib.h>

#include "rotate.h"

void rotate_fail(const struct rotate_world *w, const char *what, uint32_t generation) {
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "seed %" PRIu64 ", step %" PRIu64 ": generation %" PRIu32 " %s\n"
                  "replay it with: tools/stress/sim --rotation --seed %" PRIu64 " --trace\n",
                  w->seed, w->tallies.event_count, generation, what, w->seed);
    exit(1);
}

/* Checks a generation that a node has just begun to use. */
static void check_new_use(struct rotate_node *node, struct rotate_secret *secret) {
    const struct rotate_world *w = node->world;
    const uint32_t number = secret->entry.number;
    if (!secret->was_confirmed) {
        rotate_fail(w, "is used, but its entry was never confirmed", number);
    }
    if (!secret->was_ready || secret->fetched_count < ROTATE_THRESHOLD) {
        rotate_fail(w, "is used, but a crash could lose it", number);
    }
    for (size_t i = 1; i < w->secret_count; i++) {
        const struct rotate_secret *other = &w->secrets[i];
        if (other != secret && other->was_used && other->entry.number == number) {
            rotate_fail(w, "has two secrets", number);
        }
    }
    rotate_note(node, secret->was_used ? TALLY_ROTATE_SWITCHED : TALLY_ROTATE_FIRST_USE, number);
    secret->was_used = true;
}

static void check_secret(struct rotate_node *node, size_t idx) {
    struct rotate_world *w = node->world;
    struct rotate_secret *secret = &w->secrets[idx];
    const struct rotation *r = &node->rotation;
    const uint32_t number = secret->entry.number;
    const struct rotation_held *held = rotation_report_holds(&r->own, secret->entry.hash);
    const bool is_used = held != NULL && held->is_used;
    if (node->vault[idx] != (held != NULL ? 1 : 0)) {
        rotate_fail(w, "is held without its secret, or its secret was not wiped", number);
    }
    if (held != NULL && !generation_entry_equal(&held->entry, &secret->entry)) {
        rotate_fail(w, "is held with a wrong entry", number);
    }
    if (held != NULL && secret->is_forged && !held->is_provisional) {
        rotate_fail(w, "is forged, and the owner could append it", number);
    }
    if (node->uses[idx] && !is_used) {
        rotate_fail(w, "was dropped after its use", number);
    }
    if (secret->is_owed && r->own.is_complete && held == NULL) {
        rotate_fail(w, "is lacking on a node that serves after a recovery", number);
    }
    if (is_used && !node->uses[idx]) {
        check_new_use(node, secret);
    }
    node->uses[idx] = is_used;
}

void rotate_check(struct rotate_world *w) {
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        for (size_t idx = 1; w->nodes[i].has_root && idx < w->secret_count; idx++) {
            check_secret(&w->nodes[i], idx);
        }
    }
}

/* Unwraps the newest secret with nothing but the chain, and returns how many generations that yields. */
static size_t count_unwrapped(const struct rotate_world *w, const uint8_t *newest_hash) {
    uint8_t secret[GENERATION_SECRET_BYTES];
    size_t count = 0;
    memcpy(secret, w->secrets[rotate_find(w, newest_hash)].bytes, sizeof(secret));
    for (size_t i = w->confirmed_count; i > 0; i--) {
        uint8_t parent[GENERATION_SECRET_BYTES];
        if (generation_unwrap(&w->chain.at[i - 1], secret, parent).err == E_OK) {
            memcpy(secret, parent, sizeof(secret));
            count++;
        }
    }
    if (!generation_hash_equal(secret, w->secrets[0].bytes)) {
        rotate_fail(w, "does not come back from the newest secret", 0);
    }
    return count;
}

void rotate_check_end(struct rotate_world *w) {
    size_t used_count = 0;
    for (size_t idx = 1; idx < w->secret_count; idx++) {
        for (uint32_t i = 0; w->secrets[idx].was_used && i < ROTATE_NODE_COUNT; i++) {
            if (!w->nodes[i].uses[idx]) {
                rotate_fail(w, "was used, and a node lacks it", w->secrets[idx].entry.number);
            }
        }
        used_count += w->secrets[idx].was_used ? 1 : 0;
    }
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        const struct rotation *r = &w->nodes[i].rotation;
        const uint32_t newest = rotation_newest(r);
        if (!r->own.is_complete || rotation_first_missing(r) != 0 ||
            rotation_first_detached(r) != 0) {
            rotate_fail(w, "is the newest of a node that still reports a fault", newest);
        }
        if (i == 0 && count_unwrapped(w, rotation_hash(r, newest)) != used_count) {
            rotate_fail(w, "does not open exactly the generations that were used", newest);
        }
    }
}
