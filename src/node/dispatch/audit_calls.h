/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the calls of applications and their owners into audit events. The functions run
 * on the call's worker. */
#pragma once

#include "audit/counter.h"
#include "dispatch/records.h"

static inline struct audit_event dispatch_audit_event(const struct dispatch_call *call,
                                                      enum audit_kind kind) {
    const struct dispatch_caller *caller = call->caller;
    return (struct audit_event){ .kind = kind,
                                 .app_id = caller->app_id,
                                 .wallet = caller->wallet,
                                 .instance_id = caller->instance_id,
                                 .version_id = caller->version_id,
                                 .method = call->method };
}

static inline void dispatch_audit_count(const struct dispatch_worker *worker,
                                        const struct audit_event *event) {
    if (!audit_counter_add(worker->counter, event)) {
        audit_add(worker->shared->audit, event);
    }
}

/* Counts a use of a path, a key or a secret, or with an empty name a call. Anybody can ask for a published key,
 * so such calls are not the application's. */
static inline void dispatch_audit_use(const struct dispatch_worker *worker,
                                      const struct dispatch_call *call, enum audit_kind kind,
                                      struct span name, uint32_t number) {
    if (worker->counter == NULL || call->is_unauthenticated) {
        return;
    }
    struct audit_event event = dispatch_audit_event(call, kind);
    event.name = name;
    event.number = number;
    dispatch_audit_count(worker, &event);
}

/* Counts a failed call or item of a batch, with the reason and the key or secret that the request names. */
void dispatch_audit_failure(const struct dispatch_worker *worker, const struct dispatch_call *call,
                            const ProtobufCMessage *request, const struct status *why);
