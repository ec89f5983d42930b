/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the responses to GetRotation, and decides the next step of a rotation (rotate_state.h). */
#include "novakmsctl/trust/rotate_state.h"

#include <string.h>

typedef Novakms__V1__HeldGeneration held_generation;

/* ---- One node ---- */

struct generation_entry ctl_entry_of(const Novakms__V1__GenerationEntry *entry) {
    struct generation_entry out = { .number = entry->generation };
    memcpy(out.hash, entry->hash.data, sizeof(out.hash));
    memcpy(out.parent_hash, entry->parent_hash.data, sizeof(out.parent_hash));
    memcpy(out.encrypted_parent, entry->encrypted_parent.data, sizeof(out.encrypted_parent));
    return out;
}

static bool is_entry(const held_generation *held, const struct generation_entry *entry) {
    const struct generation_entry own = ctl_entry_of(held->entry);
    return generation_entry_equal(&own, entry);
}

/* Accepts NULL for the response. */
static const held_generation *find_held(const rotation_view *view,
                                        const struct generation_entry *entry) {
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        if (is_entry(view->held[i], entry)) {
            return view->held[i];
        }
    }
    return NULL;
}

static bool is_abandoned(const held_generation *held) {
    return held != NULL && held->is_abandoned && !held->is_on_chain && !held->is_used;
}

/* Returns the response of a node that may serve, or NULL. A node that is still joining gets all
 * generations before it serves, so a rotation does not wait for it. */
static const rotation_view *complete_view(const struct ctl_node *node) {
    const rotation_view *view = ctl_node_rotation(node);
    return view != NULL && view->is_complete && view->master_secret_hash.len > 0 ? view : NULL;
}

/* ---- All nodes ---- */

struct ctl_node *ctl_rotation_holder(const struct ctl_nodes *nodes,
                                     const struct generation_entry *entry) {
    for (size_t i = 0; i < nodes->count; i++) {
        const held_generation *held = find_held(ctl_node_rotation(&nodes->at[i]), entry);
        if (held != NULL && !is_abandoned(held)) {
            return &nodes->at[i];
        }
    }
    return NULL;
}

uint32_t ctl_rotation_fetched_count(const struct ctl_rotation *state) {
    return (uint32_t)__builtin_popcount(state->fetched_by);
}

static uint32_t knowledge_of(const rotation_view *view) {
    return (view->master_secret_hash.len > 0 ? 1U << 17 : 0) | (view->is_complete ? 1U << 16 : 0) |
           view->entry_count << 8 | view->newest_generation;
}

static void find_lead(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        if (view != NULL && (out->view == NULL || knowledge_of(view) > knowledge_of(out->view))) {
            out->lead = &nodes->at[i];
            out->view = view;
        }
        if (view != NULL && view->newest_generation > out->newest) {
            out->newest = view->newest_generation;
        }
    }
}

const held_generation *ctl_rotation_detached(const struct ctl_nodes *nodes, uint32_t number) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        for (size_t k = 0; view != NULL && k < view->n_held; k++) {
            const held_generation *held = view->held[k];
            if (held->entry->generation == number && held->is_used && !ctl_line_has(view, held)) {
                return held;
            }
        }
    }
    return NULL;
}

static bool judge_missing(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    for (size_t i = 0; i < out->view->n_missing; i++) {
        const struct generation_entry entry = ctl_entry_of(out->view->missing[i]);
        bool is_held = false;
        for (size_t k = 0; k < nodes->count; k++) {
            is_held = is_held || find_held(ctl_node_rotation(&nodes->at[k]), &entry) != NULL;
        }
        out->generation = entry.number;
        if (!is_held) {
            out->step = CTL_STEP_MISSING;
            out->entry = entry;
            return true;
        }
    }
    /* The lead is about to fetch the secret from another node. */
    out->step = CTL_STEP_SWITCHING;
    return out->view->n_missing > 0;
}

/* Fills a position that a wrong entry had before a reorganization. Its parent is no generation, so nodes
 * ignore it. */
static struct generation_entry placeholder(uint32_t number) {
    struct generation_entry entry = { .number = number };
    entry.hash[GENERATION_HASH_BYTES - 1] = (uint8_t)number;
    memset(entry.parent_hash, 0xff, sizeof(entry.parent_hash));
    return entry;
}

/* Returns the lowest generation in use whose entry the chain lacks, or NULL. One that is detached only because it is
 * on another branch stays so for good, and must not prevent a rotation. */
static const held_generation *find_off_chain(const rotation_view *view) {
    for (size_t i = 0; view != NULL && view->detached_generation != 0 && i < view->n_held; i++) {
        if (view->held[i]->is_used && !view->held[i]->is_on_chain) {
            return view->held[i];
        }
    }
    return NULL;
}

