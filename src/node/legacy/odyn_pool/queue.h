/* SPDX-License-Identifier: Apache-2.0 */
/* A bounded, fair queue: it serves apps round-robin, one entry per app and round. pool.h describes the
 * policy. The queue does not own its entries. One owner thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct odyn_queue; /* Opaque. */
struct odyn_app;   /* Opaque. */

/* Embedded in the queued object. The caller sets the first three fields and zeroes the rest. */
struct odyn_entry {
    uint64_t app_id;
    size_t bytes;
    bool is_finishing;    /* Completes a call whose work is done, so it has priority. */
    struct odyn_app *app; /* NULL: not in the queue. */
    struct odyn_entry *next;
    struct odyn_entry *prev;
};

/* Creates a queue that the caller owns; *out is NULL on error. NOMEM. */
RC odyn_queue_init(struct odyn_queue **out, uint32_t count_max, size_t bytes_max);
/* Frees *queue, but not its entries, and sets it to NULL. Accepts NULL. */
void odyn_queue_close(struct odyn_queue **queue);

/* Appends entry. If the queue is full, evicts the newest entries of an app that has more queued than
 * entry's app would have, and returns them in *dropped, linked by next. Returns QUOTA, and changes
 * nothing, if there is no such app. */
RC odyn_queue_push(struct odyn_queue *queue, struct odyn_entry *entry, struct odyn_entry **dropped);
/* Removes and returns the next entry, or NULL if the queue is empty. */
struct odyn_entry *odyn_queue_pop(struct odyn_queue *queue);
/* Removes entry, which must be in the queue. */
void odyn_queue_remove(struct odyn_queue *queue, struct odyn_entry *entry);
