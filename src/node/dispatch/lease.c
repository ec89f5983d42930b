/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's lease on the internal records of its store (lease.h). */
#include "dispatch/lease.h"

#include "dispatch/call.h"

struct service_proof service_lease_ask(const struct service_worker *worker, uint64_t now_ms) {
    struct service_proof proof = { .asked_at_ms = now_ms };
    const struct store *store = service_kv_lock(worker->shared->kv);
    proof.moment = replica_ask_absence(worker->shared->replica);
    memcpy(proof.incarnation, store_writer(store), sizeof(proof.incarnation));
    service_kv_unlock(worker->shared->kv, false);
    return proof;
}

bool service_lease_extend(struct service_worker *worker, const struct service_proof *proof) {
    struct replica_absence absence;
    if (proof->moment == 0) {
        return false;
    }
    (void)service_kv_lock(worker->shared->kv);
    replica_prove_absence(worker->shared->replica, proof->moment, &absence);
    service_kv_unlock(worker->shared->kv, false);
    if (absence.is_proven && proof->asked_at_ms >= worker->lease.held.asked_at_ms) {
        worker->lease.held = *proof;
    }
    return absence.is_proven;
}

bool service_lease_holds(struct service_worker *worker, uint64_t now_ms) {
    struct service_lease *lease = &worker->lease;
    if (now_ms - lease->pending.asked_at_ms >= SERVICE_LEASE_MS ||
        service_lease_extend(worker, &lease->pending)) {
        lease->pending.moment = 0;
    }
    uint64_t age_ms = now_ms - lease->held.asked_at_ms;
    if (lease->held.moment == 0 || age_ms >= SERVICE_LEASE_MS) {
        return false;
    }
    if (age_ms >= SERVICE_LEASE_RENEW_MS && lease->pending.moment == 0) {
        lease->pending = service_lease_ask(worker, now_ms);
        if (worker->ask_members != NULL) {
            worker->ask_members(worker->ctx);
        }
    }
    uint8_t incarnation[STORE_WRITER_BYTES];
    service_kv_writer(worker->shared->kv, incarnation);
    return span_equal((struct span){ incarnation, sizeof(incarnation) },
                      (struct span){ lease->held.incarnation, sizeof(incarnation) });
}
