/* SPDX-License-Identifier: Apache-2.0 */
/* Decides each adoption of a generation (generation.h). */
#include "adoption/generation.h"

enum adoption_verdict adoption_judge_generation(const struct adoption_generation *offer) {
    const enum adoption_source source = offer->source;
    /* The hash on chain identifies the cluster, whoever supplies its secret. */
    if (offer->place == ADOPTION_PLACE_ROOT) {
        return offer->is_confirmed ? ADOPTION_USE : ADOPTION_HOLD;
    }
    /* On an attacker's branch, a node would pass the cluster's real generations on. */
    if (offer->is_from_other_branch || !offer->is_allowed) {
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

bool adoption_keeps_shares(bool requires_approval, uint32_t newest_then, uint32_t newest_now) {
    return !requires_approval || newest_then == newest_now;
}

const char *adoption_hand_over_fault(const struct adoption_hand_over *request) {
    if (!request->has_contract) {
        return "a generation goes only to a build with the cluster's KMSGenerations contract";
    }
    /* Another version may list a custodian whom the rotation is meant to remove. */
    if (!request->is_used && !request->is_same_version) {
        return "a generation that is not in use yet goes only to members of this node's version";
    }
    /* A hash identifies a secret, but not its role. Any other requester would use it as generation 0. */
    if (!request->names_root) {
        return "that hash is of a later generation, which goes only to a node that uses its "
               "generation 0; KMSRegistry must have the hash of generation 0";
    }
    return NULL;
}
