/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the nodes' lines of generations (lines.h). */
#include "novakmsctl/trust/lines.h"

#include "crypto/generation.h"

typedef Novakms__V1__HeldGeneration held_generation;

const held_generation *ctl_newest_held(const rotation_view *view) {
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        if (view->held[i]->is_used && view->held[i]->entry->generation == view->newest_generation) {
            return view->held[i];
        }
    }
    return NULL;
}

bool ctl_line_has(const rotation_view *view, const held_generation *held) {
    const held_generation *newest = ctl_newest_held(view);
    if (newest == NULL || held == NULL) {
        return held == NULL;
    }
    const uint8_t *hash = newest->entry->hash.data;
    for (size_t i = view->n_held; i > 0 && !generation_hash_equal(hash, held->entry->hash.data);
         i--) {
        const Novakms__V1__GenerationEntry *entry = view->held[i - 1]->entry;
        hash = generation_hash_equal(entry->hash.data, hash) ? entry->parent_hash.data : hash;
    }
    return generation_hash_equal(hash, held->entry->hash.data);
}

static bool is_needed(const held_generation *held) {
    return held->is_used || held->is_on_chain;
}

bool ctl_holds_all(const rotation_view *keeper, const rotation_view *view) {
    bool is_held = true;
    for (size_t i = 0; is_held && view != NULL && i < view->n_held; i++) {
        is_held = !is_needed(view->held[i]);
        for (size_t k = 0; !is_held && keeper != NULL && k < keeper->n_held; k++) {
            is_held = is_needed(keeper->held[k]) &&
                      generation_hash_equal(keeper->held[k]->entry->hash.data,
                                            view->held[i]->entry->hash.data);
        }
    }
    return is_held;
}

/* Returns true if another entry could be the real one. For a strict node, only a missing entry can. Other nodes do not
 * report an entry below their newest generation as missing, so their line is counted. */
static bool may_be_astray(const rotation_view *view) {
    if (view->strict != NULL) {
        return view->n_missing > 0;
    }
    uint32_t count = 0;
    for (size_t i = 0; i < view->n_held; i++) {
        count += ctl_line_has(view, view->held[i]) ? 1 : 0;
    }
    return count < view->newest_generation || view->n_skipped > 0 || view->n_missing > 0 ||
           view->detached_generation != 0;
}

enum ctl_lines ctl_lines_compare(const rotation_view *a, const rotation_view *b) {
    if (!ctl_line_has(a, ctl_newest_held(b)) && !ctl_line_has(b, ctl_newest_held(a))) {
        return CTL_LINES_FORKED;
    }
    if ((a == NULL) != (b == NULL) && may_be_astray(a != NULL ? a : b)) {
        return CTL_LINES_UNKNOWN;
    }
    return ctl_holds_all(a, b) && ctl_holds_all(b, a) ? CTL_LINES_SAME : CTL_LINES_UNEVEN;
}

bool ctl_line_is_known(const struct ctl_node *node) {
    return ctl_node_rotation(node) != NULL || node->rotation.code == NOVAKMS_UNIMPLEMENTED;
}

/* A node that lags behind a rotation misses an entry, which is no sign of another line. */
static bool is_behind(const struct ctl_nodes *nodes, const rotation_view *view) {
    for (size_t i = 0; i < nodes->count; i++) {
        if (!ctl_line_has(view, ctl_newest_held(ctl_node_rotation(&nodes->at[i])))) {
            return true;
        }
    }
    return false;
}

enum ctl_lines ctl_lines_judge(const struct ctl_nodes *nodes) {
    enum ctl_lines worst = CTL_LINES_SAME;
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        const bool leads = !is_behind(nodes, view);
        for (size_t k = 0; view != NULL && k < nodes->count; k++) {
            const rotation_view *other = ctl_node_rotation(&nodes->at[k]);
            const bool counts = other != NULL || (leads && !ctl_line_is_known(&nodes->at[k]));
            const enum ctl_lines pair = ctl_lines_compare(view, other);
            worst = counts && pair > worst ? pair : worst;
        }
    }
    return worst;
}
