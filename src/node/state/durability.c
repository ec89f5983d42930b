/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether a write has met its durability level, and records the waits (durability.h). */
#include "state/durability.h"

const struct histogram_scale state_durability_scale = {
    .units_per_second = 1000,
    .bound_count = 9,
    .bounds = { 1, 3, 10, 30, 100, 300, 1000, 3000, 10000 },
};

bool state_is_durable(const struct replica *replica, const struct store *store,
                      const struct state_written *written, uint32_t *ack_count) {
    *ack_count = replica_acks(replica, &written->stamp);
    if (written->durability != NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL &&
        !store_covers(store, &written->stamp)) {
        return false; /* The store was reset after the write. */
    }
    switch (written->durability) {
    case NOVAKMS__V1__DURABILITY__DURABILITY_ONE_PEER:
        return *ack_count >= 1;
    case NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM:
        return replica_has_quorum(replica, &written->stamp);
    case NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL:
    case _NOVAKMS__V1__DURABILITY_IS_INT_SIZE:
        break;
    }
    return true;
}

void state_durability_count(struct state_durability_stats *stats, uint64_t waited_ms, bool is_met) {
    if (is_met) {
        histogram_add_shared(&stats->waits, &state_durability_scale, waited_ms);
    } else {
        atomic_fetch_add_explicit(&stats->failed_count, 1, memory_order_relaxed);
    }
}
