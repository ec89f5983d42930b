/* SPDX-License-Identifier: Apache-2.0 */
/* Counts repeats of audit events, so that the log gets the first occurrence soon and then one count per period.
 * Counting a known event is one lookup in a hash table: it takes no lock, allocates nothing and reads no clock.
 *
 * Each application has its own budget of memory for each kind of event. An event over the budget is counted as
 * AUDIT_DROPPED of its instance and method. An event is forgotten after a period without repeats. One owner
 * thread. */
#pragma once

#include "audit/audit.h"
#include "base/err.h"

/* The budget of one application and kind: about 500 events with short names. */
#define AUDIT_COUNTER_SHARE_BYTES ((size_t)80 * 1024)
/* While all applications together use more than this, the budget is AUDIT_COUNTER_RESERVE_BYTES. */
#define AUDIT_COUNTER_BYTES_MAX ((size_t)8 * 1024 * 1024)
#define AUDIT_COUNTER_RESERVE_BYTES ((size_t)2048)

struct audit_counter; /* Opaque. */

/* Receives an event, which is borrowed, and the number of its occurrences since it was last received. */
typedef void audit_counter_fn(void *ctx, const struct audit_event *event, uint64_t count);

/* Creates a counter that the caller owns; *out is NULL on error. NOMEM, IO. */
RC audit_counter_init(struct audit_counter **out);
/* Discards the counts, frees *counter and sets it to NULL. Accepts NULL in *counter. */
void audit_counter_close(struct audit_counter **counter);

/* Counts one occurrence. Copies the event if it is new. Returns false if there was no memory even to count it as
 * dropped. */
bool audit_counter_add(struct audit_counter *counter, const struct audit_event *event);
/* Reports the events that are new since the last call, oldest first. */
void audit_counter_report_new(struct audit_counter *counter, audit_counter_fn *report, void *ctx);
/* Ends a period: reports all counts, and forgets the events that did not occur in it. */
void audit_counter_report_all(struct audit_counter *counter, audit_counter_fn *report, void *ctx);
