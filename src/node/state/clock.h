/* SPDX-License-Identifier: Apache-2.0 */
/* The wall-clock time that requests use, protected against clock steps. It is the monotonic clock
 * plus an accepted offset, so a step of the system clock never reaches a timestamp
 * (docs/reference/architecture.md). state_clock_check adjusts the offset for small corrections,
 * and reports a step. A legitimate step, such as after the machine was suspended, is adopted once
 * another source confirms it. */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Within one window the clock may be corrected by at most skew_max_ms in either direction. */
#define STATE_CLOCK_WINDOW_MS UINT64_C(600000)

/* The latest valid time: the year 10889. */
#define STATE_CLOCK_UNIX_MS_MAX (UINT64_C(1) << 48)

/* Embedded. The offset is read by any thread; the rest belongs to the thread that checks. */
struct state_clock {
    atomic_int_least64_t offset_ms; /* Unix time minus monotonic time, as accepted. */
    atomic_int_least64_t step_ms;   /* The wall clock's deviation after a step; otherwise 0. */
    int64_t base_offset_ms;         /* offset_ms at the start of the window. */
    uint64_t base_at_ms;
    uint64_t skew_max_ms;
    _Atomic int64_t mark_offset_ms; /* offset_ms at the last state_clock_mark. */
    _Atomic uint64_t mark_unix_ms;
};

/* Accepts the current offset between the two clocks. */
void state_clock_init(struct state_clock *clock, uint64_t skew_max_ms, uint64_t mono_ms,
                      uint64_t unix_ms);
/* Returns the Unix time at a monotonic instant. Any thread. */
uint64_t state_clock_unix_ms(const struct state_clock *clock, uint64_t mono_ms);
/* Compares the clocks; call it about once a second. Returns false while the wall clock deviates by
 * more than skew_max_ms. *step_ms is the deviation, and state_clock_unix_ms ignores it. */
bool state_clock_check(struct state_clock *clock, uint64_t mono_ms, uint64_t unix_ms,
                       int64_t *step_ms);
/* Returns how far ahead the wall clock was at the last check; 0 unless it has stepped. Any
 * thread. */
int64_t state_clock_step_ms(const struct state_clock *clock);
/* Adopts the step that the last check found. */
void state_clock_take_over(struct state_clock *clock, uint64_t mono_ms);

/* The time according to another source: unix_ms at the monotonic instant mono_ms. */
struct state_clock_witness {
    uint64_t mono_ms;
    uint64_t unix_ms;
    uint64_t lag_max_ms; /* How far behind it may be; a block's time is that of its creation. */
};
/* Returns true if the wall clock at the last check agrees with the witness within skew_max_ms. Any
 * thread. */
bool state_clock_is_confirmed(const struct state_clock *clock,
                              const struct state_clock_witness *witness);

/* Remembers the present, as the last moment at which the chain vouched for the time. Any one thread. */
void state_clock_mark(struct state_clock *clock, uint64_t mono_ms);
/* Returns the time of that mark. Any thread. */
uint64_t state_clock_mark_unix_ms(const struct state_clock *clock);
/* Like state_clock_unix_ms, but at least the mark plus the monotonic time since. A wall clock that is
 * turned back in small steps therefore postpones no expiry. Any thread. */
uint64_t state_clock_steady_unix_ms(const struct state_clock *clock, uint64_t mono_ms);
