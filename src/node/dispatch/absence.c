/* SPDX-License-Identifier: Apache-2.0 */
/* Proves that a key is absent: before a call reports that, the node confirms with enough members
 * that it has missed no acknowledged write (src/core/replica/PROOF.md, section 9). */
#include <inttypes.h>

#include "dispatch/values.h"

static struct replica_absence prove(const struct service_worker *worker,
                                    const struct service_call *call) {
    struct replica_absence absence;
    (void)service_kv_lock(worker->shared->kv);
    replica_prove_absence(worker->shared->replica, call->absence_moment, &absence);
    service_kv_unlock(worker->shared->kv, false);
    return absence;
}

bool service_has_proof(const struct service_worker *worker, const struct service_call *call) {
    return call->absence_moment != 0 && prove(worker, call).is_proven;
}

enum service_outcome service_seek_proof(struct service_worker *worker, struct service_call *call) {
    if (call->absence_moment == 0) {
        (void)service_kv_lock(worker->shared->kv);
        call->absence_moment = replica_ask_absence(worker->shared->replica);
        service_kv_unlock(worker->shared->kv, false);
        if (prove(worker, call).is_proven) {
            return SERVICE_ANSWERED;
        }
    }
    if (!call->is_unproven) {
        call->awaited = SERVICE_AWAITS_ABSENCE;
        return SERVICE_WAITS;
    }
    const struct replica_absence absence = prove(worker, call);
    status_set(&call->why, STATUS_UNAVAILABLE,
               "the key has no value on this node, but only %" PRIu32 " of %" PRIu32
               " members confirmed in time that no write is missing",
               absence.asked_count, absence.needed_count);
    return SERVICE_FAILED;
}
