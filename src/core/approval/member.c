/* SPDX-License-Identifier: Apache-2.0 */
/* Decides on members (member.h). */
#include "approval/member.h"

static bool is_serving(const struct approval_node *node, struct status *why) {
    if (!node->is_serving) {
        status_set(why, STATUS_UNAVAILABLE, "this node does not serve data");
    }
    return node->is_serving;
}

bool approval_can_agree(const struct approval_node *node, const struct replica *replica,
                        struct status *why) {
    return is_serving(node, why) && approval_may_decide(node->standing, node->voters, why) &&
           replica_can_agree(replica, why);
}

enum approval_verdict approval_judge_call(const struct adoption_standing *standing,
                                          const uint8_t root[static GENERATION_HASH_BYTES],
                                          bool is_same_code, bool is_known) {
    if (!generation_hash_equal(root, standing->root) ||
        span_is_zero((struct span){ root, GENERATION_HASH_BYTES })) {
        /* The member chose the root, so it gets no place on the roll. */
        return is_same_code ? APPROVAL_ALLOW : APPROVAL_REFUSE;
    }
    return approval_admits(standing, is_same_code, is_known) ? APPROVAL_ADMIT : APPROVAL_REFUSE;
}

static bool is_approved(const struct approval_node *node, const struct approval_request *request,
                        const struct approval_reader *reader, struct status *why) {
    if (request->requester.is_verified && request->is_in_use && !is_serving(node, why)) {
        return false;
    }
    /* The first judgement spares the members a proof for each request of unapproved code. */
    return reader->judge_cb(reader->ctx, request, why) &&
           approval_may_upgrade(node->standing, why) && reader->prove_cb(reader->ctx, why) &&
           reader->judge_cb(reader->ctx, request, why);
}

enum approval_verdict approval_judge_fetch(const struct approval_node *node,
                                           const struct approval_request *request,
                                           const struct approval_reader *reader,
                                           struct status *why) {
    if (!approval_is_same_code(&request->giver, &request->requester) &&
        !is_approved(node, request, reader, why)) {
        return APPROVAL_REFUSE;
    }
    return request->is_in_use ? APPROVAL_ADMIT : APPROVAL_ALLOW;
}

enum approval_step approval_review(const struct approval_ledger *ledger,
                                   const struct adoption_standing *standing,
                                   const struct approval_evidence *member, bool is_proven) {
    struct approval_tally tally;
    struct status why;
    if (!member->is_verified) {
        return APPROVAL_STEP_IGNORE;
    }
    approval_count(ledger, member->measurement, &tally);
    if (tally.approved_until_unix_s == 0 || !approval_may_upgrade(standing, &why)) {
        return APPROVAL_STEP_WAIT;
    }
    return is_proven ? APPROVAL_STEP_ADMIT : APPROVAL_STEP_PROVE;
}
