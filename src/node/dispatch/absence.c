/* SPDX-License-Identifier: Apache-2.0 */
/* Proves that a key is absent: before a call reports that, the node confirms with enough members
 * that it has missed no acknowledged write (src/core/replica/PROOF.md, section 9). */
#include <inttypes.h>

#include "dispatch/values.h"

static struct replica_absence prove(const struct dispatch_worker *worker,
                                    const struct dispatch_call *call) {
    struct replica_absence absence;
    (void)state_store_lock(worker->shared->kv);
    replica_prove_absence(worker->shared->replica, call->absence_moment, &absence);
    state_store_unlock(worker->shared->kv, false);
    return absence;
}

bool dispatch_has_proof(const struct dispatch_worker *worker, const struct dispatch_call *call) {
    return call->absence_moment != 0 && prove(worker, call).is_proven;
}

enum dispatch_outcome dispatch_seek_proof(struct dispatch_worker *worker,
                                          struct dispatch_call *call) {
    if (call->absence_moment == 0) {
        (void)state_store_lock(worker->shared->kv);
        call->absence_moment = replica_ask_absence(worker->shared->replica);
        state_store_unlock(worker->shared->kv, false);
        if (prove(worker, call).is_proven) {
            return DISPATCH_ANSWERED;
        }
    }
    if (!call->is_unproven) {
        call->awaited = DISPATCH_AWAITS_ABSENCE;
        return DISPATCH_WAITS;
    }
    const struct replica_absence absence = prove(worker, call);
    status_set(&call->why, STATUS_UNAVAILABLE,
               "the key has no value on this node, but only %" PRIu32 " of %" PRIu32
               " members confirmed in time that no write is missing",
               absence.asked_count, absence.needed_count);
    return DISPATCH_FAILED;
}
