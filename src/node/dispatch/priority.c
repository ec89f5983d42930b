/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads an owner's claim to priority (priority.h). */
#include "dispatch/priority.h"

#include <inttypes.h>
#include <stdio.h>

#include "auth_base/rules.h"
#include "state/moment.h"
#include "state/own_records.h"

#define KEY_BYTES 32

static struct span key_of(const struct dispatch_call *call, char key[static KEY_BYTES]) {
    (void)snprintf(key, KEY_BYTES, "priority/%" PRIu64, call->caller->app_id);
    return span_str(key);
}

static RC claim(const struct state_shared *shared, struct span key) {
    struct replica_now now;
    struct replica_state state;
    struct store_stamp stamp;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    state_store_unlock(shared->kv, false);
    const struct state_own own = { shared, state.secret_hash, now.unix_ms };
    const struct state_own_write write = { key, SPAN_LIT("1"), DISPATCH_PRIORITY_MS };
    return state_own_write(&own, &write, &stamp);
}

void dispatch_priority_set(const struct state_shared *shared, const struct dispatch_call *call,
                           bool is_claimed) {
    char key[KEY_BYTES];
    struct store_written written;
    const struct store_write release = { .app_id = AUTH_APP_ID_CLUSTER,
                                         .key = key_of(call, key),
                                         .now_unix_ms = call->now_unix_ms,
                                         .was_here = true };
    const struct rc rc = is_claimed ? claim(shared, release.key)
                                    : state_store_delete(shared->kv, &release, &written);
    (void)rc.err; /* The change then competes like any other, or the claim expires. */
}

bool dispatch_priority_is_claimed(const struct state_shared *shared,
                                  const struct dispatch_call *call) {
    char key[KEY_BYTES];
    return state_store_holds(shared->kv, AUTH_APP_ID_CLUSTER, key_of(call, key), call->now_unix_ms);
}
