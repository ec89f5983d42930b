/* SPDX-License-Identifier: Apache-2.0 */
/* Advises on giving up nodes, which may hold the only copy of a generation (checks.h). */
#include "novakmsctl/commands/doctor/checks.h"

/* Neither a majority nor a higher number shows which branch is real. */
bool ctl_advise_branches(struct ctl_item *item, const struct ctl_survey *s,
                         const struct ctl_set *set) {
    if (!ctl_may_have_forked(s, set)) {
        return false;
    }
    ctl_item_advise(item, "The nodes hold different generations of the master secret, and those of "
                          "either side may be an attacker's. Before you stop any node, find the "
                          "real side with docs/operators/runbooks/generations.md.");
    return true;
}

/* Returns false unless a node of the set holds a generation that all other holders of the secret lack. */
static bool warn_of_lead(struct ctl_item *item, const struct ctl_survey *s,
                         const struct ctl_set *set) {
    const struct ctl_set others = ctl_set_without(ctl_select(s, IS_RUNNING | HAS_SECRET, 0), *set);
    for (size_t i = 0; others.count > 0 && i < s->count; i++) {
        if (set->has[i] && ctl_instance_is(&s->at[i], IS_RUNNING | HAS_SECRET, 0) &&
            ctl_set_without(others, s->at[i].lacking).count == 0) {
            ctl_item_advise(item, "These nodes hold a generation that the others lack. Keep them "
                                  "running until the others have it, if necessary from shares.");
            return true;
        }
    }
    return false;
}

void ctl_advise_give_up(struct ctl_item *item, const struct ctl_survey *s,
                        const struct ctl_set *set) {
    const struct ctl_set holders = ctl_set_without(*set, ctl_select(s, 0, HAS_SECRET));
    ctl_item_save(item, s, &holders);
    if (!ctl_advise_branches(item, s, set) && !warn_of_lead(item, s, set)) {
        ctl_item_again(item, s, "give-up", set);
    }
}
