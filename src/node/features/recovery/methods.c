/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of RecoveryService, and the checks of its callers (dispatch/method.h). */
#include "dispatch/checks.h"
#include "dispatch/signed.h"
#include "features/recovery/feature.h"
#include "features/recovery/service.h"
#include "formats/resume_claim.h"

static RC limit_rate(struct method_call *m) {
    return recovery_admit(recovery_of(m->env), m->now_ms, &m->why) ? OK : ERR(QUOTA);
}

static RC check_holder(struct method_call *m, const Novakms__V1__ConfirmShareRequest *in) {
    const struct recovery *recovery = recovery_of(m->env);
    struct recovery_proof proof = { .nonce = dispatch_span(in->proof),
                                    .now_ms = m->now_ms,
                                    .secret_hash = dispatch_span(in->secret_hash) };
    ENSURE(recovery_find(recovery, in->recipient, &proof.number, &m->why), INVALID);
    TRY(limit_rate(m));
    m->state = arena_take(m->arena, sizeof(struct recovery_proven));
    ENSURE(m->state != NULL, NOMEM);
    return recovery_check_share(recovery, &proof, m->state, &m->why) ? OK : ERR(DENIED);
}

/* A custodian of a previous list cannot be challenged. Only such callers are limited, so that they cannot lock
 * out the listed custodians. */
static RC check_giver(struct method_call *m, const Novakms__V1__GiveShareRequest *in) {
    const struct recovery_proof proof = { .number = in->number,
                                          .nonce = dispatch_span(in->nonce),
                                          .now_ms = m->now_ms };
    if (in->number == 0 && in->share_number != 0) {
        return limit_rate(m);
    }
    return recovery_check(recovery_of(m->env), &proof, &m->why) ? OK : ERR(DENIED);
}

static RC claim_resume(struct method_call *m, const Novakms__V1__ResumeRequest *in) {
    struct resume resume = { .chain_id = m->env->shared.chain_id,
                             .kms_registry = m->env->shared.kms_registry };
    const Novakms__V1__SignedUntil pass = { .signature = in->signature };
    char text[RESUME_TEXT_BYTES];
    if (in->hold_id.len != sizeof(resume.hold)) {
        return FAIL(&m->why, INVALID, "hold_id: has %zu bytes; it must have %d", in->hold_id.len,
                    REPLICA_HOLD_BYTES);
    }
    memcpy(resume.hold, in->hold_id.data, sizeof(resume.hold));
    return method_claim(m, resume_text(&resume, text), (struct method_signatures){ .pass = &pass });
}

static const struct method_signing resuming = {
    .never_expires = true,
    .refusal = "no valid signature for resuming",
    .mismatch = "signature: was not made by KMSRegistry's owner for this recovery"
};
static const struct status no_shares = { .code = STATUS_FAILED_PRECONDITION,
                                         .text = "this node is not in service; try another node" };

METHOD(RecoveryService_GetRecovery, ANYBODY, ALWAYS, NOTHING, DIRECT, recovery_serve_status,
       "get_recovery");
METHOD(RecoveryService_GetChallenge, ANYBODY, ALWAYS, NOTHING, DIRECT, recovery_serve_challenge,
       "get_challenge");
/* The share is encrypted to its custodian. A stranded node issues it only on request, and only as a member. */
METHOD(RecoveryService_FetchShare, ANYBODY, SERVING_OR_STRANDED, EFFECTS, DIRECT,
       recovery_serve_fetch, "fetch_share", .wrong_state = &no_shares);
METHOD_CHECKED(RecoveryService_ConfirmShare, CUSTODIAN, SERVING, EFFECTS, check_holder, DIRECT,
               recovery_serve_confirm, "confirm_share", .works_in_halt = true,
               .wrong_state = &no_shares);
METHOD_CHECKED(RecoveryService_GiveShare, CUSTODIAN_IF_CLAIMED, ALWAYS, EFFECTS, check_giver,
               DIRECT, recovery_serve_give, "give_share");
/* Only while serving: if the chain cannot be read, the cached owner may be out of date. */
METHOD_CHECKED(RecoveryService_Resume, REGISTRY_OWNER, SERVING, EFFECTS, claim_resume, DIRECT,
               recovery_serve_resume, "resume", .signing = &resuming, .admit = limit_rate);
