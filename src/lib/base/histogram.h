/* SPDX-License-Identifier: Apache-2.0 */
/* How long things took, counted by upper bounds. One thread adds and any thread reads: each number is
 * right, and those read at once may be of moments that are a few calls apart. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BOUND_COUNT_MAX 12

struct histogram_scale {
    uint32_t units_per_second; /* What is added, and the bounds: 1000 for milliseconds. */
    uint32_t bound_count;
    uint32_t bounds[HISTOGRAM_BOUND_COUNT_MAX]; /* Ascending. One more bucket has the rest. */
};

/* Embedded; zero is empty. */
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

/* The same where several threads add. */
static inline void histogram_add_shared(struct histogram *h, const struct histogram_scale *scale,
                                        uint64_t value) {
    atomic_fetch_add_explicit(&h->counts[histogram_bucket(scale, value)], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum, value, memory_order_relaxed);
}

/* Adds what more has to *total, which is the caller's alone. */
static inline void histogram_merge(struct histogram *total, const struct histogram *more) {
    for (size_t i = 0; i <= HISTOGRAM_BOUND_COUNT_MAX; i++) {
        total->counts[i] += atomic_load_explicit(&more->counts[i], memory_order_relaxed);
    }
    total->sum += atomic_load_explicit(&more->sum, memory_order_relaxed);
}
