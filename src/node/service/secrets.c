/* SPDX-License-Identifier: Apache-2.0 */
/* The methods with which an application reads the secrets that its owner has stored. */
#include "service/kms_methods.h"

static enum service_outcome fail_unimplemented(struct service_call *call) {
    status_set(&call->why, STATUS_UNIMPLEMENTED, "this node does not store secrets");
    return SERVICE_FAILED;
}

enum service_outcome service_get_secret(struct service_worker *worker, struct service_call *call,
                                        const Novakms__V1__GetSecretRequest *in,
                                        Novakms__V1__GetSecretResponse *out) {
    (void)worker;
    (void)in;
    (void)out;
    return fail_unimplemented(call);
}

enum service_outcome service_list_secrets(struct service_worker *worker, struct service_call *call,
                                          const Novakms__V1__ListSecretsRequest *in,
                                          Novakms__V1__ListSecretsResponse *out) {
    (void)worker;
    (void)in;
    (void)out;
    return fail_unimplemented(call);
}
