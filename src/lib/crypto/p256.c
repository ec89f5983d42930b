/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 on top of curves.h. See p256.h. */
#include "crypto/p256.h"

#include "crypto/curves.h"

#define SCALAR_BYTES (P256_SIGNATURE_BYTES / 2)

RC p256_public(const uint8_t key[static P256_KEY_BYTES], uint8_t out[static P256_POINT_BYTES]) {
    ENSURE(curves_p256_is_key(key), INVALID);
    return curves_p256_multiply(key, NULL, out);
}

/* Replaces s with n - s if that is smaller. Both are valid and public, but many verifiers accept only the
 * smaller one. */
static void lower_s(uint8_t s[static SCALAR_BYTES]) {
    uint8_t negated[SCALAR_BYTES];
    int borrow = 0;
    for (size_t i = SCALAR_BYTES; i > 0; i--) {
        const int difference = curves_p256_order[i - 1] - s[i - 1] - borrow;
        negated[i - 1] = (uint8_t)difference;
        borrow = difference < 0 ? 1 : 0;
    }
    if (span_compare((struct span){ negated, SCALAR_BYTES }, (struct span){ s, SCALAR_BYTES }) <
        0) {
        memcpy(s, negated, SCALAR_BYTES);
    }
}

/* Converts the next DER INTEGER to SCALAR_BYTES bytes. */
static RC read_scalar(struct reader *r, uint8_t out[static SCALAR_BYTES]) {
    struct span head = SPAN_EMPTY;
    struct span digits = SPAN_EMPTY;
    TRY(read_span(r, 2, &head));
    TRY(read_span(r, head.ptr[1], &digits));
    size_t used_len =
        digits.len < SCALAR_BYTES ? digits.len : SCALAR_BYTES; /* Without the sign byte. */
    memset(out, 0, SCALAR_BYTES - used_len);
    memcpy(out + SCALAR_BYTES - used_len, digits.ptr + digits.len - used_len, used_len);
    return OK;
}

RC p256_sign(const uint8_t key[static P256_KEY_BYTES],
             const uint8_t digest[static P256_DIGEST_BYTES],
             uint8_t out[static P256_SIGNATURE_BYTES]) {
    uint8_t der[CURVES_P256_SIGNATURE_BYTES_MAX];
    size_t len = 0;
    ENSURE(curves_p256_is_key(key), CRYPTO);
    TRY(curves_p256_sign(key, (struct span){ digest, P256_DIGEST_BYTES }, der, &len));
    struct reader numbers = { der + 2, len - 2 }; /* The content of the SEQUENCE. */
    TRY(read_scalar(&numbers, out));
    TRY(read_scalar(&numbers, out + SCALAR_BYTES));
    lower_s(out + SCALAR_BYTES);
    return OK;
}
