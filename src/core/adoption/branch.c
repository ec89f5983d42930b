/* SPDX-License-Identifier: Apache-2.0 */
/* The rule for a generation of another branch (branch.h). */
#include "adoption/branch.h"

bool adoption_allows_branch(const struct adoption_branch *offer) {
    /* Custodians' tools pass on whatever they have fetched, so shares alone are no decision. */
    const bool is_decided = offer->source == ADOPTION_FROM_CUSTODIANS &&
                            (!offer->requires_approval || offer->is_newest_confirmed);
    /* A node that was deceived would bring an attacker's records and voters along to the other branch. */
    const bool may_leave = !offer->requires_approval || offer->is_newest_recovered;
    if (offer->place == ADOPTION_PLACE_BRANCH) {
        return is_decided && may_leave;
    }
    /* On a node that was deceived, the older generation is the cluster's newest, and the attacker could fetch it. */
    const bool may_detach = !offer->requires_approval || offer->is_vouched || is_decided;
    return offer->place != ADOPTION_PLACE_OLDER || may_detach;
}
