/* SPDX-License-Identifier: Apache-2.0 */
/* Formats values as safe HTML. Results are allocated in the arena; if that fails, the result is
 * "...". Any thread. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

/* Escapes text for an element or a double-quoted attribute. */
const char *html_escape(struct arena *arena, const char *text);
/* Formats a count: "12 345 678", with thin spaces. */
const char *html_count(struct arena *arena, uint64_t count);
/* Formats a size: "12.3 MiB". */
const char *html_bytes(struct arena *arena, uint64_t bytes);
/* Formats the two largest units of a duration: "3 days 4 h", "12 s", "less than 1 s". */
const char *html_duration(struct arena *arena, uint64_t ms);
/* Formats a time: "2026-12-18 04:14:02 UTC". */
const char *html_date(struct arena *arena, uint64_t unix_s);
