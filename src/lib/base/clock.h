/* SPDX-License-Identifier: Apache-2.0 */
/* The two clocks. The pure rooms never read them: time reaches them as an argument. Any thread. */
#pragma once

#include <stdint.h>

/* Elapsed time: never jumps, no relation to dates. For deadlines and ages. */
uint64_t clock_mono_ms(void);
uint64_t clock_mono_us(void);
/* "2026-01-15 10:30:00Z" and its NUL; for a time without a date "?". */
#define CLOCK_TEXT_BYTES 21
/* Writes seconds since 1970 for people to read. Gives text. */
const char *clock_text(uint64_t unix_s, char text[static CLOCK_TEXT_BYTES]);
/* Milliseconds since 1970. Follows the host and can jump: only dates and stamps use it. */
uint64_t clock_unix_ms(void);
