/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the system's clocks and formats dates. */
#include "base/clock.h"

#include <time.h>

#include "base/err.h"

static uint64_t read_us(clockid_t id) {
    struct timespec now = { 0 };
    ASSERT(clock_gettime(id, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t clock_mono_us(void) {
    return read_us(CLOCK_MONOTONIC);
}

uint64_t clock_mono_ms(void) {
    return read_us(CLOCK_MONOTONIC) / 1000;
}

uint64_t clock_unix_ms(void) {
    return read_us(CLOCK_REALTIME) / 1000;
}

const char *clock_text(uint64_t unix_s, char text[static CLOCK_TEXT_BYTES]) {
    time_t time = (time_t)unix_s;
    struct tm utc = { 0 };
    if (unix_s > INT64_MAX || gmtime_r(&time, &utc) == NULL ||
        strftime(text, CLOCK_TEXT_BYTES, "%Y-%m-%d %H:%M:%SZ", &utc) == 0) {
        text[0] = '?';
        text[1] = '\0';
    }
    return text;
}
