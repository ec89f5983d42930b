/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the current time for the replica, which requires that time never goes back. Any thread. */
#pragma once

#include "replica/replica.h"
#include "state/shared.h"

/* Like state_store_lock, and also sets *now. The clock is read under the lock: a time read earlier
 * could precede one that another thread has since passed to the replica. */
struct store *state_lock_now(const struct state_shared *shared, struct replica_now *now);
