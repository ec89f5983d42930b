/* SPDX-License-Identifier: Apache-2.0 */
/* Calls GetStatus (node_status.h). */
#include "novakmsctl/common/node_status.h"

#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/signing.h"

enum ctl_exit ctl_status_read(struct novakms *client, Novakms__V1__GetStatusResponse **out) {
    const Novakms__V1__GetStatusRequest request = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    const struct client_raw raw = { .service = &novakms__v1__node_service__descriptor,
                                    .method = "GetStatus",
                                    .request = &request.base };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    *out = (Novakms__V1__GetStatusResponse *)ctl_signed_call(client, &raw, &result);
    return *out == NULL ? ctl_report(result) : CTL_DONE;
}

void ctl_status_free(Novakms__V1__GetStatusResponse **status) {
    novakms__v1__get_status_response__free_unpacked(*status, NULL);
}
