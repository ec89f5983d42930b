/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 on top of those functions of mbedTLS that lib/accel speeds up. See p256.h. */
#include "crypto/p256.h"

#include <mbedtls/asn1.h>
#include <mbedtls/ecdsa.h>
#include <mbedtls/version.h>

#include "crypto/random.h"

#define SCALAR_BYTES (P256_SIGNATURE_BYTES / 2)

RC p256_public(const uint8_t key[static P256_KEY_BYTES], uint8_t out[static P256_POINT_BYTES]) {
    AUTO(mbedtls_ecp_group_free) mbedtls_ecp_group group;
    AUTO(mbedtls_ecp_point_free) mbedtls_ecp_point point;
    AUTO(mbedtls_mpi_free) mbedtls_mpi scalar; /* mbedtls_mpi_free wipes. */
    mbedtls_ecp_group_init(&group);
    mbedtls_ecp_point_init(&point);
    mbedtls_mpi_init(&scalar);
    ENSURE(mbedtls_ecp_group_load(&group, MBEDTLS_ECP_DP_SECP256R1) == 0, CRYPTO);
    ENSURE(mbedtls_mpi_read_binary(&scalar, key, P256_KEY_BYTES) == 0, CRYPTO);
    /* This check only compares, so a lack of memory cannot make a valid key look invalid. */
    ENSURE(mbedtls_ecp_check_privkey(&group, &scalar) == 0, INVALID);
    ENSURE(mbedtls_ecp_mul(&group, &point, &scalar, &group.G, random_mbedtls, NULL) == 0, CRYPTO);
    size_t len = 0;
    ENSURE(mbedtls_ecp_point_write_binary(&group, &point, MBEDTLS_ECP_PF_UNCOMPRESSED, &len, out,
                                          P256_POINT_BYTES) == 0,
           CRYPTO);
    return OK;
}

/* Converts the DER INTEGER at *at to SCALAR_BYTES bytes, and advances *at. */
static RC read_scalar(uint8_t **at, const uint8_t *end, uint8_t *out) {
    size_t len = 0;
    ENSURE(mbedtls_asn1_get_tag(at, end, &len, MBEDTLS_ASN1_INTEGER) == 0, CRYPTO);
    size_t used_len = len < SCALAR_BYTES ? len : SCALAR_BYTES; /* Without the sign byte. */
    *at += len;
    memset(out, 0, SCALAR_BYTES - used_len);
    memcpy(out + SCALAR_BYTES - used_len, *at - used_len, used_len);
    return OK;
}

/* Replaces s with n - s if that is smaller. Both are valid and public, but many verifiers accept only the
 * smaller one. */
static void lower_s(uint8_t s[static SCALAR_BYTES]) {
    static const uint8_t order[SCALAR_BYTES] = { 0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00,
                                                 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
                                                 0xbc, 0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84,
                                                 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51 };
    uint8_t negated[SCALAR_BYTES];
    int borrow = 0;
    for (size_t i = SCALAR_BYTES; i > 0; i--) {
        const int difference = order[i - 1] - s[i - 1] - borrow;
        negated[i - 1] = (uint8_t)difference;
        borrow = difference < 0 ? 1 : 0;
    }
    if (span_compare((struct span){ negated, SCALAR_BYTES }, (struct span){ s, SCALAR_BYTES }) <
        0) {
        memcpy(s, negated, SCALAR_BYTES);
    }
}

RC p256_sign(const uint8_t key[static P256_KEY_BYTES],
             const uint8_t digest[static P256_DIGEST_BYTES],
             uint8_t out[static P256_SIGNATURE_BYTES]) {
    AUTO(mbedtls_ecdsa_free) mbedtls_ecdsa_context context;
    mbedtls_ecdsa_init(&context);
    ENSURE(mbedtls_ecp_read_key(MBEDTLS_ECP_DP_SECP256R1, &context, key, P256_KEY_BYTES) == 0,
           CRYPTO);
    uint8_t der[MBEDTLS_ECDSA_MAX_LEN];
    size_t len = 0;
#if MBEDTLS_VERSION_MAJOR >= 3
    int failed =
        mbedtls_ecdsa_write_signature(&context, MBEDTLS_MD_SHA256, digest, P256_DIGEST_BYTES, der,
                                      sizeof(der), &len, random_mbedtls, NULL);
#else
    int failed = mbedtls_ecdsa_write_signature(&context, MBEDTLS_MD_SHA256, digest,
                                               P256_DIGEST_BYTES, der, &len, random_mbedtls, NULL);
#endif
    ENSURE(failed == 0, CRYPTO);
    uint8_t *at = der;
    const uint8_t *end = der + len;
    ENSURE(mbedtls_asn1_get_tag(&at, end, &len, MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_SEQUENCE) ==
               0,
           CRYPTO);
    TRY(read_scalar(&at, end, out));
    TRY(read_scalar(&at, end, out + SCALAR_BYTES));
    lower_s(out + SCALAR_BYTES);
    return OK;
}
