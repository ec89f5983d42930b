/* SPDX-License-Identifier: Apache-2.0 */
/* An Odyn client that other threads can cancel, whether it is open at that moment or not. One owner
 * thread at a time opens and uses it; all of its clients end with the cancel. */
#pragma once

#include <pthread.h>

#include "odyn/odyn.h"

/* Embedded. */
struct odyn_lease {
    struct odyn *client; /* For the owner's calls; NULL while none is open. */
    struct odyn_cfg cfg;
    pthread_mutex_t mutex; /* Of client, as a pointer, against the cancel. */
    bool is_cancelled;
};

/* Copies cfg, whose base_url is lent until close. Opens nothing yet. */
void odyn_lease_init(struct odyn_lease *lease, const struct odyn_cfg *cfg);
/* Closes it for good, when no other thread can cancel it any more. */
void odyn_lease_close(struct odyn_lease *lease);

/* Opens a client in place of the one before, if there is one: an Odyn that has restarted names
 * another wallet or key, and a client holds on to the first ones. On error the one before stays.
 * CLOSED after a cancel; else as odyn_init. */
RC odyn_lease_open(struct odyn_lease *lease, struct status *why);
/* Closes the client. Another can be opened. */
void odyn_lease_end(struct odyn_lease *lease);

/* The call under way and every later one fail with CLOSED, for good. Any thread. */
void odyn_lease_cancel(struct odyn_lease *lease);
