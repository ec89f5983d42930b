/* SPDX-License-Identifier: Apache-2.0 */
/* The secrets that an application's owner stores for it. KeyService reads them, and only OwnerService
 * writes them. The functions run on the call's worker. */
#pragma once

#include <novakms/v1/owner.pb-c.h>

#include "dispatch/values.h"

SERVICE_HANDLER(get_secret, GetSecretRequest, GetSecretResponse);
SERVICE_HANDLER(list_secrets, ListSecretsRequest, ListSecretsResponse);
SERVICE_HANDLER(owner_set_secret, OwnerSetSecretRequest, OwnerSetSecretResponse);
SERVICE_HANDLER(owner_delete_secret, OwnerDeleteSecretRequest, OwnerDeleteSecretResponse);

/* An authorized change of one secret of call->caller->app_id. The spans are borrowed until the call ends. */
struct service_secret_change {
    struct span name; /* Valid. */
    bool is_delete;
    struct span value;
    uint64_t issued_unix_ms; /* From the signed text, which expires within PASS_S_MAX of it. */
    struct wallet set_by;
    struct wallet owner;
};

/* Makes the change, unless a request that was issued later has changed the secret: FAILED_PRECONDITION.
 * Repeating a change succeeds. Sets *info, in the arena, unless it is a delete. Sets *existed if this call
 * has replaced or removed a value. Otherwise as service_record_change. */
enum service_outcome service_secret_change(struct service_worker *worker, struct service_call *call,
                                           const struct service_secret_change *change,
                                           Novakms__V1__SecretInfo **info, bool *existed);
