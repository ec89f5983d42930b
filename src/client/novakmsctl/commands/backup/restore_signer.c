/* SPDX-License-Identifier: Apache-2.0 */
/* Finds who must authorize a restore, and explains a refusal (restore_signer.h). */
#include "novakmsctl/commands/backup/restore_signer.h"

#include "libnovakms/call/raw.h"
#include "novakmsctl/common/node_status.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"
#include "novakmsctl/trust/recognize.h"

/* The node's word is enough: it only selects whose signature is collected, and the node verifies that. */
enum ctl_exit ctl_restore_find_signer(const struct ctl_options *o, struct novakms *client,
                                      struct ctl_app *signer) {
    if (o->app_id == 0) {
        return CTL_DONE;
    }
    AUTO(ctl_status_free) Novakms__V1__GetStatusResponse *status = NULL;
    CTL_TRY(ctl_status_read(client, &status));
    /* Release 0.5.0, which reports no losses, still wants the operator's signature. */
    return ctl_build_is_for_app_registry(status) && status->loss_report != NULL
               ? ctl_app_find(o, client, signer)
               : CTL_DONE;
}

void ctl_restore_advise(const struct novakms_result *result) {
    if (result->reason == REASON_APPROVAL_REQUIRED) {
        ctl_warn("Each node counts only the acceptances that reached it, and has none from before "
                 "it got the master secret. If enough custodians have accepted already, have all "
                 "of them repeat their command, or name another node with --server.");
    }
    if (strstr(result->text, "not made by KMSRegistry's owner") != NULL) {
        ctl_warn(
            "An application's owner cannot sign this restore: ask the cluster's operator to run "
            "this command. If KMSRegistry's owner did sign, use the same file, keys and "
            "options as for the signature.");
    }
}
