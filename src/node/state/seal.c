/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts stored values with their app's data key (seal.h). */
#include "state/seal.h"

#define AAD_BYTES_MAX (8 + STORE_KEY_BYTES_MAX)

static RC write_aad(const struct state_seal *seal, struct writer *aad) {
    TRY(write_u64(aad, seal->app_id));
    return write_span(aad, seal->key);
}

RC state_seal_encrypt(const struct state_seal *seal, struct span value, uint8_t *out) {
    UNFILLED uint8_t aad_bytes[AAD_BYTES_MAX];
    struct writer aad = { aad_bytes, 0, sizeof(aad_bytes) };
    TRY(write_aad(seal, &aad));
    xaes_seal(seal->data_key, out, writer_span(&aad), value, out + XAES_NONCE_BYTES);
    return OK;
}

RC state_seal_decrypt(const struct state_seal *seal, struct span stored, uint8_t *out) {
    UNFILLED uint8_t aad_bytes[AAD_BYTES_MAX];
    struct writer aad = { aad_bytes, 0, sizeof(aad_bytes) };
    TRY(write_aad(seal, &aad));
    ENSURE(stored.len >= STATE_SEAL_BYTES, TRUNCATED);
    const struct span body = { stored.ptr + XAES_NONCE_BYTES, stored.len - XAES_NONCE_BYTES };
    return xaes_open(seal->data_key, stored.ptr, writer_span(&aad), body, out);
}

bool state_seal_is_good(const struct xaes_key *key, const struct store_remote *record,
                        uint8_t *scratch) {
    const struct state_seal seal = { key, record->app_id, record->key };
    return state_seal_decrypt(&seal, record->ciphertext, scratch).err == E_OK;
}
