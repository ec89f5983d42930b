/* SPDX-License-Identifier: Apache-2.0 */
/* The last part of a history: an owner who knows a retired generation appends a child of it, and submits its
 * shares to any node. Nodes restart meanwhile, so some joiners are deceived and offer it as admitted members. */
#include "rotate.h"

#define STEP_COUNT 200u

struct attack {
    size_t real_idx; /* The newest generation, which the attacker does not know. */
    size_t own_idx;
    bool is_pinned[ROTATE_NODE_COUNT];
};

static void append_sibling(struct rotate_world *w, struct attack *attack) {
    const struct rotation *r = &w->nodes[0].rotation;
    const uint8_t *retired = rotation_hash(r, rng_below(&w->rng, rotation_newest(r)));
    struct rotate_secret *own = rotate_draw_secret(w);
    ASSERT(own != NULL);
    const uint8_t *parent = w->secrets[retired == NULL ? 0 : rotate_find(w, retired)].bytes;
    ASSERT(generation_wrap((uint32_t)w->chain.count + 1, own->bytes, parent, &own->entry).err ==
           E_OK);
    attack->real_idx = rotate_find(w, rotation_report_newest(&r->own));
    attack->own_idx = w->secret_count++;
    w->chain.at[w->chain.count++] = own->entry;
    w->confirmed_count = w->chain.count;
    w->is_attacked = true;
}

static void skip_all(struct rotation *r) {
    struct status why;
    for (uint32_t number = 1; number <= r->chain.count; number++) {
        ASSERT(rotation_skip(r, number, r->chain.at[number - 1].hash, &why).err == E_OK);
    }
}

static void step(struct rotate_node *node, const struct attack *attack, bool *is_pinned) {
    struct rotate_world *w = node->world;
    const uint32_t dice = rng_below(&w->rng, 20);
    if (dice < 1 && node != w->nodes) {
        rotate_crash(node);
        rotate_adopt_root(node);
        node->is_up = true;
        *is_pinned = rng_once_in(&w->rng, 2);
        if (*is_pinned) {
            rotation_pin(&node->rotation, w->secrets[attack->real_idx].entry.hash);
        }
    } else if (dice < 3) {
        rotate_give_shares(node, attack->own_idx);
    } else if (dice < 4) {
        skip_all(&node->rotation);
    } else if (dice < 10) {
        rotate_step_chain(node);
    } else {
        rotate_step_member(node, rng_below(&w->rng, ROTATE_NODE_COUNT));
    }
}

static void check(struct rotate_node *node, const struct attack *attack, bool is_pinned) {
    const struct rotate_world *w = node->world;
    const struct rotation *r = &node->rotation;
    const struct generation_entry *own = &w->secrets[attack->own_idx].entry;
    const size_t newest_idx = rotate_find(w, rotation_report_newest(&r->own));
    const bool is_deceived = newest_idx == attack->own_idx;
    if (is_deceived && node->vault[attack->real_idx] > 0) {
        rotate_fail(w, "is the attacker's, and rules a node that has the real one", own->number);
    }
    if (is_pinned && (is_deceived || (r->own.is_complete && newest_idx != attack->real_idx))) {
        rotate_fail(w, "is the newest of a node that pins another", rotation_newest(r));
    }
    if (newest_idx == attack->real_idx && rotation_is_on_branch(r, 0, own->hash)) {
        rotate_fail(w, "is the attacker's, and a node accepts records from it", own->number);
    }
    if (is_deceived && !node->uses[attack->own_idx]) {
        node->uses[attack->own_idx] = true;
        rotate_note(node, TALLY_ROTATE_DECEIVED, own->number);
    }
}

void rotate_attack(struct rotate_world *w) {
    struct attack attack = { 0 };
    append_sibling(w, &attack);
    for (uint32_t i = 0; i < STEP_COUNT; i++, w->tallies.event_count++) {
        const uint32_t idx = rng_below(&w->rng, ROTATE_NODE_COUNT);
        step(&w->nodes[idx], &attack, &attack.is_pinned[idx]);
        check(&w->nodes[idx], &attack, attack.is_pinned[idx]);
    }
}
