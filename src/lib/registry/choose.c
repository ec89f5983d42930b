/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the members that a node tracks when the registry lists more than
 * REGISTRY_MEMBER_COUNT_MAX. */
#include <stdlib.h>

#include "registry/registry.h"

struct candidate {
    const struct auth_instance *instance;
    bool is_heard;
};

static int compare_chances(const void *a, const void *b) {
    const struct candidate *x = a;
    const struct candidate *y = b;
    if (x->is_heard != y->is_heard) {
        return x->is_heard ? -1 : 1;
    }
    uint64_t x_s = x->instance->registered_unix_s;
    uint64_t y_s = y->instance->registered_unix_s;
    if (x_s != y_s) {
        return x_s > y_s ? -1 : 1;
    }
    return (x->instance->id < y->instance->id) - (x->instance->id > y->instance->id);
}

static int compare_ids(const void *a, const void *b) {
    uint64_t x = ((const struct candidate *)a)->instance->id;
    uint64_t y = ((const struct candidate *)b)->instance->id;
    return (x > y) - (x < y);
}

RC registry_choose(const struct registry_listing *listing, const bool *is_heard,
                   struct registry_members *out) {
    struct candidate *candidates = calloc(listing->count + 1, sizeof(*candidates));
    ENSURE(candidates != NULL, NOMEM);
    for (size_t i = 0; i < listing->count; i++) {
        candidates[i] = (struct candidate){ listing->at[i], is_heard != NULL && is_heard[i] };
    }
    out->count = listing->count;
    if (listing->count > REGISTRY_MEMBER_COUNT_MAX) {
        out->count = REGISTRY_MEMBER_COUNT_MAX;
        qsort(candidates, listing->count, sizeof(*candidates), compare_chances);
        qsort(candidates, out->count, sizeof(*candidates), compare_ids);
    }
    for (size_t i = 0; i < out->count; i++) {
        out->at[i] = *candidates[i].instance;
    }
    free(candidates);
    out->as_of_mono_ms = listing->as_of_mono_ms;
    out->as_of_unix_ms = listing->as_of_unix_ms;
    out->head_block = listing->head_block;
    out->listed_count = (uint32_t)(listing->count + listing->unread_count);
    out->revoked_count = (uint32_t)listing->revoked_count;
    out->unusable_count = (uint32_t)listing->unusable_count;
    out->unread_count = (uint32_t)listing->unread_count;
    return OK;
}

/* Both lists are sorted by id. */
void registry_choose_others(const struct registry_listing *listing,
                            const struct registry_members *members, size_t turn,
                            struct registry_members *out) {
    size_t other_count = listing->count - members->count;
    size_t first = other_count == 0 ? 0 : turn * REGISTRY_PROBE_COUNT % other_count;
    size_t member_idx = 0;
    size_t other_idx = 0;
    out->count = 0;
    for (size_t i = 0; i < listing->count && out->count < REGISTRY_PROBE_COUNT; i++) {
        if (member_idx < members->count && members->at[member_idx].id == listing->at[i]->id) {
            member_idx++;
            continue;
        }
        if (other_idx >= first) {
            out->at[out->count++] = *listing->at[i];
        }
        other_idx++;
    }
}
