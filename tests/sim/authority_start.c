/* SPDX-License-Identifier: Apache-2.0 */
/* Deep start states of the authority scenario. Each is a situation that the manual admits, and is reached by the
 * ordinary moves, under the ordinary checks. A seed draws each one independently; what follows is left to the search. */
#include "authority.h"

#define ROUND_COUNT_MAX 12u /* For each step. A step that takes longer stays unfinished. */

static void await_ready(struct authority_node *n) {
    for (uint32_t i = 0; i < ROUND_COUNT_MAX && !authority_is_ready(n); i++) {
        authority_round(n->world);
    }
}

/* Returns a new node that reaches no member and waits for shares, or NULL. */
static struct authority_node *start_isolated(struct authority_world *w) {
    struct authority_node *n = authority_start(w, AUTHORITY_CODE_GENUINE);
    if (n != NULL) {
        authority_partition(n);
        authority_round(w);
    }
    return n;
}

/* A node waits for shares, and its view of the chain stays as it is now. */
static void strand_collector(struct authority_world *w) {
    struct authority_node *n = start_isolated(w);
    if (n != NULL) {
        n->is_alone = true;
        n->is_blind = true;
        authority_note(n, TALLY_AUTHORITY_START_COLLECTOR, 0);
    }
}

/* Custodians have approved code that later serves the attacker. */
static void admit_other_code(struct authority_world *w) {
    authority_impersonate(w->nodes);
    authority_approve(w->nodes);
    for (uint32_t i = 0; i < 3; i++) {
        authority_round(w);
    }
}

/* The newest generation is retired, and the attacker knows it. */
static void retire(struct authority_node *n) {
    struct authority_world *w = n->world;
    const struct authority_secret *old = w->cluster->latest;
    for (uint32_t i = 0; i < ROUND_COUNT_MAX && !authority_is_leaked(w, old); i++) {
        if (w->cluster->latest == old) {
            authority_rotate_master(n);
        }
        authority_round(w);
    }
}

/* A joiner uses the attacker's child of a retired generation. */
static void deceive_joiner(struct authority_world *w) {
    authority_append_own(w->nodes);
    const struct authority_submission call = { start_isolated(w), &w->secrets[w->secret_count],
                                               AUTHORITY_ANONYMOUS, 0 };
    if (call.node != NULL && authority_submit(&call)) {
        await_ready(call.node);
        authority_note(call.node, TALLY_AUTHORITY_START_DECEIVED, 0);
    }
}

/* A joiner's chain server shows no entry yet. */
static void delay_joiner(struct authority_world *w) {
    struct authority_node *n = authority_start(w, AUTHORITY_CODE_GENUINE);
    if (n != NULL) {
        n->has_lying_server = true;
        await_ready(n);
        authority_note(n, TALLY_AUTHORITY_LIED, 0);
    }
}

/* Custodians have voided a wrong entry, and approved a new build. The old nodes are unlisted, but still run. Returns the new
 * node, or the first if there is no space. */
static struct authority_node *pass_wrong_entry(struct authority_world *w) {
    while (w->chain.count == 0) {
        authority_append_own(w->nodes);
    }
    authority_round(w);
    struct authority_node *n = authority_start(w, authority_build_latest(w));
    if (n == NULL) {
        return w->nodes;
    }
    for (uint32_t i = 0; i < n->idx; i++) {
        authority_declare_final(&w->nodes[i]);
    }
    for (uint32_t i = 0; i < AUTHORITY_THRESHOLD; i++) {
        (void)authority_decide(w->nodes, i, n->code, true);
    }
    await_ready(n);
    for (uint32_t i = 0; i < n->idx; i++) {
        w->nodes[i].is_listed = false;
    }
    return n;
}

/* Both sides of a partition have been shown a registry without the other. */
static void split_voters(struct authority_world *w) {
    for (uint32_t i = 0; i < w->node_count; i += 2) {
        authority_partition(&w->nodes[i]);
    }
    for (uint32_t side = 0; side < 2; side++) {
        for (uint32_t i = 0; i < w->node_count; i++) {
            w->nodes[i].is_listed = w->nodes[i].side == (side == 1);
            w->nodes[i].is_blind = !w->nodes[i].is_listed;
        }
        for (uint32_t i = 0; i < ROUND_COUNT_MAX; i++) {
            authority_round(w);
        }
    }
    for (uint32_t i = 0; i < w->node_count; i++) {
        w->nodes[i].is_listed = true;
        w->nodes[i].is_blind = false;
    }
    authority_note(w->nodes, TALLY_AUTHORITY_START_SPLIT, 0);
}

void authority_start_deep(struct authority_world *w) {
    for (uint32_t i = 0; i < w->node_count; i++) {
        await_ready(&w->nodes[i]);
    }
    authority_round(w);
    if (w->cluster == NULL) {
        return;
    }
    if (w->node_count > 1 && rng_once_in(&w->rng, 6)) {
        split_voters(w);
    }
    if (rng_once_in(&w->rng, 2)) {
        strand_collector(w);
    }
    if (rng_once_in(&w->rng, 3)) {
        admit_other_code(w);
    }
    if (w->node_count > 1 && rng_once_in(&w->rng, 4)) {
        w->nodes[1].blocked_read = AUTHORITY_READ_GENERATIONS; /* It will miss a rotation. */
    }
    struct authority_node *rotating =
        w->is_strict && rng_once_in(&w->rng, 3) ? pass_wrong_entry(w) : w->nodes;
    if (!rng_once_in(&w->rng, 4)) {
        retire(rotating);
    }
    if (w->has_all_moves && rng_once_in(&w->rng, 2)) {
        retire(rotating);
    }
    if (authority_is_leaked(w, w->cluster) && !rng_once_in(&w->rng, 3)) {
        deceive_joiner(w);
    }
    if (w->has_all_moves && rng_once_in(&w->rng, 3)) {
        authority_reconnect(w->nodes);
    }
    if (w->has_all_moves && rng_once_in(&w->rng, 2)) {
        delay_joiner(w);
    }
}
