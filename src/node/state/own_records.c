/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the encrypted records that the cluster keeps about itself (own_records.h). */
#include "state/own_records.h"

#include "auth_base/rules.h"
#include "state/moment.h"

#define CIPHERTEXT_BYTES (STATE_SEAL_BYTES + STATE_OWN_VALUE_BYTES_MAX)

RC state_own_key(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                 uint64_t namespace_id, struct xaes_key *out) {
    struct kdf_app derive;
    uint8_t bytes[KDF_DATA_KEY_BYTES];
    TRY(keys_ring_derive(ring, hash, namespace_id, &derive));
    struct rc rc = kdf_data_key(&derive, bytes);
    if (rc.err == E_OK) {
        xaes_key_init(out, bytes);
    }
    kdf_app_close(&derive);
    secret_wipe(bytes, sizeof(bytes));
    return rc;
}

/* Fills *out, which borrows `ciphertext`. */
static RC encrypt(const struct state_own *own, uint64_t namespace_id,
                  const struct state_own_write *write, uint8_t ciphertext[static CIPHERTEXT_BYTES],
                  struct store_write *out) {
    struct xaes_key data_key;
    const struct stored_value seal = { &data_key, namespace_id, write->key };
    ASSERT(write->value.len <= STATE_OWN_VALUE_BYTES_MAX);
    *out = (struct store_write){ .app_id = namespace_id,
                                 .key = write->key,
                                 .ciphertext = { ciphertext, STATE_SEAL_BYTES + write->value.len },
                                 .ttl_ms = write->ttl_ms,
                                 .now_unix_ms = own->now_unix_ms,
                                 .was_here = true };
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    TRY(state_own_key(own->shared->keys, own->secret_hash, namespace_id, &data_key));
    struct rc rc = stored_value_encrypt(&seal, write->value, ciphertext);
    xaes_key_close(&data_key);
    return rc;
}

RC state_own_put(const struct state_own *own, struct span key, struct span value) {
    uint8_t ciphertext[CIPHERTEXT_BYTES];
    struct store_write write = { 0 };
    struct store_written written;
    TRY(encrypt(own, AUTH_APP_ID_CLUSTER, &(struct state_own_write){ key, value, 0 }, ciphertext,
                &write));
    return state_store_put(own->shared->kv, &write, &written);
}

RC state_own_write(const struct state_own *own, const struct state_own_write *write,
                   struct store_stamp *stamp) {
    return state_own_write_in(own, AUTH_APP_ID_CLUSTER, write, stamp);
}

RC state_own_write_in(const struct state_own *own, uint64_t namespace_id,
                      const struct state_own_write *write, struct store_stamp *stamp) {
    uint8_t ciphertext[CIPHERTEXT_BYTES];
    struct store_write encrypted = { 0 };
    struct store_written written = { 0 };
    struct replica_state state;
    struct replica_now now;
    TRY(encrypt(own, namespace_id, write, ciphertext, &encrypted));
    struct store *store = state_lock_now(own->shared, &now);
    replica_own_state(own->shared->replica, store, &now, &state);
    struct rc rc = span_equal((struct span){ state.secret_hash, KEYS_HASH_BYTES },
                              (struct span){ own->secret_hash, KEYS_HASH_BYTES })
                       ? store_put(store, &encrypted, &written)
                       : ERR(AGAIN);
    state_store_unlock(own->shared->kv, true);
    *stamp = written.stamp;
    return rc;
}

RC state_own_read(struct state_store *kv, const struct stored_value *seal, uint64_t now_unix_ms,
                  struct arena *arena, struct span *value) {
    const struct state_store_query query = { .app_id = seal->app_id,
                                             .key = seal->key,
                                             .now_unix_ms = now_unix_ms,
                                             .ciphertext_bytes_max = SIZE_MAX };
    struct state_store_value found;
    TRY(state_store_get(kv, &query, arena, &found));
    ENSURE(found.ciphertext_len >= STATE_SEAL_BYTES, TRUNCATED);
    uint8_t *plain = found.ciphertext + XAES_NONCE_BYTES;
    TRY(stored_value_decrypt(seal, (struct span){ found.ciphertext, found.ciphertext_len }, plain));
    *value = (struct span){ plain, found.ciphertext_len - STATE_SEAL_BYTES };
    return OK;
}

RC state_own_get(const struct state_own *own, struct span key, struct arena *arena,
                 struct span *value) {
    struct xaes_key data_key;
    const struct stored_value seal = { &data_key, AUTH_APP_ID_CLUSTER, key };
    TRY(state_own_key(own->shared->keys, own->secret_hash, AUTH_APP_ID_CLUSTER, &data_key));
    struct rc rc = state_own_read(own->shared->kv, &seal, own->now_unix_ms, arena, value);
    xaes_key_close(&data_key);
    return rc;
}

uint64_t state_own_written_unix_ms(const struct state_own *own, struct span key) {
    enum { ARENA_BYTES = 16384 };
    const struct state_store_query query = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .key = key,
                                             .now_unix_ms = own->now_unix_ms,
                                             .ciphertext_bytes_max =
                                                 STATE_SEAL_BYTES + STATE_OWN_VALUE_BYTES_MAX };
    struct state_store_value value;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES);
    const struct rc rc = state_store_get(own->shared->kv, &query, &arena, &value);
    return rc.err == E_OK ? store_stamp_unix_ms(&value.stamp) : 0;
}
