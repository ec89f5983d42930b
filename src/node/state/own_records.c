/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the encrypted records that the cluster keeps about itself (own_records.h). */
#include "state/own_records.h"

#include "auth_base/rules.h"
#include "state/moment.h"

#define CIPHERTEXT_BYTES (SERVICE_SEAL_BYTES + SERVICE_OWN_VALUE_BYTES_MAX)

RC service_own_key(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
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
static RC encrypt(const struct service_own *own, uint64_t namespace_id,
                  const struct service_own_write *write,
                  uint8_t ciphertext[static CIPHERTEXT_BYTES], struct store_write *out) {
    struct xaes_key data_key;
    const struct service_seal seal = { &data_key, namespace_id, write->key };
    ASSERT(write->value.len <= SERVICE_OWN_VALUE_BYTES_MAX);
    *out =
        (struct store_write){ .app_id = namespace_id,
                              .key = write->key,
                              .ciphertext = { ciphertext, SERVICE_SEAL_BYTES + write->value.len },
                              .ttl_ms = write->ttl_ms,
                              .now_unix_ms = own->now_unix_ms,
                              .was_here = true };
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    TRY(service_own_key(own->shared->keys, own->secret_hash, namespace_id, &data_key));
    struct rc rc = service_seal_encrypt(&seal, write->value, ciphertext);
    xaes_key_close(&data_key);
    return rc;
}

RC service_own_put(const struct service_own *own, struct span key, struct span value) {
    uint8_t ciphertext[CIPHERTEXT_BYTES];
    struct store_write write = { 0 };
    struct store_written written;
    TRY(encrypt(own, AUTH_APP_ID_CLUSTER, &(struct service_own_write){ key, value, 0 }, ciphertext,
                &write));
    return service_kv_put(own->shared->kv, &write, &written);
}

RC service_own_write(const struct service_own *own, const struct service_own_write *write,
                     struct store_stamp *stamp) {
    return service_own_write_in(own, AUTH_APP_ID_CLUSTER, write, stamp);
}

RC service_own_write_in(const struct service_own *own, uint64_t namespace_id,
                        const struct service_own_write *write, struct store_stamp *stamp) {
    uint8_t ciphertext[CIPHERTEXT_BYTES];
    struct store_write encrypted = { 0 };
    struct store_written written = { 0 };
    struct replica_state state;
    struct replica_now now;
    TRY(encrypt(own, namespace_id, write, ciphertext, &encrypted));
    struct store *store = service_lock_now(own->shared, &now);
    replica_own_state(own->shared->replica, store, &now, &state);
    struct rc rc = span_equal((struct span){ state.secret_hash, KEYS_HASH_BYTES },
                              (struct span){ own->secret_hash, KEYS_HASH_BYTES })
                       ? store_put(store, &encrypted, &written)
                       : ERR(AGAIN);
    service_kv_unlock(own->shared->kv, true);
    *stamp = written.stamp;
    return rc;
}

RC service_own_read(struct service_kv *kv, const struct service_seal *seal, uint64_t now_unix_ms,
                    struct arena *arena, struct span *value) {
    const struct service_kv_query query = { .app_id = seal->app_id,
                                            .key = seal->key,
                                            .now_unix_ms = now_unix_ms,
                                            .ciphertext_bytes_max = SIZE_MAX };
    struct service_kv_value found;
    TRY(service_kv_get(kv, &query, arena, &found));
    ENSURE(found.ciphertext_len >= SERVICE_SEAL_BYTES, TRUNCATED);
    uint8_t *plain = found.ciphertext + XAES_NONCE_BYTES;
    TRY(service_seal_decrypt(seal, (struct span){ found.ciphertext, found.ciphertext_len }, plain));
    *value = (struct span){ plain, found.ciphertext_len - SERVICE_SEAL_BYTES };
    return OK;
}

RC service_own_get(const struct service_own *own, struct span key, struct arena *arena,
                   struct span *value) {
    struct xaes_key data_key;
    const struct service_seal seal = { &data_key, AUTH_APP_ID_CLUSTER, key };
    TRY(service_own_key(own->shared->keys, own->secret_hash, AUTH_APP_ID_CLUSTER, &data_key));
    struct rc rc = service_own_read(own->shared->kv, &seal, own->now_unix_ms, arena, value);
    xaes_key_close(&data_key);
    return rc;
}

uint64_t service_own_written_unix_ms(const struct service_own *own, struct span key) {
    enum { ARENA_BYTES = 16384 };
    const struct service_kv_query query = { .app_id = AUTH_APP_ID_CLUSTER,
                                            .key = key,
                                            .now_unix_ms = own->now_unix_ms,
                                            .ciphertext_bytes_max =
                                                SERVICE_SEAL_BYTES + SERVICE_OWN_VALUE_BYTES_MAX };
    struct service_kv_value value;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES);
    const struct rc rc = service_kv_get(own->shared->kv, &query, &arena, &value);
    return rc.err == E_OK ? store_stamp_unix_ms(&value.stamp) : 0;
}
