/* SPDX-License-Identifier: Apache-2.0 */
#include "service/own_records.h"

#include "base/auth_rules.h"

/* The caller closes *out after a success. */
static RC derive_key(const struct service_own *own, struct xaes_key *out) {
    struct kdf_app derive;
    uint8_t bytes[KDF_DATA_KEY_BYTES];
    TRY(keys_ring_derive(own->shared->keys, own->secret_hash, AUTH_APP_ID_CLUSTER, &derive));
    struct rc rc = kdf_data_key(&derive, bytes);
    if (rc.err == E_OK) {
        xaes_key_init(out, bytes);
    }
    kdf_app_close(&derive);
    secret_wipe(bytes, sizeof(bytes));
    return rc;
}

RC service_own_put(const struct service_own *own, struct span key, struct span value) {
    uint8_t ciphertext[SERVICE_SEAL_BYTES + SERVICE_OWN_VALUE_BYTES_MAX];
    uint8_t aad_bytes[SERVICE_AAD_BYTES_MAX];
    struct writer aad = { aad_bytes, 0, sizeof(aad_bytes) };
    struct xaes_key data_key;
    struct store_written written;
    ASSERT(value.len <= SERVICE_OWN_VALUE_BYTES_MAX);
    TRY(service_seal_aad(AUTH_APP_ID_CLUSTER, key, &aad));
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    TRY(derive_key(own, &data_key));
    xaes_seal(&data_key, ciphertext, writer_span(&aad), value, ciphertext + XAES_NONCE_BYTES);
    xaes_key_close(&data_key);
    const struct store_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .key = key,
                                       .ciphertext = { ciphertext, SERVICE_SEAL_BYTES + value.len },
                                       .now_unix_ms = own->now_unix_ms,
                                       .was_here = true };
    return service_kv_put(own->shared->kv, &write, &written);
}

RC service_own_get(const struct service_own *own, struct span key, struct arena *arena,
                   struct span *value) {
    const struct service_kv_query query = { .app_id = AUTH_APP_ID_CLUSTER,
                                            .key = key,
                                            .now_unix_ms = own->now_unix_ms,
                                            .ciphertext_bytes_max = SIZE_MAX };
    struct service_kv_value found;
    struct xaes_key data_key;
    TRY(service_kv_get(own->shared->kv, &query, arena, &found));
    ENSURE(found.ciphertext_len >= SERVICE_SEAL_BYTES, TRUNCATED);
    const struct store_remote record = { .app_id = AUTH_APP_ID_CLUSTER,
                                         .key = key,
                                         .ciphertext = { found.ciphertext, found.ciphertext_len } };
    uint8_t *plain = arena_take(arena, found.ciphertext_len);
    ENSURE(plain != NULL, NOMEM);
    TRY(derive_key(own, &data_key));
    bool is_good = service_seal_is_good(&data_key, &record, plain);
    xaes_key_close(&data_key);
    ENSURE(is_good, BAD_AUTH);
    *value = (struct span){ plain, found.ciphertext_len - SERVICE_SEAL_BYTES };
    return OK;
}
