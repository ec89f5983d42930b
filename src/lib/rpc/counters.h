/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's counters for the metrics. Only its own thread writes them; any thread may read. */
#pragma once

#include <stdatomic.h>

#include "rpc/server.h"

static inline void count_up(atomic_uint_least64_t *counter, uint64_t by) {
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + by,
                          memory_order_relaxed);
}
static inline uint64_t count_get(const atomic_uint_least64_t *counter) {
    return atomic_load_explicit(counter, memory_order_relaxed);
}

struct method_counters {
    atomic_uint_least64_t count[RPC_STATUS_COUNT];
    struct histogram latency;
};

struct worker_counters {
    struct method_counters methods[RPC_METHOD_COUNT_MAX];
    atomic_uint_least64_t in_flight;
    atomic_uint_least64_t unknown_method;
    atomic_uint_least64_t bad_frame;
    atomic_uint_least64_t refused;
};
void worker_count_call(struct worker_counters *c, size_t method_idx, uint32_t code, uint64_t us);
