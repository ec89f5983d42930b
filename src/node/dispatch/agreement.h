/* SPDX-License-Identifier: Apache-2.0 */
/* Connects a call to the consensus protocol (core/consensus). A method that has to wait is called
 * again from its start, so the call keeps the result of each operation in its arena and finds it
 * there the next time. All functions run on the call's worker, and take the store's lock unless
 * they say otherwise. */
#pragma once

#include "dispatch/call.h"

/* One operation of a call. */
struct dispatch_agreement {
    struct dispatch_agreement *next;
    enum consensus_kind kind;
    struct span key;         /* In the arena. */
    struct consensus_op *op; /* NULL once the result is collected. */
    struct consensus_result result;
    struct state_store_value value; /* The value found; encrypted until is_plain. */
    bool is_plain;
};

/* Returns true if the call's newest operation has no result yet. Accepts NULL. Takes no lock. */
static inline bool dispatch_agreement_is_open(const struct dispatch_agreement *newest) {
    return newest != NULL && newest->op != NULL;
}
/* Returns true if that operation is a write, open or not. Accepts NULL. Takes no lock. */
static inline bool dispatch_agreement_is_write(const struct dispatch_agreement *newest) {
    return newest != NULL && newest->kind != CONSENSUS_GET;
}
/* Ends an open operation, giving up if it is not complete. Copies its result, and a value that it found
 * into the arena. Sets written->may_be_written unless it is certain that nothing was written. Must be
 * called for every open operation before the call ends. */
void dispatch_agreement_collect(const struct state_shared *shared, struct arena *arena,
                                struct dispatch_agreement *open, struct state_written *written);
