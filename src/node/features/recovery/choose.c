/* SPDX-License-Identifier: Apache-2.0 */
/* The rule that selects the node that collects the custodians' shares (choose.h). */
#include "features/recovery/choose.h"

static bool is_before(const struct recovery_candidate *a, const struct recovery_candidate *b) {
    return a->collecting != b->collecting ? a->collecting > b->collecting
                                          : a->instance_id < b->instance_id;
}

const struct recovery_candidate *recovery_choose(const struct recovery_candidate *at,
                                                 size_t count) {
    const struct recovery_candidate *first = NULL;
    for (size_t i = 0; i < count; i++) {
        if (at[i].collecting > 0 && (first == NULL || is_before(&at[i], first))) {
            first = &at[i];
        }
    }
    return first;
}
