/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's lease on the internal records of its store (lease.h). */
#include "dispatch/lease.h"

#include "dispatch/call.h"

struct dispatch_proof dispatch_lease_ask(const struct dispatch_worker *worker, uint64_t now_ms) {
    struct dispatch_proof proof = { .asked_at_ms = now_ms };
    const struct store *store = state_store_lock(worker->shared->kv);
    proof.moment = replica_ask_absence(worker->shared->replica);
    memcpy(proof.incarnation, store_writer(store), sizeof(proof.incarnation));
    state_store_unlock(worker->shared->kv, false);
    return proof;
}

bool dispatch_lease_extend(struct dispatch_worker *worker, const struct dispatch_proof *proof) {
    struct replica_absence absence;
    if (proof->moment == 0) {
        return false;
    }
    (void)state_store_lock(worker->shared->kv);
    replica_prove_absence(worker->shared->replica, proof->moment, &absence);
    state_store_unlock(worker->shared->kv, false);
    if (absence.is_proven && proof->asked_at_ms >= worker->lease.held.asked_at_ms) {
        worker->lease.held = *proof;
    }
    return absence.is_proven;
}

bool dispatch_lease_holds(struct dispatch_worker *worker, uint64_t now_ms) {
    struct dispatch_lease *lease = &worker->lease;
    if (now_ms - lease->pending.asked_at_ms >= DISPATCH_LEASE_MS ||
        dispatch_lease_extend(worker, &lease->pending)) {
        lease->pending.moment = 0;
    }
    uint64_t age_ms = now_ms - lease->held.asked_at_ms;
    if (lease->held.moment == 0 || age_ms >= DISPATCH_LEASE_MS) {
        return false;
    }
    if (age_ms >= DISPATCH_LEASE_RENEW_MS && lease->pending.moment == 0) {
        lease->pending = dispatch_lease_ask(worker, now_ms);
        if (worker->ask_members != NULL) {
            worker->ask_members(worker->ctx);
        }
    }
    uint8_t incarnation[STORE_WRITER_BYTES];
    state_store_writer(worker->shared->kv, incarnation);
    return span_equal((struct span){ incarnation, sizeof(incarnation) },
                      (struct span){ lease->held.incarnation, sizeof(incarnation) });
}
