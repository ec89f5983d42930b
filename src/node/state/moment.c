/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the store's lock and reads the current time under it (moment.h). */
#include "state/moment.h"

#include "base/clock.h"
#include "crypto/random.h"

struct store *state_lock_now(const struct state_shared *shared, struct replica_now *now) {
    static _Thread_local struct random_nonces ahead; /* Saves a system call per lock. */
    if (random_nonce(&ahead, (uint8_t *)&now->random, sizeof(now->random)).err != E_OK) {
        now->random = UINT32_MAX; /* It is only used for retry jitter. */
    }
    struct store *store = state_store_lock(shared->kv);
    now->mono_ms = clock_mono_ms();
    now->unix_ms = state_clock_unix_ms(shared->clock, now->mono_ms);
    return store;
}
