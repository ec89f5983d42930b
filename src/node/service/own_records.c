/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the encrypted records that the cluster keeps about itself (own_records.h). */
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
    struct xaes_key data_key;
    const struct service_seal seal = { &data_key, AUTH_APP_ID_CLUSTER, key };
    struct store_written written;
    ASSERT(value.len <= SERVICE_OWN_VALUE_BYTES_MAX);
    TRY(random_bytes(ciphertext, XAES_NONCE_BYTES));
    TRY(derive_key(own, &data_key));
    struct rc rc = service_seal_encrypt(&seal, value, ciphertext);
    xaes_key_close(&data_key);
    TRY(rc);
    const struct store_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .key = key,
                                       .ciphertext = { ciphertext, SERVICE_SEAL_BYTES + value.len },
                                       .now_unix_ms = own->now_unix_ms,
                                       .was_here = true };
    return service_kv_put(own->shared->kv, &write, &written);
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
    TRY(derive_key(own, &data_key));
    struct rc rc = service_own_read(own->shared->kv, &seal, own->now_unix_ms, arena, value);
    xaes_key_close(&data_key);
    return rc;
}
