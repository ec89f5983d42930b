/* SPDX-License-Identifier: Apache-2.0 */
/* One history of the rotation scenario: random steps with faults, then a healed cluster that must finish
 * one more rotation, and then withstand its owner. */
#include "rotate.h"

#include <inttypes.h>
#include <stdlib.h>

#include "crypto/keccak.h"

#define STEP_COUNT 1500u
#define HEAL_ROUND_COUNT_MAX 40u
/* Secrets that the faulty part of a history leaves for the healed part. */
#define SPARE_SECRET_COUNT 24u
#define ALL_NODES ((1U << ROTATE_NODE_COUNT) - 1)

void rotate_note(struct rotate_node *node, enum tally what, uint32_t generation) {
    struct rotate_world *w = node->world;
    w->tallies.times[what]++;
    if (w->trace != NULL) {
        (void)fprintf(w->trace, "%5" PRIu64 " node %td, generation %" PRIu32 ": %s\n",
                      w->tallies.event_count, node - w->nodes, generation, tally_text(what));
    }
}

struct rotate_node *rotate_pick(struct rotate_world *w) {
    const uint32_t first = rng_below(&w->rng, ROTATE_NODE_COUNT);
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        struct rotate_node *node = &w->nodes[(first + i) % ROTATE_NODE_COUNT];
        if (node->has_root) {
            return node;
        }
    }
    return NULL;
}

struct rotate_secret *rotate_draw_secret(struct rotate_world *w) {
    if (w->secret_count + 1 == ROTATE_SECRET_COUNT_MAX) {
        return NULL;
    }
    struct rotate_secret *secret = &w->secrets[w->secret_count];
    *secret = (struct rotate_secret){ 0 };
    rng_fill(&w->rng, secret->bytes, sizeof(secret->bytes));
    keccak256((struct span){ secret->bytes, sizeof(secret->bytes) }, secret->entry.hash);
    return secret;
}

size_t rotate_find(const struct rotate_world *w, const uint8_t *hash) {
    size_t idx = 0;
    while (idx < w->secret_count && !generation_hash_equal(w->secrets[idx].entry.hash, hash)) {
        idx++;
    }
    return idx;
}

/* ---- The chain and the voter set ---- */

static void confirm(struct rotate_world *w) {
    w->confirmed_count = w->chain.count;
    w->final_count = w->final_count > w->chain.count ? w->final_count : w->chain.count;
    for (size_t i = 0; i < w->chain.count; i++) {
        struct rotate_secret *secret = &w->secrets[rotate_find(w, w->chain.at[i].hash)];
        secret->was_confirmed =
            secret->was_confirmed || generation_entry_equal(&secret->entry, &w->chain.at[i]);
    }
}

/* Undoes the unconfirmed entries, and sometimes the last confirmed one. Until the owner has appended that
 * again, a recovery cannot know of it. */
static void reorganize(struct rotate_world *w) {
    if (w->chain.count > w->confirmed_count) {
        rotate_note(w->nodes, TALLY_ROTATE_REORG, (uint32_t)w->chain.count);
    } else if (w->confirmed_count > 0 && rng_once_in(&w->rng, 4)) {
        rotate_note(w->nodes, TALLY_ROTATE_DEEP_REORG, (uint32_t)w->confirmed_count);
        w->confirmed_count--;
        w->secrets[rotate_find(w, w->chain.at[w->confirmed_count].hash)].is_owed = false;
    }
    w->chain.count = w->confirmed_count;
}

/* A majority adds a node that serves, or removes one that it cannot reach. A cluster that has lost its
 * majority founds a new voter set. The nodes on that side learn of the change. */
