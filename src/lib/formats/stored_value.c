/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts stored values with their app's data key (stored_value.h). */
#include "formats/stored_value.h"

#define AAD_BYTES_MAX (8 + STORE_KEY_BYTES_MAX)

static RC write_aad(const struct stored_value *record, struct writer *aad) {
    TRY(write_u64(aad, record->app_id));
    return write_span(aad, record->key);
}

RC stored_value_encrypt(const struct stored_value *record, struct span value, uint8_t *out) {
    UNFILLED uint8_t aad_bytes[AAD_BYTES_MAX];
    struct writer aad = { aad_bytes, 0, sizeof(aad_bytes) };
    TRY(write_aad(record, &aad));
    xaes_seal(record->data_key, out, writer_span(&aad), value, out + XAES_NONCE_BYTES);
    return OK;
}

RC stored_value_decrypt(const struct stored_value *record, struct span stored, uint8_t *out) {
    UNFILLED uint8_t aad_bytes[AAD_BYTES_MAX];
    struct writer aad = { aad_bytes, 0, sizeof(aad_bytes) };
    TRY(write_aad(record, &aad));
    ENSURE(stored.len >= STORED_VALUE_OVERHEAD_BYTES, TRUNCATED);
    const struct span body = { stored.ptr + XAES_NONCE_BYTES, stored.len - XAES_NONCE_BYTES };
    return xaes_open(record->data_key, stored.ptr, writer_span(&aad), body, out);
}
