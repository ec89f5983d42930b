/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the losses from a node's status, and logs the new ones (losses.h). */
#include "agent/losses.h"

#include <string.h>

#include "base/log.h"
#include "libnovakms/call/raw.h"

static void note(struct agent_losses *losses, const Novakms__V1__Loss *loss) {
    const size_t count_max = sizeof(losses->logged) / sizeof(losses->logged[0]);
    char cause[sizeof(losses->logged[0].cause)];
    char text[APP_LOSS_TEXT_BYTES];
    text_copy(loss->cause, cause, sizeof(cause));
    for (size_t i = 0; i < losses->count && i < count_max; i++) {
        if (losses->logged[i].id == loss->id && strcmp(losses->logged[i].cause, cause) == 0) {
            return;
        }
    }
    const size_t idx = losses->count++ % count_max;
    losses->logged[idx].id = loss->id;
    text_copy(cause, losses->logged[idx].cause, sizeof(cause));
    LOG(WARN, "agent.loss", "%s", app_loss_text(loss, text));
}

static void result_cb(void *data, struct novakms_result *result) {
    struct agent_losses *losses = data;
    const Novakms__V1__GetStatusResponse *status = (const void *)client_answer(result);
    const Novakms__V1__LossReport *report = status == NULL ? NULL : status->loss_report;
    for (size_t i = 0; report != NULL && i < report->n_losses && i < APP_LOSS_COUNT_MAX; i++) {
        if (!app_loss_is_unconfirmed(report->losses[i])) { /* A later poll gets the record. */
            note(losses, report->losses[i]);
        }
    }
    losses->is_asking = false;
    novakms_free(&result);
}

void agent_losses_poll(struct agent_losses *losses, struct novakms *client) {
    static const Novakms__V1__GetStatusRequest request = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    static const struct client_raw raw = { .service = &novakms__v1__node_service__descriptor,
                                           .method = "GetStatus",
                                           .request = &request.base };
    if (losses->is_asking) {
        return;
    }
    losses->is_asking = true;
    if (client_raw_start(client, &raw, losses, result_cb).err != E_OK) {
        losses->is_asking = false;
    }
}
