/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of ApprovalService (dispatch/method.h). */
#include "auth_base/rules.h"
#include "features/approval/feature.h"
#include "features/approval/internal.h"
#include "features/approval/service.h"

/* Each call reads all decisions, and may make the node pull from the other members. */
static const struct auth_bucket_rate call_rate = { .per_minute = 1200, .burst_count = 100 };

static bool take_token(struct admission *a, uint64_t now_ms) {
    (void)pthread_mutex_lock(&a->mutex);
    if (a->bucket.at_ms == 0) {
        auth_bucket_fill(&a->bucket, call_rate, now_ms);
    }
    auth_bucket_refill(&a->bucket, call_rate, now_ms);
    bool has_token = auth_bucket_take(&a->bucket);
    (void)pthread_mutex_unlock(&a->mutex);
    return has_token;
}

static RC admit(struct method_call *m) {
    struct admission *admission = admission_of(m->env);
    if (admission == NULL) {
        status_set(&m->why, STATUS_FAILED_PRECONDITION,
                   "this node does not require approval: its custodians' file has no line "
                   "\"approval on\", or it is a development node");
        return ERR(INVALID);
    }
    /* Only a declaration brings a strict node into service after a wrong entry. service.c refuses the rest. */
    const struct state_readiness *readiness = m->env->shared.readiness;
    const bool may_declare =
        admission->cfg.custodians->is_strict && !state_readiness_allows(readiness);
    if (!may_declare && !state_readiness_admits(readiness)) {
        m->why = dispatch_not_serving;
        return ERR(UNAVAILABLE);
    }
    m->state = admission;
    m->caller.app_id = AUTH_APP_ID_CLUSTER;
    return take_token(admission, m->now_ms)
               ? OK
               : FAIL_FOR(&m->why, QUOTA, RATE_LIMITED,
                          "too many approval requests at once; try again in %u ms",
                          METHOD_RETRY_AFTER_MS);
}

METHOD(ApprovalService_ListApprovals, ANYBODY, ALWAYS, NOTHING, RESUMABLE, approval_list_decisions,
       "list_approvals", .admit = admit);
METHOD(ApprovalService_GetApprovalChallenge, ANYBODY, ALWAYS, NOTHING, RESUMABLE,
       approval_get_challenge, "get_approval_challenge", .admit = admit);
METHOD_CHECKED(ApprovalService_SubmitApproval, CUSTODIAN, ALWAYS, EFFECTS, approval_check_custodian,
               RESUMABLE, approval_submit, "submit_approval", .admit = admit);
