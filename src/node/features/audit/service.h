/* SPDX-License-Identifier: Apache-2.0 */
/* Reads pages of the audit log for applications and owners, on the call's worker. */
#pragma once

#include <novakms/v1/audit.pb-c.h>

#include "dispatch/run.h"
#include "state/status.h"

/* Returns a page for call->caller->app_id, where 0 is KMSRegistry's owner. The caller has authorized the call. */
enum dispatch_outcome audit_read_log(const struct dispatch_worker *worker,
                                     struct dispatch_call *call, struct state_status *status,
                                     const Novakms__V1__ReadAuditRequest *in,
                                     Novakms__V1__ReadAuditResponse *out);
