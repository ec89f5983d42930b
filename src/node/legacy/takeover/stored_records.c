/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts, writes, reads and deletes the takeover's records in the replicated store. */
#include "takeover/stored_records.h"

#include <inttypes.h>

#include "auth_base/rules.h"
#include "crypto/random.h"
#include "state/own_records.h"

static RC encrypt_value(struct takeover_stored_records *stored_records,
                        const struct takeover_write *write, struct span *out) {
    const struct keys_app *keys = NULL;
    TRY(keys_apps_get(stored_records->keys, write->app_id, &keys));
    const struct stored_value seal = { &keys->seal, write->app_id, write->key };
    size_t len = STATE_SEAL_BYTES + write->value.len;
    uint8_t *ciphertext = arena_take(&stored_records->arena, len);
    ENSURE(ciphertext != NULL, NOMEM);
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    *out = (struct span){ ciphertext, len };
    return stored_value_encrypt(&seal, write->value, ciphertext);
}

static RC put(struct store *store, const struct store_write *write, bool is_first,
              struct store_written *written) {
    struct store_record record = { 0 };
    struct rc rc = store_get(store, write->app_id, write->key, write->now_unix_ms, &record);
    *written = (struct store_written){ 0 };
    ENSURE(!is_first || (rc.err == E_NOT_FOUND && store_stamp_is_none(&record.stamp)), EXISTS);
    return store_put(store, write, written);
}

RC takeover_stored_records_put(struct takeover_stored_records *stored_records,
                               const struct takeover_write *write, struct status *why) {
    struct state_store *kv = stored_records->shared->kv;
    struct store_write to = { .app_id = write->app_id,
                              .key = write->key,
                              .ttl_ms = write->ttl_ms,
                              .now_unix_ms = stored_records->now_unix_ms,
                              .was_here = true };
    struct store_written written;
    TRY(encrypt_value(stored_records, write, &to.ciphertext));
    struct store *store = state_store_lock(kv);
    struct rc rc = put(store, &to, write->is_first, &written);
    state_store_unlock(kv, rc.err == E_OK);
    if (rc.err == E_OK) {
        stored_records->last = written.stamp;
    } else if (written.refusal != STORE_REFUSED_NONE) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "app %" PRIu64 " exceeds a storage limit (%s): raise the limits of all nodes",
                   auth_app_is_taken(write->app_id) ? write->app_id & ~AUTH_APP_ID_TAKEN
                                                    : write->app_id,
                   store_refusal_name(written.refusal));
    }
    return rc;
}

RC takeover_stored_records_delete(struct takeover_stored_records *stored_records, uint64_t app_id,
                                  struct span key) {
    const struct store_write write = { .app_id = app_id,
                                       .key = key,
                                       .now_unix_ms = stored_records->now_unix_ms };
    struct store_written written = { 0 };
    TRY(state_store_delete(stored_records->shared->kv, &write, &written));
    stored_records->last = written.stamp;
    return OK;
}

RC takeover_stored_records_get(struct takeover_stored_records *stored_records, uint64_t app_id,
                               struct span key, struct span *value) {
    const struct keys_app *keys = NULL;
    TRY(keys_apps_get(stored_records->keys, app_id, &keys));
    const struct stored_value seal = { &keys->seal, app_id, key };
    return state_own_read(stored_records->shared->kv, &seal, stored_records->now_unix_ms,
                          &stored_records->arena, value);
}
