/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn_lease.h"

void identity_odyn_lease_init(struct identity_odyn_lease *lease,
                              const struct identity_odyn_cfg *cfg) {
    *lease = (struct identity_odyn_lease){ .cfg = *cfg };
    ASSERT(pthread_mutex_init(&lease->mutex, NULL) == 0);
}

void identity_odyn_lease_close(struct identity_odyn_lease *lease) {
    identity_odyn_close(&lease->client);
    (void)pthread_mutex_destroy(&lease->mutex);
}

/* Puts client, which may be NULL, in the place of the one before. False after a cancel: client is
 * still the caller's. */
static bool exchange(struct identity_odyn_lease *lease, struct identity_odyn *client) {
    struct identity_odyn *former = NULL;
    (void)pthread_mutex_lock(&lease->mutex);
    bool is_taken = client == NULL || !lease->is_cancelled;
    if (is_taken) {
        former = lease->client;
        lease->client = client;
    }
    (void)pthread_mutex_unlock(&lease->mutex);
    identity_odyn_close(&former);
    return is_taken;
}

RC identity_odyn_lease_open(struct identity_odyn_lease *lease, struct status *why) {
    struct identity_odyn *client = NULL;
    TRY(identity_odyn_init(&client, &lease->cfg, why));
    if (exchange(lease, client)) {
        return OK;
    }
    identity_odyn_close(&client);
    status_set(why, STATUS_CANCELLED, "The calls of Odyn were cancelled.");
    return ERR(CLOSED);
}

void identity_odyn_lease_end(struct identity_odyn_lease *lease) {
    (void)exchange(lease, NULL);
}

void identity_odyn_lease_cancel(struct identity_odyn_lease *lease) {
    (void)pthread_mutex_lock(&lease->mutex);
    lease->is_cancelled = true;
    if (lease->client != NULL) {
        identity_odyn_cancel(lease->client);
    }
    (void)pthread_mutex_unlock(&lease->mutex);
}
