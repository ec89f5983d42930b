/* SPDX-License-Identifier: Apache-2.0 */
/* The differences between the versions of mbedTLS. See mbed.h. */
#include "crypto/mbed.h"

#include <pthread.h>

#include <mbedtls/x509.h>
#if MBEDTLS_VERSION_MAJOR >= 3
#include <psa/crypto.h>
#endif

#include "base/secret.h"
#include "crypto/random.h"

#define GENERATE_ATTEMPTS_MAX 4

#if MBEDTLS_VERSION_MAJOR >= 4
bool mbed_is_out_of_memory(int code) {
    return code == PSA_ERROR_INSUFFICIENT_MEMORY;
}
#else
/* An error is the sum of a high-level and a low-level code. */
bool mbed_is_out_of_memory(int code) {
    const int high = -(-code & 0xff80);
    const int low = -(-code & 0x7f);
    return high == MBEDTLS_ERR_X509_ALLOC_FAILED || high == MBEDTLS_ERR_PK_ALLOC_FAILED ||
           high == MBEDTLS_ERR_ECP_ALLOC_FAILED || low == MBEDTLS_ERR_MPI_ALLOC_FAILED ||
           low == MBEDTLS_ERR_ASN1_ALLOC_FAILED;
}

int mbed_random_cb(void *context, unsigned char *out, size_t len) {
    (void)context;
    return random_bytes(out, len).err == E_OK ? 0 : MBEDTLS_ERR_ECP_RANDOM_FAILED;
}
#endif

#if MBEDTLS_VERSION_MAJOR >= 3
#define PARSE_KEY(key, der) \
    mbedtls_pk_parse_key(MBED_WITH_RANDOM(key, (der).ptr, (der).len, NULL, 0))
#define SIGNATURE_BUFFER(out) out, MBEDTLS_PK_SIGNATURE_MAX_SIZE

static pthread_once_t psa_once = PTHREAD_ONCE_INIT;
static psa_status_t psa_result;

static void start_psa(void) {
    psa_result = psa_crypto_init();
}

RC mbed_init(void) {
    ENSURE(pthread_once(&psa_once, start_psa) == 0, CRYPTO);
    ENSURE(psa_result == PSA_SUCCESS, CRYPTO);
    return OK;
}
#else
#define PARSE_KEY(key, der) mbedtls_pk_parse_key(key, (der).ptr, (der).len, NULL, 0)
#define SIGNATURE_BUFFER(out) out

RC mbed_init(void) {
    return OK; /* Version 2 keeps no global state that we use. */
}
#endif

RC mbed_key_parse_public(mbedtls_pk_context *key, struct span spki) {
    TRY(mbed_init());
    const int code = mbedtls_pk_parse_public_key(key, spki.ptr, spki.len);
    ENSURE(!mbed_is_out_of_memory(code), NOMEM);
    ENSURE(code == 0, MALFORMED);
    return OK;
}

/* Writes an ECPrivateKey (RFC 5915) without the optional public key. Every version of mbedTLS reads
 * this form; they have no other way in common to make a key. */
static RC write_private_key(struct writer *der, struct span scalar) {
    const bool is_p256 = scalar.len == MBED_P256_SCALAR_BYTES;
    ASSERT(is_p256 || scalar.len == MBED_P384_SCALAR_BYTES);
    /* SEQUENCE { INTEGER 1, OCTET STRING scalar, [0] { the curve's OID } } */
    TRY(write_span(der, is_p256 ? SPAN_LIT("\x30\x31\x02\x01\x01\x04\x20")
                                : SPAN_LIT("\x30\x3e\x02\x01\x01\x04\x30")));
    TRY(write_span(der, scalar));
    return write_span(der, is_p256 ? SPAN_LIT("\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07")
                                   : SPAN_LIT("\xa0\x07\x06\x05\x2b\x81\x04\x00\x22"));
}

RC mbed_key_from_scalar(mbedtls_pk_context *key, struct span scalar) {
    TRY(mbed_init());
    uint8_t bytes[MBED_P384_SCALAR_BYTES + 16];
    struct writer der = { bytes, 0, sizeof(bytes) };
    const bool is_loaded = write_private_key(&der, scalar).err == E_OK && PARSE_KEY(key, der) == 0;
    secret_wipe(bytes, sizeof(bytes));
    ENSURE(is_loaded, INVALID);
    return OK;
}

RC mbed_key_generate(mbedtls_pk_context *key, uint8_t *scalar, size_t scalar_len) {
    /* One draw in 2^32 is not below the order of P-256. */
    for (int attempt = 0; attempt < GENERATE_ATTEMPTS_MAX; attempt++) {
        TRY(random_bytes(scalar, scalar_len));
        if (mbed_key_from_scalar(key, (struct span){ scalar, scalar_len }).err == E_OK) {
            return OK;
        }
        mbedtls_pk_free(key);
        mbedtls_pk_init(key);
    }
    return ERR(CRYPTO);
}

RC mbed_key_sign(mbedtls_pk_context *key, struct span digest,
                 uint8_t out[static MBEDTLS_PK_SIGNATURE_MAX_SIZE], size_t *len) {
    const int code = mbedtls_pk_sign(MBED_WITH_RANDOM(key, MBEDTLS_MD_SHA256, digest.ptr,
                                                      digest.len, SIGNATURE_BUFFER(out), len));
    ENSURE(code == 0, CRYPTO);
    return OK;
}
