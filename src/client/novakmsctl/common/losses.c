/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the nodes in turn until one can confirm the cluster's losses (losses.h). */
#include "novakmsctl/common/losses.h"

#include "libnovakms/app/loss.h"
#include "libnovakms/call/raw.h"
#include "novakmsctl/common/node_status.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/trust/recognize.h"

#define NO_REPORT                                                                              \
    "losses of data cannot be checked, because no node that proves the signer is in service; " \
    "see `novakmsctl status`."

/* A ctl_call_fn has no argument for these. */
static json_t *found;
static bool needs_report;

static enum ctl_exit take_report(const Novakms__V1__LossReport *report, bool *is_complete) {
    (void)json_array_clear(found);
    *is_complete = true;
    for (size_t i = 0; i < report->n_losses; i++) {
        const Novakms__V1__Loss *loss = report->losses[i];
        char text[APP_LOSS_TEXT_BYTES];
        *is_complete = *is_complete && !app_loss_is_unconfirmed(loss);
        json_t *item =
            json_pack("{s:o,s:o,s:s+}", "cause", ctl_json_text(loss->cause), "unix_ms",
                      ctl_json_u64(loss->unix_ms), "message", app_loss_text(loss, text), ".");
        if (json_array_append_new(found, item) != 0) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return CTL_DONE;
}

static enum ctl_exit ask(const struct ctl_options *o, struct novakms *client) {
    (void)o;
    bool is_app_registry = false;
    bool is_serving = false;
    bool is_complete = false;
    for (uint32_t i = 0; i == 0 || (!is_complete && i < client_server_count(client)); i++) {
        AUTO(ctl_status_free) Novakms__V1__GetStatusResponse *status = NULL;
        CTL_TRY(ctl_status_read(client, &status));
        if (status->loss_report != NULL) {
            CTL_TRY(take_report(status->loss_report, &is_complete));
        }
        is_app_registry = is_app_registry || ctl_build_is_for_app_registry(status);
        is_serving = is_serving || status->serving;
        client_skip_server(client);
    }
    if (is_complete || json_array_size(found) > 0) {
        return CTL_DONE;
    }
    /* The operator must not hide a loss behind a node that is out of service. */
    if (is_app_registry && !is_serving && needs_report) {
        ctl_complain(NO_REPORT);
        return CTL_UNAVAILABLE;
    }
    if (is_app_registry && !is_serving) {
        ctl_warn("warning: " NO_REPORT);
    } else if (is_app_registry) {
        ctl_warn("warning: nodes of release 0.5.0 report no losses of data, and let the operator "
                 "restore single keys. "
                 "Ask the operator to upgrade, and look for gaps with `novakmsctl audit`.");
    }
    return CTL_DONE;
}

enum ctl_exit ctl_losses_read(const struct ctl_options *aimed, bool is_required, json_t **out) {
    needs_report = is_required;
    found = json_array();
    *out = found;
    return ctl_run_call(aimed, ask, CTL_IDENTITY_SIGNS);
}
