/* SPDX-License-Identifier: Apache-2.0 */
/* Who is next at Odyn: a queue that serves apps in rounds, one entry for each. For
 * odyn/pool.c, whose header says the rules. Knows nothing of what it queues. One owner. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct odyn_queue; /* Opaque. */
struct odyn_app;   /* Opaque. */

/* Embedded in what waits. The caller fills the first three; zero the rest. */
struct odyn_entry {
    uint64_t app_id;
    size_t bytes;
    bool is_finishing;    /* Ends a call that has had its work done: goes first. */
    struct odyn_app *app; /* NULL: not in the queue. */
    struct odyn_entry *next;
    struct odyn_entry *prev;
};

/* Gives *out, NULL on error. NOMEM. */
RC odyn_queue_init(struct odyn_queue **out, uint32_t count_max, size_t bytes_max);
/* Takes *queue, sets NULL. Accepts NULL in it. Entries are the caller's. */
void odyn_queue_close(struct odyn_queue **queue);

/* Appends entry. To make room for it, entries of one app that has more than this one's would then
 * have are taken out, the newest first: *dropped lends them, linked by next. QUOTA when nobody has
 * more; then nothing changes. */
RC odyn_queue_push(struct odyn_queue *queue, struct odyn_entry *entry, struct odyn_entry **dropped);
/* Takes out whose turn it is. NULL when nothing waits. */
struct odyn_entry *odyn_queue_pop(struct odyn_queue *queue);
/* Takes out entry, which is in the queue. */
void odyn_queue_remove(struct odyn_queue *queue, struct odyn_entry *entry);
