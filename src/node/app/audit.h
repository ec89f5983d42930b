/* SPDX-License-Identifier: Apache-2.0 */
/* Drives the audit log from the controlling thread: it has the workers queue what they have counted, notices
 * changes of the voter set, and writes the queue to the store. Without AUDIT_LOG these functions do nothing. */
#pragma once

#include <uv.h>

#include "features/audit/writer.h"

struct node;

/* Embedded in the node; zero is closed. */
struct node_audit {
    struct audit_writer writer;
    uv_timer_t timer;
    uint64_t period_at_ms; /* When the counts were last collected. */
    uint64_t trim_at_ms;
    struct voter_set voters; /* As last logged. */
    uint64_t loss_number;    /* The last replica_loss_number whose gap is recorded. */
    bool is_flushing;
    atomic_uint flush_count; /* Workers that have not queued their last counts yet. */
};

/* Sets node->shared.audit. Call it once node->status exists, and before any other thread does. NOMEM, IO. */
RC node_audit_init(struct node *node);
/* Starts the timer, once the workers run. */
void node_audit_start(struct node *node);
/* For a node that is stopping: call it until it returns true. The store then has all counts. */
bool node_audit_flush(struct node *node);
/* Writes the last events, after all other threads have stopped. */
void node_audit_finish(struct node *node);
/* Call it when no module logs events any more. */
void node_audit_close(struct node *node);
