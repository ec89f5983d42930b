/* SPDX-License-Identifier: Apache-2.0 */
/* The encodings of P-384 keys for Odyn's envelope. See envelope.h. */
#include "crypto/envelope.h"

#include "base/secret.h"
#include "crypto/mbed.h"

/* SEQUENCE { SEQUENCE { id-ecPublicKey, secp384r1 }, BIT STRING without unused bits { point } }. */
static const uint8_t der_head[] = { 0x30, 0x76, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86,
                                    0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x05, 0x2b,
                                    0x81, 0x04, 0x00, 0x22, 0x03, 0x62, 0x00 };

_Static_assert(sizeof(der_head) + ENVELOPE_POINT_BYTES == ENVELOPE_DER_BYTES, "one encoding");

bool envelope_public_equal(const struct envelope_public *a, const struct envelope_public *b) {
    return span_equal(envelope_public_span(a), envelope_public_span(b));
}

bool envelope_public_has_form(struct span der) {
    return der.len == ENVELOPE_DER_BYTES &&
           span_has_prefix(der, (struct span){ der_head, sizeof(der_head) }) &&
           der.ptr[sizeof(der_head)] == 0x04;
}

RC envelope_public_from_point(struct span sec1, struct envelope_public *out) {
    ENSURE(sec1.len == ENVELOPE_POINT_BYTES, MALFORMED);
    uint8_t der[ENVELOPE_DER_BYTES];
    memcpy(der, der_head, sizeof(der_head));
    memcpy(der + sizeof(der_head), sec1.ptr, sec1.len);
    return envelope_public_parse((struct span){ der, sizeof(der) }, out);
}

/* mbedTLS checks that the coordinates are below the prime and satisfy the curve equation. The
 * cofactor is 1, so every such point is in the group. */
RC envelope_public_parse(struct span der, struct envelope_public *out) {
    ENSURE(envelope_public_has_form(der), MALFORMED);
    AUTO(mbedtls_pk_free) mbedtls_pk_context parsed;
    mbedtls_pk_init(&parsed);
    TRY(mbed_key_parse_public(&parsed, der));
    memcpy(out->sec1, der.ptr + sizeof(der_head), sizeof(out->sec1));
    return OK;
}

void envelope_public_write(const struct envelope_public *key,
                           uint8_t der[static ENVELOPE_DER_BYTES]) {
    memcpy(der, der_head, sizeof(der_head));
    memcpy(der + sizeof(der_head), key->sec1, sizeof(key->sec1));
}

void envelope_key_close(struct envelope_key *key) {
    secret_close(&key->scalar);
    *key = (struct envelope_key){ 0 };
}
