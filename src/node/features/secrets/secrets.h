/* SPDX-License-Identifier: Apache-2.0 */
/* The secrets that an application's owner stores for it. KeyService reads them, and only OwnerService
 * writes them. The functions run on the call's worker. */
#pragma once

#include <novakms/v1/owner.pb-c.h>

#include "dispatch/values.h"

DISPATCH_HANDLER(secrets_get, GetSecretRequest, GetSecretResponse);
DISPATCH_HANDLER(secrets_list, ListSecretsRequest, ListSecretsResponse);
DISPATCH_HANDLER(secrets_owner_set, OwnerSetSecretRequest, OwnerSetSecretResponse);
DISPATCH_HANDLER(secrets_owner_delete, OwnerDeleteSecretRequest, OwnerDeleteSecretResponse);

/* An authorized change of one secret of call->caller->app_id. The spans are borrowed until the call ends. */
struct secrets_change {
    struct span name; /* Valid. */
    bool is_delete;
    struct span value;
    uint64_t issued_unix_ms; /* From the signed text, which expires within PASS_S_MAX of it. */
    struct wallet set_by;
    struct wallet owner;
};

/* Makes the change, unless a request that was issued later has changed the secret: FAILED_PRECONDITION.
 * Repeating a change succeeds. Sets *info, in the arena, unless it is a delete. Sets *existed if this call
 * has replaced or removed a value. Otherwise as dispatch_record_change. */
enum dispatch_outcome secrets_change(struct dispatch_worker *worker, struct dispatch_call *call,
                                     const struct secrets_change *change,
                                     Novakms__V1__SecretInfo **info, bool *existed);
