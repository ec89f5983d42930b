/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of ApprovalService. Its callers have no identity: a custodian decrypts a challenge that names one
 * decision. Challenges need no memory, so unauthenticated clients may request any number of them. The functions
 * run on the call's worker, and a call's state begins as the struct admission. */
#pragma once

#include "dispatch/method.h"

DISPATCH_HANDLER(approval_list_decisions, ListApprovalsRequest, ListApprovalsResponse);
DISPATCH_HANDLER(approval_get_challenge, GetApprovalChallengeRequest, GetApprovalChallengeResponse);
DISPATCH_HANDLER(approval_submit, SubmitApprovalRequest, SubmitApprovalResponse);

/* Verifies the custodian's response, and leaves the decision in m->state. */
RC approval_check_custodian(struct method_call *m, const Novakms__V1__SubmitApprovalRequest *in);
