/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the methods that read the audit log (dispatch/method.h). */
#include "dispatch/signed.h"
#include "dispatch/values.h"
#include "features/audit/service.h"

static enum dispatch_outcome read_audit(const struct dispatch_worker *worker,
                                        struct dispatch_call *call,
                                        const Novakms__V1__ReadAuditRequest *in,
                                        Novakms__V1__ReadAuditResponse *out) {
    /* The registry has no app 0, which would be KMSRegistry's owner here. */
    return call->caller->app_id == 0 ? dispatch_fail_internal(call, ERR(DENIED))
                                     : audit_read_log(worker, call, worker->env->status, in, out);
}

static RC claim_read_audit(struct method_call *m, const Novakms__V1__OwnerReadAuditRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_read_audit };
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_read_audit(const struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__OwnerReadAuditRequest *in,
                                              Novakms__V1__ReadAuditResponse *out) {
    static const Novakms__V1__ReadAuditRequest empty = NOVAKMS__V1__READ_AUDIT_REQUEST__INIT;
    return audit_read_log(worker, call, worker->env->status,
                          in->request == NULL ? &empty : in->request, out);
}

static const struct method_signing delegable = { .scope = PERMISSION_AUDIT, .lifts_limits = true };

METHOD(AuditService_ReadAudit, APPLICATION, SERVING, FAILURES, RESUMABLE, read_audit, "read_audit");
METHOD_CHECKED(OwnerService_ReadAudit, APP_OR_REGISTRY_OWNER, SERVING, FAILURES, claim_read_audit,
               RESUMABLE, owner_read_audit, "owner_read_audit", .works_in_halt = true,
               .signing = &delegable);