static void change_voters(struct rotate_world *w, const struct rotate_node *node) {
    uint32_t reached = 0;
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        reached |= w->nodes[i].has_root && w->nodes[i].side == node->side ? 1U << i : 0;
    }
    const uint32_t one = 1U << rng_below(&w->rng, ROTATE_NODE_COUNT);
    if (2 * __builtin_popcount(w->voters & reached) > __builtin_popcount(w->voters)) {
        w->voters = (w->voters & ~one) | (reached & one);
    } else if (rng_once_in(&w->rng, 8)) {
        w->voters = reached;
    } else {
        return;
    }
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        w->nodes[i].voters = (reached >> i & 1U) != 0 ? w->voters : w->nodes[i].voters;
    }
}

/* ---- Faults ---- */

/* Counts a fault under the step of the rotation that the node is in. */
static void note_fault(struct rotate_node *node, enum tally while_prepared) {
    const struct rotation_held *pending = rotation_pending(&node->rotation);
    if (pending != NULL) {
        const uint32_t number = pending->entry.number;
        const unsigned phase = number <= node->world->chain.count ? 2 : (pending->is_ready ? 1 : 0);
        rotate_note(node, (enum tally)(while_prepared + phase), number);
    }
}

static void partition(struct rotate_world *w, struct rotate_node *node) {
    note_fault(node, TALLY_ROTATE_CUT_PREPARED);
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        w->nodes[i].side = rng_once_in(&w->rng, 3);
    }
}

static void heal_network(struct rotate_world *w) {
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        w->nodes[i].side = false;
    }
}

/* No node has the root. Custodians bring the shares of any generation, not only the newest. */
static void recover(struct rotate_world *w) {
    size_t idx = 0;
    for (size_t i = 1; i < w->secret_count; i++) {
        struct rotate_secret *secret = &w->secrets[i];
        secret->is_owed = secret->was_used && secret->entry.number <= w->confirmed_count;
        idx = secret->fetched_count >= ROTATE_THRESHOLD && !rng_once_in(&w->rng, 3) ? i : idx;
    }
    struct rotate_node *collector = &w->nodes[rng_below(&w->rng, ROTATE_NODE_COUNT)];
    collector->is_up = true;
    for (size_t i = 1; i < w->secret_count; i++) {
        if (w->secrets[i].is_owed && w->secrets[i].entry.number > w->secrets[idx].entry.number) {
            rotate_note(collector, TALLY_ROTATE_OLD_SHARES, w->secrets[idx].entry.number);
        }
    }
    rotate_give_shares(collector, idx);
}

static void inject_fault(struct rotate_world *w, struct rotate_node *node) {
    const uint32_t dice = rng_below(&w->rng, 32);
    if (dice < 10) {
        note_fault(node, TALLY_ROTATE_CRASH_PREPARED);
        rotate_crash(node);
    } else if (dice < 14) {
        partition(w, node);
    } else if (dice < 20) {
        reorganize(w);
    } else if (dice < 22) {
        rotate_append_wrong(node);
    } else if (dice < 26) {
        rotate_append(node, true);
    } else if (dice < 29) {
        rotate_abandon(node);
    } else if (dice < 30) {
        rotate_give_forged(node);
    } else {
        rotate_note(node, TALLY_ROTATE_ALL_STOPPED, rotation_newest(&node->rotation));
        for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
            rotate_crash(&w->nodes[i]);
        }
    }
}

/* ---- A history ---- */

/* One step of a person, the chain or the platform. */
static void act(struct rotate_world *w, struct rotate_node *node) {
    const uint32_t dice = rng_below(&w->rng, 32);
    if (dice < 3 && w->secret_count + SPARE_SECRET_COUNT < ROTATE_SECRET_COUNT_MAX) {
        rotate_prepare(node);
    } else if (dice < 13) {
        rotate_fetch_share(node);
    } else if (dice < 15) {
        rotate_append(node, false);
    } else if (dice < 18) {
        confirm(w);
    } else if (dice < 20) {
        rotate_skip(node);
    } else if (dice < 21) {
        rotate_give_missing(node);
    } else if (dice < 22) {
        heal_network(w);
    } else if (dice < 28) {
        change_voters(w, node);
    } else {
        w->nodes[rng_below(&w->rng, ROTATE_NODE_COUNT)].is_up = true;
    }
}