static bool judge_detached(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = complete_view(&nodes->at[i]);
        const held_generation *held = find_off_chain(view);
        if (held == NULL) {
            continue;
        }
        out->generation = held->entry->generation;
        out->step = out->generation > view->entry_count ? CTL_STEP_REAPPEND : CTL_STEP_DETACHED;
        if (out->step == CTL_STEP_REAPPEND) {
            out->entry = out->generation == view->entry_count + 1
                             ? ctl_entry_of(held->entry)
                             : placeholder(view->entry_count + 1);
        }
        return true;
    }
    return false;
}

static bool judge_switching(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    out->step = CTL_STEP_SWITCHING;
    out->generation = out->newest;
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = complete_view(&nodes->at[i]);
        if (view != NULL && view->newest_generation < out->newest) {
            return true;
        }
    }
    return false;
}

/* The order of core/rotation, so that this is the generation on which the nodes will agree. */
static bool is_preferred(const held_generation *a, const held_generation *b) {
    if (a->is_on_chain != b->is_on_chain) {
        return a->is_on_chain;
    }
    if (a->is_ready != b->is_ready) {
        return a->is_ready;
    }
    return span_compare((struct span){ a->entry->hash.data, GENERATION_HASH_BYTES },
                        (struct span){ b->entry->hash.data, GENERATION_HASH_BYTES }) < 0;
}

/* Returns false if another node knows that the generation is abandoned, or that its position is taken. */
static bool is_alive(const struct ctl_nodes *nodes, const struct ctl_rotation *state,
                     const held_generation *held) {
    const struct generation_entry entry = ctl_entry_of(held->entry);
    bool is_given_up = false;
    for (size_t i = 0; i < nodes->count; i++) {
        is_given_up =
            is_given_up || is_abandoned(find_held(ctl_node_rotation(&nodes->at[i]), &entry));
    }
    return held->is_on_chain || (!is_given_up && entry.number > state->view->entry_count);
}

static void find_pending(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = complete_view(&nodes->at[i]);
        const Novakms__V1__PendingRotation *pending = view == NULL ? NULL : view->pending;
        if (pending != NULL && is_alive(nodes, out, pending->generation) &&
            (out->pending == NULL || is_preferred(pending->generation, out->pending->generation))) {
            out->pending = pending;
        }
    }
}

/* Collects who has fetched. Returns true if all nodes name the same pending generation. */
static bool collect_progress(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    bool is_agreed = true;
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = complete_view(&nodes->at[i]);
        if (view != NULL && view->pending != NULL &&
            is_entry(view->pending->generation, &out->entry)) {
            out->fetched_by |= view->pending->fetched_by;
        } else if (view != NULL) {
            is_agreed = false;
        }
    }
    return is_agreed;
}

static const char *find_obstacle(const struct ctl_nodes *nodes, const struct ctl_rotation *state) {
    if (state->view->obstacle[0] != '\0') {
        return state->view->obstacle;
    }
    if (complete_view(state->lead) == NULL) {
        return "no node has the master secret with all its generations; see `novakmsctl recovery "
               "status`";
    }
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = complete_view(&nodes->at[i]);
        if (view != NULL && view->obstacle[0] != '\0') {
            return view->obstacle;
        }
        if (nodes->at[i].rotation.code == NOVAKMS_UNIMPLEMENTED) {
            return "a node runs a release that cannot rotate; upgrade it, and revoke its version";
        }
    }
    return NULL;
}

static void judge_pending(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    const held_generation *held = out->pending->generation;
    out->entry = ctl_entry_of(held->entry);
    out->generation = out->entry.number;
    const bool is_agreed = collect_progress(nodes, out);
    if (held->is_on_chain) {
        out->step = held->is_ready ? CTL_STEP_SWITCHING : CTL_STEP_WAITING;
        return;
    }
    /* Readiness is never withdrawn, but an upgrade may have brought other custodians since. */
    const bool is_ready =
        is_agreed && held->is_ready && ctl_rotation_fetched_count(out) >= out->pending->threshold;
    out->step = is_ready ? CTL_STEP_READY : CTL_STEP_WAITING;
    out->obstacle = find_obstacle(nodes, out);
}

bool ctl_rotation_judge(const struct ctl_nodes *nodes, struct ctl_rotation *out) {
    *out = (struct ctl_rotation){ .is_forked = ctl_lines_judge(nodes) == CTL_LINES_FORKED };
    find_lead(nodes, out);
    if (out->view == NULL) {
        return false;
    }
    if (judge_detached(nodes, out) || judge_missing(nodes, out) || judge_switching(nodes, out)) {
        return true;
    }
    find_pending(nodes, out);
    if (out->pending != NULL) {
        judge_pending(nodes, out);
    } else {
        out->step = CTL_STEP_IDLE;
        out->generation = out->view->entry_count + 1;
        out->obstacle = find_obstacle(nodes, out);
    }
    out->step = out->obstacle != NULL ? CTL_STEP_BLOCKED : out->step;
    return true;
}
