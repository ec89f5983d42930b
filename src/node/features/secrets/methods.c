/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the methods for secrets (dispatch/method.h). */
#include "dispatch/checks.h"
#include "dispatch/signed.h"
#include "features/secrets/secrets.h"

/* ---- Applications ---- */

METHOD(KeyService_GetSecret, APPLICATION, SERVING, FAILURES, RESUMABLE, secrets_get, "get_secret");
METHOD(KeyService_ListSecrets, APPLICATION, SERVING, FAILURES, RESUMABLE, secrets_list,
       "list_secrets");

/* ---- Owners ---- */

static RC claim_set_secret(struct method_call *m, const Novakms__V1__OwnerSetSecretRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_set_secrets,
                                       .names = span_str(in->names),
                                       .values_hash = dispatch_span(in->values_hash) };
    return method_claim_app(m, in->authorization, claim);
}

static RC claim_delete_secret(struct method_call *m,
                              const Novakms__V1__OwnerDeleteSecretRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_delete_secrets,
                                       .names = span_str(in->names) };
    return method_claim_app(m, in->authorization, claim);
}

static RC claim_list_secrets(struct method_call *m,
                             const Novakms__V1__OwnerListSecretsRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_list_secrets };
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_list_secrets(struct dispatch_worker *worker,
                                                struct dispatch_call *call,
                                                const Novakms__V1__OwnerListSecretsRequest *in,
                                                Novakms__V1__ListSecretsResponse *out) {
    static const Novakms__V1__ListSecretsRequest empty = NOVAKMS__V1__LIST_SECRETS_REQUEST__INIT;
    return secrets_list(worker, call, in->request == NULL ? &empty : in->request, out);
}

static const struct method_signing delegable = { .scope = PERMISSION_SECRETS,
                                                 .lifts_limits = true };

METHOD_CHECKED(OwnerService_SetSecret, APP_OWNER, SERVING, FAILURES, claim_set_secret, RESUMABLE,
               secrets_owner_set, "owner_set_secret", .signing = &delegable);
METHOD_CHECKED(OwnerService_DeleteSecret, APP_OWNER, SERVING, FAILURES, claim_delete_secret,
               RESUMABLE, secrets_owner_delete, "owner_delete_secret", .signing = &delegable);
METHOD_CHECKED(OwnerService_ListSecrets, APP_OWNER, SERVING, FAILURES, claim_list_secrets,
               RESUMABLE, owner_list_secrets, "owner_list_secrets", .works_in_halt = true,
               .signing = &delegable);
