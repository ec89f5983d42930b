/* SPDX-License-Identifier: Apache-2.0 */
/* Escapes and formats values for the status page. */
#include "http/html.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define NO_MEMORY "..."
#define SMALL_BYTES 64
#define THIN_SPACE "\xe2\x80\xaf"

static const char *entity_of(char c) {
    switch (c) {
    case '&':
        return "&amp;";
    case '<':
        return "&lt;";
    case '>':
        return "&gt;";
    case '"':
        return "&quot;";
    case '\'':
        return "&#39;";
    default:
        return NULL;
    }
}

const char *html_escape(struct arena *arena, const char *text) {
    const size_t entity_len_max = 6;
    char *out = arena_take(arena, strlen(text) * entity_len_max + 1);
    if (out == NULL) {
        return NO_MEMORY;
    }
    size_t len = 0;
    for (; *text != '\0'; text++) {
        const char *entity = entity_of(*text);
        size_t n = entity == NULL ? 1 : strlen(entity);
        memcpy(out + len, entity == NULL ? text : entity, n);
        len += n;
    }
    out[len] = '\0';
    return out;
}

const char *html_count(struct arena *arena, uint64_t count) {
    char digits[SMALL_BYTES];
    char *out = arena_take(arena, SMALL_BYTES);
    if (out == NULL) {
        return NO_MEMORY;
    }
    int digit_count = snprintf(digits, sizeof(digits), "%" PRIu64, count);
    size_t len = 0;
    for (int i = 0; i < digit_count; i++) {
        if (i > 0 && (digit_count - i) % 3 == 0) {
            memcpy(out + len, THIN_SPACE, sizeof(THIN_SPACE) - 1);
            len += sizeof(THIN_SPACE) - 1;
        }
        out[len] = digits[i];
        len++;
    }
    out[len] = '\0';
    return out;
}

const char *html_bytes(struct arena *arena, uint64_t bytes) {
    static const char *const units[] = { "bytes", "KiB", "MiB", "GiB", "TiB" };
    char *out = arena_take(arena, SMALL_BYTES);
    size_t unit = 0;
    uint64_t tenths = bytes < UINT64_MAX / 10 ? bytes * 10 : UINT64_MAX - 1024; /* Saturates. */
    while (tenths >= 10240 && unit + 1 < sizeof(units) / sizeof(units[0])) {
        tenths = (tenths + 512) / 1024;
        unit++;
    }
    if (out == NULL) {
        return NO_MEMORY;
    }
    if (unit == 0) {
        (void)snprintf(out, SMALL_BYTES, "%" PRIu64 " bytes", bytes);
    } else {
        (void)snprintf(out, SMALL_BYTES, "%" PRIu64 ".%" PRIu64 " %s", tenths / 10, tenths % 10,
                       units[unit]);
    }
    return out;
}

const char *html_duration(struct arena *arena, uint64_t ms) {
    uint64_t s = ms / 1000;
    const struct {
        uint64_t count;
        const char *unit;
    } parts[] = { { s / 86400, s / 86400 == 1 ? "day" : "days" },
                  { s / 3600 % 24, "h" },
                  { s / 60 % 60, "min" },
                  { s % 60, "s" } };
    const size_t part_count = sizeof(parts) / sizeof(parts[0]);
    char *out = arena_take(arena, SMALL_BYTES);
    if (out == NULL) {
        return NO_MEMORY;
    }
    size_t first = 0;
    while (first < part_count && parts[first].count == 0) {
        first++;
    }
    if (first == part_count) {
        return "less than 1 s";
    }
    int len = snprintf(out, SMALL_BYTES, "%" PRIu64 " %s", parts[first].count, parts[first].unit);
    if (first + 1 < part_count && parts[first + 1].count > 0) {
        (void)snprintf(out + len, SMALL_BYTES - (size_t)len, " %" PRIu64 " %s",
                       parts[first + 1].count, parts[first + 1].unit);
    }
    return out;
}

const char *html_date(struct arena *arena, uint64_t unix_s) {
    time_t time = (time_t)unix_s;
    struct tm parts;
    char *out = arena_take(arena, SMALL_BYTES);
    if (out == NULL || gmtime_r(&time, &parts) == NULL ||
        strftime(out, SMALL_BYTES, "%Y-%m-%d %H:%M:%S UTC", &parts) == 0) {
        return NO_MEMORY;
    }
    return out;
}
