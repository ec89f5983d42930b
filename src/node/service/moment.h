/* SPDX-License-Identifier: Apache-2.0 */
/* The one way to a time that the replica may be told. Any thread. */
#pragma once

#include "replica/replica.h"
#include "service/kms_methods.h"

/* service_kv_lock, which also sets *now. The clock is read under the lock: a time from before it may be
 * earlier than one that another thread has told the replica meanwhile. */
struct store *service_lock_now(const struct service_shared *shared, struct replica_now *now);
