/* SPDX-License-Identifier: Apache-2.0 */
/* A replaceable Odyn client that other threads can cancel. See lease.h. */
#include "odyn/lease.h"

void odyn_lease_init(struct odyn_lease *lease, const struct odyn_cfg *cfg) {
    *lease = (struct odyn_lease){ .cfg = *cfg };
    ASSERT(pthread_mutex_init(&lease->mutex, NULL) == 0);
}

void odyn_lease_close(struct odyn_lease *lease) {
    odyn_close(&lease->client);
    (void)pthread_mutex_destroy(&lease->mutex);
}

/* Replaces the current client with client, which may be NULL. Returns false after a cancel; the caller
 * then still owns client. */
static bool exchange(struct odyn_lease *lease, struct odyn *client) {
    struct odyn *former = NULL;
    (void)pthread_mutex_lock(&lease->mutex);
    bool is_taken = client == NULL || !lease->is_cancelled;
    if (is_taken) {
        former = lease->client;
        lease->client = client;
    }
    (void)pthread_mutex_unlock(&lease->mutex);
    odyn_close(&former);
    return is_taken;
}

RC odyn_lease_open(struct odyn_lease *lease, struct status *why) {
    struct odyn *client = NULL;
    TRY(odyn_init(&client, &lease->cfg, why));
    if (exchange(lease, client)) {
        return OK;
    }
    odyn_close(&client);
    status_set(why, STATUS_CANCELLED, "The calls to Odyn were cancelled.");
    return ERR(CLOSED);
}

void odyn_lease_end(struct odyn_lease *lease) {
    (void)exchange(lease, NULL);
}

void odyn_lease_cancel(struct odyn_lease *lease) {
    (void)pthread_mutex_lock(&lease->mutex);
    lease->is_cancelled = true;
    if (lease->client != NULL) {
        odyn_cancel(lease->client);
    }
    (void)pthread_mutex_unlock(&lease->mutex);
}