static void step(struct rotate_world *w, uint32_t fault_rarity) {
    struct rotate_node *holder = rotate_pick(w);
    struct rotate_node *node = &w->nodes[rng_below(&w->rng, ROTATE_NODE_COUNT)];
    const uint32_t dice = rng_below(&w->rng, 10);
    if (holder == NULL) {
        recover(w);
    } else if (rng_once_in(&w->rng, fault_rarity)) {
        inject_fault(w, holder);
    } else if (dice < 2) {
        act(w, holder);
    } else if (dice < 4) {
        rotate_step_chain(holder);
    } else if (dice < 5) {
        rotate_step_progress(holder);
    } else if (node->is_up) {
        rotate_step_member(node, rng_below(&w->rng, ROTATE_NODE_COUNT));
    }
}

/* Every node completes each of its activities once. */
static void run_round(struct rotate_world *w) {
    confirm(w);
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        struct rotate_node *node = &w->nodes[i];
        node->is_up = true;
        for (uint32_t k = 0; k < ROTATE_NODE_COUNT; k++) {
            do {
                rotate_step_member(node, k);
            } while (node->has_report);
        }
        if (node->has_root) {
            rotate_step_chain(node);
            rotate_step_chain(node);
            node->voters = ALL_NODES;
            rotate_step_progress(node);
        }
        w->tallies.event_count++;
        rotate_check(w);
    }
}

static bool have_all_switched(const struct rotate_world *w, size_t entry_count) {
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        const struct rotate_node *node = &w->nodes[i];
        if (!node->has_root || rotation_newest(&node->rotation) != w->chain.count) {
            return false;
        }
    }
    return w->chain.count > entry_count;
}

/* The people follow the manual until all nodes use a generation that is appended after the last fault. */
static void heal(struct rotate_world *w) {
    const size_t entry_count = w->chain.count > w->final_count ? w->chain.count : w->final_count;
    heal_network(w);
    if (rotate_pick(w) == NULL) {
        recover(w);
    }
    for (uint32_t round = 0; !have_all_switched(w, entry_count); round++) {
        struct rotate_node *node = rotate_pick(w);
        if (round == HEAL_ROUND_COUNT_MAX || node == NULL) {
            rotate_fail(w, "is not finished by a healthy cluster", (uint32_t)entry_count + 1);
        }
        rotate_give_missing(node);
        rotate_skip(node);
        if (w->chain.count <= entry_count) {
            rotate_prepare(node);
            rotate_append(node, false);
        }
        rotate_fetch_share(node);
        run_round(w);
    }
}

void rotate_run(uint64_t seed, FILE *trace, struct tallies *sum) {
    struct rotate_world *w = calloc(1, sizeof(*w));
    ASSERT(w != NULL);
    w->seed = seed;
    w->trace = trace;
    w->rng.state = rng_mix(seed + 1);
    ASSERT(rotate_draw_secret(w) != NULL);
    w->secret_count = 1;
    w->voters = ALL_NODES >> rng_below(&w->rng, ROTATE_NODE_COUNT);
    for (uint32_t i = 0; i < ROTATE_NODE_COUNT; i++) {
        w->nodes[i].world = w;
        if ((w->voters >> i & 1U) != 0) {
            w->nodes[i].is_up = true;
            w->nodes[i].voters = w->voters;
            rotate_adopt_root(&w->nodes[i]);
        }
    }
    const uint32_t fault_rarity = 15 + rng_below(&w->rng, 60);
    for (; w->tallies.event_count < STEP_COUNT; w->tallies.event_count++) {
        step(w, fault_rarity);
        rotate_check(w);
    }
    heal(w);
    rotate_check_end(w);
    rotate_attack(w);
    tally_add_seed(sum, &w->tallies, rng_mix(w->rng.state));
    free(w);
}
