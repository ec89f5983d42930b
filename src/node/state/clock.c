/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the offset between the monotonic clock and the wall clock, and detects steps (clock.h). */
#include "state/clock.h"

void state_clock_init(struct state_clock *clock, uint64_t skew_max_ms, uint64_t mono_ms,
                      uint64_t unix_ms) {
    int64_t offset = (int64_t)unix_ms - (int64_t)mono_ms;
    atomic_init(&clock->offset_ms, offset);
    clock->base_offset_ms = offset;
    clock->base_at_ms = mono_ms;
    clock->skew_max_ms = skew_max_ms;
    atomic_init(&clock->step_ms, 0);
    atomic_init(&clock->mark_offset_ms, offset);
    atomic_init(&clock->mark_unix_ms, unix_ms);
}

uint64_t state_clock_unix_ms(const struct state_clock *clock, uint64_t mono_ms) {
    int64_t offset = atomic_load_explicit(&clock->offset_ms, memory_order_relaxed);
    return (uint64_t)((int64_t)mono_ms + offset);
}

bool state_clock_check(struct state_clock *clock, uint64_t mono_ms, uint64_t unix_ms,
                       int64_t *step_ms) {
    int64_t offset = (int64_t)unix_ms - (int64_t)mono_ms;
    int64_t step = offset - clock->base_offset_ms;
    uint64_t distance = step < 0 ? (uint64_t)-step : (uint64_t)step;
    *step_ms = step;
    bool has_stepped = distance > clock->skew_max_ms;
    int64_t accepted = atomic_load_explicit(&clock->offset_ms, memory_order_relaxed);
    atomic_store_explicit(&clock->step_ms, has_stepped ? offset - accepted : 0,
                          memory_order_relaxed);
    if (has_stepped) {
        return false; /* The window does not advance: waiting does not legitimize a step. */
    }
    atomic_store_explicit(&clock->offset_ms, offset, memory_order_relaxed);
    if (mono_ms - clock->base_at_ms >= STATE_CLOCK_WINDOW_MS) {
        clock->base_at_ms = mono_ms;
        clock->base_offset_ms = offset;
    }
    return true;
}

int64_t state_clock_step_ms(const struct state_clock *clock) {
    return atomic_load_explicit(&clock->step_ms, memory_order_relaxed);
}

/* Returns the wall clock's offset, including any step. */
static int64_t wall_offset(const struct state_clock *clock) {
    return atomic_load_explicit(&clock->offset_ms, memory_order_relaxed) +
           state_clock_step_ms(clock);
}

void state_clock_take_over(struct state_clock *clock, uint64_t mono_ms) {
    int64_t offset = wall_offset(clock);
    atomic_store_explicit(&clock->step_ms, 0, memory_order_relaxed);
    atomic_store_explicit(&clock->offset_ms, offset, memory_order_relaxed);
    clock->base_offset_ms = offset;
    clock->base_at_ms = mono_ms;
}

bool state_clock_is_confirmed(const struct state_clock *clock,
                              const struct state_clock_witness *witness) {
    if (witness->unix_ms > STATE_CLOCK_UNIX_MS_MAX) {
        return false;
    }
    int64_t lag = wall_offset(clock) - ((int64_t)witness->unix_ms - (int64_t)witness->mono_ms);
    int64_t skew = (int64_t)clock->skew_max_ms;
    return lag >= -skew && lag <= skew + (int64_t)witness->lag_max_ms;
}

void state_clock_mark(struct state_clock *clock, uint64_t mono_ms) {
    atomic_store(&clock->mark_offset_ms, atomic_load(&clock->offset_ms));
    atomic_store(&clock->mark_unix_ms, state_clock_unix_ms(clock, mono_ms));
}

uint64_t state_clock_mark_unix_ms(const struct state_clock *clock) {
    return atomic_load(&clock->mark_unix_ms);
}

uint64_t state_clock_steady_unix_ms(const struct state_clock *clock, uint64_t mono_ms) {
    uint64_t wall_ms = state_clock_unix_ms(clock, mono_ms);
    uint64_t steady_ms = (uint64_t)((int64_t)mono_ms + atomic_load(&clock->mark_offset_ms));
    return wall_ms > steady_ms ? wall_ms : steady_ms;
}
