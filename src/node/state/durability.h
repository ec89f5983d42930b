/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when a write may be acknowledged to the client: its durability level says how many other
 * members must have it. Any thread. */
#pragma once

#include <novakms/v1/kms.pb-c.h>
#include <stdatomic.h>

#include "base/histogram.h"
#include "replica/replica.h"
#include "state/store.h"

/* What a call has written on this node. */
struct state_written {
    uint32_t count;           /* Writes made; 0: nothing yet. */
    struct store_stamp stamp; /* The greatest. A node that covers it has all of the writes. */
    bool existed;
    uint8_t incarnation
        [STORE_WRITER_BYTES]; /* This node's incarnation when it checked the caller's timestamps. */
    bool is_torn; /* Another incarnation made a write: the store was reset during the call. */
    bool may_be_written; /* By a conditional write, which `count` may not include. */
    void *kept;          /* The progress of a batch or of a named key's call, in the arena. */
    Novakms__V1__Durability durability;
    uint32_t ack_count; /* At the last check. */
    uint64_t at_ms;     /* Monotonic: when it was written. */
};

/* How long writes waited for acknowledgements. */
extern const struct histogram_scale state_durability_scale;

/* Counters for /metrics. Embedded; starts as zero. */
struct state_durability_stats {
    struct histogram waits;             /* Waits that succeeded. */
    atomic_uint_least64_t failed_count; /* Waits that reached the call's deadline. */
};

/* Returns true if enough members have acknowledged the write, and this node, which also counts,
 * still has it. Sets *ack_count to the number of acknowledgements. The caller holds the store's
 * lock. */
bool state_is_durable(const struct replica *replica, const struct store *store,
                      const struct state_written *written, uint32_t *ack_count);
/* Counts the end of a wait. */
void state_durability_count(struct state_durability_stats *stats, uint64_t waited_ms, bool is_met);
