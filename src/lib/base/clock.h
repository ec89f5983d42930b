/* SPDX-License-Identifier: Apache-2.0 */
/* The monotonic clock and the wall clock. Pure modules never read them, and receive the time as
 * an argument. Any thread. */
#pragma once

#include <stdint.h>

/* Monotonic time, for deadlines and ages. It never jumps and is unrelated to the date. */
uint64_t clock_mono_ms(void);
uint64_t clock_mono_us(void);
/* Holds "2026-01-15 10:30:00Z" and a NUL. */
#define CLOCK_TEXT_BYTES 21
/* Formats Unix seconds as a UTC date and time, or as "?" if they are out of range. Returns text. */
const char *clock_text(uint64_t unix_s, char text[static CLOCK_TEXT_BYTES]);
/* Unix time in milliseconds. The host controls this clock and it can jump, so use it only for
 * dates and timestamps. */
uint64_t clock_unix_ms(void);
