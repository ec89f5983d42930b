/* SPDX-License-Identifier: Apache-2.0 */
/* Decides each adoption of a generation (generation.h). */
#include "adoption/generation.h"

enum adoption_verdict adoption_judge_generation(const struct adoption_generation *offer) {
    const enum adoption_source source = offer->source;
    /* The hash on chain identifies the cluster, whoever supplies its secret. */
    if (offer->place == ADOPTION_PLACE_ROOT) {
        return offer->is_confirmed ? ADOPTION_USE : ADOPTION_HOLD;
    }
    /* On the attacker's branch, a node would pass the cluster's real generations on. */
    if (offer->is_from_other_branch) {
        return ADOPTION_REFUSE;
    }
    /* A node that was deceived would bring an attacker's records and voters along to the other branch. */
    const bool may_leave = !offer->requires_approval || offer->is_newest_recovered;
    if (offer->place == ADOPTION_PLACE_BRANCH &&
        !(source == ADOPTION_FROM_CUSTODIANS && may_leave)) {
        return ADOPTION_REFUSE;
    }
    /* On a node that was deceived, the older generation is the cluster's newest, and the attacker could fetch it. */
    const bool may_detach = !offer->requires_approval || offer->is_vouched ||
                            (source == ADOPTION_FROM_CUSTODIANS &&
                             (offer->is_newest_recovered || offer->is_newest_confirmed));
    if (offer->place == ADOPTION_PLACE_OLDER && !may_detach) {
        return ADOPTION_REFUSE;
    }
    if (offer->lacks_pin && offer->place != ADOPTION_PLACE_OLDER) {
        return ADOPTION_REFUSE;
    }
    if (offer->is_confirmed) {
        return offer->is_ready ? ADOPTION_USE : ADOPTION_HOLD;
    }
    /* Whoever knows an old secret can invent a successor, which the owner might then append. */
    const bool may_prepare =
        source == ADOPTION_FROM_SELF || source == ADOPTION_FROM_ADMITTED_MEMBER;
    return may_prepare || offer->awaits_chain ? ADOPTION_HOLD : ADOPTION_REFUSE;
}
