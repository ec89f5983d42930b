/* SPDX-License-Identifier: Apache-2.0 */
/* Decides on a member's calls, its requests for a secret, and its admission, by the rules of approval.h and roll.h.
 * Pure, without state; any thread. Arguments are borrowed for the call. */
#pragma once

#include "approval/approval.h"
#include "approval/roll.h"

/* The deciding node at one moment. */
struct approval_node {
    const struct adoption_standing *standing;
    const struct voter_set *voters;
    bool is_serving; /* It serves data. */
};

/* Returns true if the node may record and use decisions, and expects a quorum. Otherwise sets *why. */
bool approval_can_agree(const struct approval_node *node, const struct replica *replica,
                        struct status *why);

enum approval_verdict {
    APPROVAL_REFUSE,
    APPROVAL_ALLOW, /* Only this call. */
    APPROVAL_ADMIT, /* The caller also puts the member on the roll. */
};

/* Decides on a call about the master secret `root`, which may be zero. The flags are those of approval_admits. */
enum approval_verdict approval_judge_call(const struct adoption_standing *standing,
                                          const uint8_t root[static GENERATION_HASH_BYTES],
                                          bool is_same_code, bool is_known);

/* Reads the replicated decisions. Each callback may block, and sets *why if it returns false. */
struct approval_reader {
    /* Applies approval_may_give to the node's present ledger. */
    bool (*judge_cb)(void *ctx, const struct approval_request *request, struct status *why);
    /* Checks approval_can_agree, and waits until the ledger has the decisions of a read quorum. */
    bool (*prove_cb)(void *ctx, struct status *why);
    void *ctx;
};
/* Decides on a request for a secret. Sets *why if it refuses. */
enum approval_verdict approval_judge_fetch(const struct approval_node *node,
                                           const struct approval_request *request,
                                           const struct approval_reader *reader,
                                           struct status *why);

enum approval_step {
    APPROVAL_STEP_IGNORE, /* The member has not proved its code. */
    APPROVAL_STEP_WAIT,   /* For custodians, or for the end of a rotation. */
    APPROVAL_STEP_PROVE,  /* Ask a read quorum, and review the member again. */
    APPROVAL_STEP_ADMIT,
};
/* Returns the next step for a listed member that is not admitted. is_proven: the read quorum that was asked for this
 * member has responded, and approval_can_agree still holds. */
enum approval_step approval_review(const struct approval_ledger *ledger,
                                   const struct adoption_standing *standing,
                                   const struct approval_evidence *member, bool is_proven);
