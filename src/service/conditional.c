/* SPDX-License-Identifier: Apache-2.0 */
/* PutIf, DeleteIf and GetLatest. */
#include "service/internal.h"

static enum service_outcome refuse(struct service_call *call) {
    status_set(&call->why, STATUS_UNIMPLEMENTED, "this node has no conditional writes");
    return SERVICE_FAILED;
}

enum service_outcome service_put_if(struct service_worker *worker, struct service_call *call,
                                    const Novakms__V1__PutIfRequest *in,
                                    Novakms__V1__PutIfResponse *out) {
    (void)worker, (void)in, (void)out;
    return refuse(call);
}

enum service_outcome service_delete_if(struct service_worker *worker, struct service_call *call,
                                       const Novakms__V1__DeleteIfRequest *in,
                                       Novakms__V1__DeleteIfResponse *out) {
    (void)worker, (void)in, (void)out;
    return refuse(call);
}

enum service_outcome service_get_latest(struct service_worker *worker, struct service_call *call,
                                        const Novakms__V1__GetLatestRequest *in,
                                        Novakms__V1__GetLatestResponse *out) {
    (void)worker, (void)in, (void)out;
    return refuse(call);
}
