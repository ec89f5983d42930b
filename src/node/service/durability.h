/* SPDX-License-Identifier: Apache-2.0 */
/* When a write may be answered: what its durability asks of the other members, and what came of it.
 * Any thread. */
#pragma once

#include <novakms/v1/kms.pb-c.h>
#include <stdatomic.h>

#include "base/histogram.h"
#include "replica/replica.h"
#include "service/kv.h"

/* What a call has written on this node. */
struct service_written {
    uint32_t count;           /* Writes made; 0: nothing yet. */
    struct store_stamp stamp; /* The greatest of them: who knows it knows them all. */
    bool existed;
    uint8_t incarnation
        [STORE_WRITER_BYTES]; /* This node's, when it knew of what the caller had shown. */
    bool is_torn; /* Another boot has written: the node was told to drop its data meanwhile. */
    bool may_be_written; /* By a conditional write, which `count` may not include. */
    void *kept;          /* Of a batch: its answer so far, in the arena. */
    Novakms__V1__Durability durability;
    uint32_t ack_count; /* When it was looked at last. */
    uint64_t at_ms;     /* Monotonic: when it was written. */
};

/* How long writes waited for acknowledgements. */
extern const struct histogram_scale service_durability_scale;

/* Embedded; zero to begin with. For /metrics. */
struct service_durability_stats {
    struct histogram waits;             /* That ended well. */
    atomic_uint_least64_t failed_count; /* That ended with their call's deadline. */
};

/* Whether enough members have acknowledged it, and this node, which counts too, still has it;
 * *ack_count gets how many have. The caller holds the lock of store and replica. */
bool service_is_durable(const struct replica *replica, const struct store *store,
                        const struct service_written *written, uint32_t *ack_count);
/* Counts the end of a wait. */
void service_durability_count(struct service_durability_stats *stats, uint64_t waited_ms,
                              bool is_met);
