/* SPDX-License-Identifier: Apache-2.0 */
/* Text for people, safe in HTML. What is made here is taken from an arena; without memory it is
 * "...". Any thread. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

/* text as it reads, whatever is in it: for elements and for attributes in double quotes. */
const char *html_escape(struct arena *arena, const char *text);
/* "12 345 678", with thin spaces. */
const char *html_count(struct arena *arena, uint64_t count);
/* "12.3 MiB" */
const char *html_bytes(struct arena *arena, uint64_t bytes);
/* "3 days 4 h", "12 s", "less than 1 s": its two greatest parts. */
const char *html_duration(struct arena *arena, uint64_t ms);
/* "2026-12-18 04:14:02 UTC" */
const char *html_date(struct arena *arena, uint64_t unix_s);
