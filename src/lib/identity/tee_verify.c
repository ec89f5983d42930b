/* SPDX-License-Identifier: Apache-2.0 */
/* The node's side of identity/tee.h. Only this side decrypts, and libnovakms does not link it. */
#include "identity/binding.h"
#include "identity/tee.h"

/* Returns the key that the proof in value is from. */
static RC open_proof(const mbedtls_x509_crt *crt, struct span value,
                     const struct envelope_key *offered, struct envelope_public *key) {
    struct reader r = { value.ptr, value.len };
    struct span point = SPAN_EMPTY;
    struct span nonce = SPAN_EMPTY;
    char expected[IDENTITY_TEE_TEXT_BYTES + 1];
    uint8_t text[IDENTITY_TEE_TEXT_BYTES];
    TRY(read_span(&r, ENVELOPE_POINT_BYTES, &point));
    TRY(read_span(&r, ENVELOPE_NONCE_BYTES, &nonce));
    ENSURE(r.len == IDENTITY_TEE_CIPHERTEXT_BYTES, MALFORMED);
    TRY(identity_tee_text(crt, expected));
    TRY(envelope_public_from_point(point, key));
    const struct envelope envelope = { .own = offered, .peer = key, .nonce = nonce.ptr };
    TRY(envelope_open(&envelope, (struct span){ r.ptr, r.len }, text));
    ENSURE(span_equal((struct span){ text, sizeof(text) }, span_str(expected)), BAD_AUTH);
    return OK;
}

RC identity_tee_verify(const mbedtls_x509_crt *crt, const struct envelope_key *offered,
                       struct identity_tee_peer *out) {
    *out = (struct identity_tee_peer){ .state = IDENTITY_TEE_ABSENT };
    struct span value = SPAN_EMPTY;
    struct envelope_public key;
    struct rc rc = identity_find_extension(crt, identity_tee_proof_oid_der, &value);
    if (rc.err == E_NOT_FOUND) {
        return OK;
    }
    rc = rc.err == E_OK ? open_proof(crt, value, offered, &key) : rc;
    if (rc.err != E_OK) {
        out->state = IDENTITY_TEE_INVALID;
        return rc.err == E_NOMEM || rc.err == E_CRYPTO ? rc : OK;
    }
    out->state = IDENTITY_TEE_PROVEN;
    envelope_public_write(&key, out->key_der);
    return OK;
}
