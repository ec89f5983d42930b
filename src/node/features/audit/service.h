/* SPDX-License-Identifier: Apache-2.0 */
/* Reads pages of the audit log: AuditService for applications, and the method behind OwnerService.ReadAudit. One
 * service belongs to one worker. It has no state of its own. */
#pragma once

#include <novakms/v1/audit.pb-c.h>

#include "dispatch/run.h"
#include "state/status.h"

/* Embedded. It needs no closing. */
struct audit_service {
    Novakms__V1__AuditService_Service service; /* First: the generated code passes its address. */
    struct service_kms *kms;
    struct service_status *status;
};

/* Borrows kms, which is of the same worker, and status. */
void audit_service_init(struct audit_service *service, struct service_kms *kms,
                        struct service_status *status);

/* Returns a page for call->caller->app_id, where 0 is KMSRegistry's owner. The caller has authorized the call. */
enum service_outcome service_read_audit(const struct service_worker *worker,
                                        struct service_call *call, struct service_status *status,
                                        const Novakms__V1__ReadAuditRequest *in,
                                        Novakms__V1__ReadAuditResponse *out);
