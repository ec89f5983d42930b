/* SPDX-License-Identifier: Apache-2.0 */
/* An application's internal records: its named keys and its secrets. They live in a second namespace
 * (record_internal_id) that the data methods cannot name. They are encrypted and replicated like values, under
 * a data key of their own, count against the app's quota, and are written only conditionally.
 *
 * Every function works for call->caller->app_id, on the call's worker. It returns ANSWERED, FAILED with
 * call->why set, or WAITS. After WAITS the method is called again, and repeats the same function call. Results
 * live in the call's arena. All fail with UNAVAILABLE while the node does not serve data, or cannot confirm
 * with a majority that its records are current. */
#pragma once

#include "audit/audit.h"
#include "dispatch/values.h"

/* The first byte of a record's key in the store. The name follows. */
enum dispatch_record_kind { DISPATCH_RECORD_KEY = 'k', DISPATCH_RECORD_SECRET = 's' };

struct dispatch_record_id {
    enum dispatch_record_kind kind;
    struct span name; /* At most NAMED_KEY_NAME_BYTES_MAX bytes. */
};

/* Returns true if the name is valid and has no prefix. Otherwise sets *why, which names `field`. */
bool dispatch_check_name(const char *field, struct span name, struct status *why);

/* Reads a record. A missing record is no failure: out->is_found is then false. With is_fresh, and for a
 * missing record, the result includes every write that was acknowledged before the call began. Otherwise it
 * may be DISPATCH_LEASE_MS old, and costs no round trip. */
enum dispatch_outcome dispatch_record_read(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const struct dispatch_record_id *id, bool is_fresh,
                                           struct dispatch_value *out);

struct dispatch_record {
    char *name;
    struct span plain;
};
struct dispatch_record_page {
    struct dispatch_record *records; /* In the byte order of their names. */
    size_t count;
    bool has_more; /* A page also ends early once its values exceed 1 MiB. It is then not empty. */
};
/* Lists the records of after->kind whose names sort after after->name, which may be empty. The list is
 * fresh, and leaves out records that expire. The caller checks the name. `limit` comes from the request:
 * INVALID_ARGUMENT as ListKeysRequest describes. */
enum dispatch_outcome dispatch_record_list(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const struct dispatch_record_id *after, uint32_t limit,
                                           struct dispatch_record_page *out);

enum dispatch_record_action {
    DISPATCH_RECORD_REFUSE, /* call->why is set. */
    DISPATCH_RECORD_KEEP,
    DISPATCH_RECORD_PUT, /* *next is set, and lives in the arena. */
    DISPATCH_RECORD_DELETE,
};
struct dispatch_record_change {
    struct dispatch_record_id id;
    /* Decides from the latest value, which may be missing. Runs again if another write came first. */
    enum dispatch_record_action (*decide)(const void *ctx, struct dispatch_call *call,
                                          const struct dispatch_value *latest, struct span *next);
    /* Sets the kind and the number of the audit event for a PUT. Returns false if the change is no event. */
    bool (*describe)(const struct dispatch_record_change *change,
                     const struct dispatch_value *latest, struct span next,
                     struct audit_event *event);
    const void *ctx;
    uint64_t ttl_ms; /* For PUT. 0: the record does not expire. */
    /* For a PUT that must succeed even if the quota is full. The caller bounds the record's growth. */
    bool ignores_quota;
    /* The app's other changes of keys wait for this one (priority.h). It must be the call's only change, and
     * idempotent: it is retried even if its outcome is unknown. */
    bool has_priority;
    struct span detail; /* Static; for the audit event. */
};
struct dispatch_record_changed {
    bool existed;         /* The record held a value before. */
    bool is_written;      /* False after KEEP. */
    struct span plain;    /* The record's value now; empty if it has none. */
    struct span previous; /* Its value before. */
};
/* Reads, decides and writes as one linearizable step. A call may change several records, one after the other.
 * On success a majority has the write, and so has every other responding member unless it took more than a
 * second. Has the errors of PutIf. A write that does not grow its record succeeds even if the quota is full. */
enum dispatch_outcome dispatch_record_change(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const struct dispatch_record_change *change,
                                             struct dispatch_record_changed *out);
/* A change is logged in the audit log once it is written. Call this when a call ends before that is known, so
 * that a caller cannot hide a change by disconnecting. Accepts NULL for records. */
void dispatch_record_audit_unsettled(const struct state_shared *shared,
                                     struct dispatch_record_call *records,
                                     const struct state_written *written);
