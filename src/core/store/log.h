/* SPDX-License-Identifier: Apache-2.0 */
/* The change log, from which peers pull: every record appears once, in the order of its latest
 * local change. It is a linked list, so a change moves its record to the end in O(1). A sorted
 * array points to an anchor record at least every LOG_ANCHOR_SPACING records, so a reader finds a
 * position without walking the list. Internal to the store. */
#pragma once

#include "store/record.h"

#define LOG_ANCHOR_SPACING 256

struct log_anchor {
    uint64_t position;
    struct record *record;
};

struct log {
    struct record *oldest;
    struct record *newest;
    uint64_t last_position;
    struct log_anchor *anchors; /* By position. */
    size_t anchor_count;
    size_t anchor_count_max;
    size_t unanchored_count; /* Records appended since the last anchor. */
};

/* Frees the anchors, but not the records. */
void log_close(struct log *log);
/* Appends r at the next position. Cannot fail: if an anchor cannot be allocated, reads get
 * slower. */
void log_append(struct log *log, struct record *r);
void log_remove(struct log *log, struct record *r);
/* Returns the oldest record whose position is greater than `since`, or NULL. */
struct record *log_seek(const struct log *log, uint64_t since);
