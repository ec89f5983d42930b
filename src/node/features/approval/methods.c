/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of ApprovalService (dispatch/method.h). */
#include "auth_base/rules.h"
#include "ethereum/sources.h"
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

/* A strict node's last backup may need a declaration, which gives no authority during a halt. No other decision
 * passes approval_check_custodian with a voided entry. */
static RC check_submission(struct method_call *m, const Novakms__V1__SubmitApprovalRequest *in) {
    const bool voids = in->decision != NULL && in->decision->last_voided_entry != 0;
    if (!voids && sources_halt_until_ms(m->env->shared.sources) != 0) {
        return FAIL(&m->why, UNAVAILABLE,
                    "the chain has halted; retry when it has caught up. Until then, you can take "
                    "backups and disable keys");
    }
    return approval_check_custodian(m, in);
}

METHOD(ApprovalService_ListApprovals, ANYBODY, ALWAYS, NOTHING, RESUMABLE, approval_list_decisions,
       "list_approvals", .admit = admit);
METHOD(ApprovalService_GetApprovalChallenge, ANYBODY, ALWAYS, NOTHING, RESUMABLE,
       approval_get_challenge, "get_approval_challenge", .admit = admit);
METHOD_CHECKED(ApprovalService_SubmitApproval, CUSTODIAN, ALWAYS, EFFECTS, check_submission,
               RESUMABLE, approval_submit, "submit_approval", .admit = admit,
               .works_in_halt = true);
