/* SPDX-License-Identifier: Apache-2.0 */
/* Holds a blocking Odyn client (odyn.h) that its owner opens and closes as needed, and that other
 * threads can cancel whether or not it is open. One owner thread at a time opens and uses the client. */
#pragma once

#include <pthread.h>

#include "odyn/odyn.h"

/* Embedded in its owner. */
struct odyn_lease {
    struct odyn *client; /* For the owner's calls. NULL while no client is open. */
    struct odyn_cfg cfg;
    pthread_mutex_t mutex; /* Guards the client pointer and is_cancelled. */
    bool is_cancelled;
};

/* Copies cfg and borrows its base_url until odyn_lease_close. Opens no client yet. */
void odyn_lease_init(struct odyn_lease *lease, const struct odyn_cfg *cfg);
/* Releases the lease and its client. No other thread may cancel it any more. */
void odyn_lease_close(struct odyn_lease *lease);

/* Opens a client that replaces the current one, if any. Use this after Odyn has restarted with another
 * wallet or key, because a client pins the first ones. On error the current client stays. CLOSED after
 * a cancel; otherwise the errors of odyn_init. */
RC odyn_lease_open(struct odyn_lease *lease, struct status *why);
/* Closes the client. Another one can be opened later. */
void odyn_lease_end(struct odyn_lease *lease);

/* Makes the call in progress, and every later call and open, fail with CLOSED. Any thread. */
void odyn_lease_cancel(struct odyn_lease *lease);
