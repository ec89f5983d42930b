/* SPDX-License-Identifier: Apache-2.0 */
/* Logs each loss of data that the cluster has recorded, once. Use it only on the client's thread. */
#pragma once

#include "libnovakms/app/loss.h"
#include "libnovakms/novakms.h"

/* Starts zeroed, and must outlive the client's calls. */
struct agent_losses {
    bool is_asking;
    size_t count; /* Of all that were logged. The newest replace the oldest. */
    struct {
        uint64_t id;
        char cause[16];
    } logged[APP_LOSS_COUNT_MAX];
};

/* Asks a node, unless a call is in flight. A failure is left to the next poll. */
void agent_losses_poll(struct agent_losses *losses, struct novakms *client);
