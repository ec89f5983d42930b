/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and verifies the signatures of named keys. See signature.h. */
#include "formats/signature.h"

#include <mbedtls/pk.h>
#include <sodium.h>

#include "crypto/mbed.h"
#include "formats/public_key.h"

#define SCALAR_BYTES ((size_t)32)
#define DER_SEQUENCE 0x30
#define DER_INTEGER 0x02

/* Appends a scalar as a DER INTEGER, which is signed and has no redundant leading zero. */
static RC write_integer(struct writer *der, const uint8_t *scalar) {
    struct span digits = { scalar, SCALAR_BYTES };
    while (digits.len > 1 && digits.ptr[0] == 0) {
        digits = (struct span){ digits.ptr + 1, digits.len - 1 };
    }
    const bool needs_zero = digits.ptr[0] >= 0x80;
    TRY(write_u8(der, DER_INTEGER));
    TRY(write_u8(der, (uint8_t)(digits.len + (needs_zero ? 1 : 0))));
    if (needs_zero) {
        TRY(write_u8(der, 0));
    }
    return write_span(der, digits);
}

RC signature_write_der(enum named_key_type type, struct span raw, struct writer *der) {
    ENSURE(type == NAMED_KEY_SECP256K1 || type == NAMED_KEY_P256, INVALID);
    ENSURE(raw.len >= 2 * SCALAR_BYTES, MALFORMED);
    TRY(write_u8(der, DER_SEQUENCE));
    TRY(write_u8(der, 0));
    TRY(write_integer(der, raw.ptr));
    TRY(write_integer(der, raw.ptr + SCALAR_BYTES));
    der->ptr[1] = (uint8_t)(der->len - 2);
    return OK;
}

static RC verify_ecdsa(struct span spki, struct span digest, struct span signature) {
    AUTO(mbedtls_pk_free) mbedtls_pk_context context;
    mbedtls_pk_init(&context);
    ENSURE(mbed_key_parse_public(&context, spki).err == E_OK, CRYPTO);
    const int failed = mbedtls_pk_verify(&context, MBEDTLS_MD_SHA256, digest.ptr, digest.len,
                                         signature.ptr, signature.len);
    ENSURE(!mbed_is_out_of_memory(failed), CRYPTO);
    return failed == 0 ? OK : ERR(BAD_AUTH);
}

RC signature_verify(enum named_key_type type, struct span key, struct span input,
                    struct span signature) {
    struct public_key_spki spki;
    TRY(public_key_to_spki(type, key, &spki));
    if (type != NAMED_KEY_ED25519) {
        return verify_ecdsa((struct span){ spki.bytes, spki.len }, input, signature);
    }
    ENSURE(sodium_init() >= 0, CRYPTO);
    ENSURE(signature.len == crypto_sign_ed25519_BYTES, BAD_AUTH);
    ENSURE(crypto_sign_ed25519_verify_detached(signature.ptr, input.ptr, input.len, key.ptr) == 0,
           BAD_AUTH);
    return OK;
}
