/* SPDX-License-Identifier: Apache-2.0 */
/* A histogram of durations with fixed upper bounds. One thread adds and any thread reads. Each
 * counter is read atomically, but the counters together are not a consistent snapshot. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BOUND_COUNT_MAX 12

struct histogram_scale {
    uint32_t units_per_second; /* Of values and bounds: 1000 for milliseconds. */
    uint32_t bound_count;
    /* Ascending. An extra bucket counts larger values. */
    uint32_t bounds[HISTOGRAM_BOUND_COUNT_MAX];
};

/* Embed it in its owner. A zeroed histogram is empty. */
struct histogram {
    atomic_uint_least64_t counts[HISTOGRAM_BOUND_COUNT_MAX + 1];
    atomic_uint_least64_t sum;
};

static inline size_t histogram_bucket(const struct histogram_scale *scale, uint64_t value) {
    size_t bucket = 0;
    while (bucket < scale->bound_count && value > scale->bounds[bucket]) {
        bucket++;
    }
    return bucket;
}

static inline void histogram_add(struct histogram *h, const struct histogram_scale *scale,
                                 uint64_t value) {
    atomic_uint_least64_t *bucket = &h->counts[histogram_bucket(scale, value)];
    atomic_store_explicit(bucket, atomic_load_explicit(bucket, memory_order_relaxed) + 1,
                          memory_order_relaxed);
    atomic_store_explicit(&h->sum, atomic_load_explicit(&h->sum, memory_order_relaxed) + value,
                          memory_order_relaxed);
}

/* Like histogram_add, for a histogram that several threads add to. */
static inline void histogram_add_shared(struct histogram *h, const struct histogram_scale *scale,
                                        uint64_t value) {
    atomic_fetch_add_explicit(&h->counts[histogram_bucket(scale, value)], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum, value, memory_order_relaxed);
}

/* Adds the counters of more to *total, which no other thread may use. */
static inline void histogram_merge(struct histogram *total, const struct histogram *more) {
    for (size_t i = 0; i <= HISTOGRAM_BOUND_COUNT_MAX; i++) {
        total->counts[i] += atomic_load_explicit(&more->counts[i], memory_order_relaxed);
    }
    total->sum += atomic_load_explicit(&more->sum, memory_order_relaxed);
}
