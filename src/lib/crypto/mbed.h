/* SPDX-License-Identifier: Apache-2.0 */
/* One interface to the keys of mbedTLS 2.28, 3.6 and 4.1. Outside this file, only TLS (lib/net) and
 * lib/accel depend on the version. Any thread. */
#pragma once

#include <mbedtls/pk.h>
#include <mbedtls/version.h>

#include "base/bytes.h"

/* All threads share the PSA key store. tools/release/test-mbedtls-4 brings a lock of its own. */
#if MBEDTLS_VERSION_MAJOR >= 3 && !defined(MBEDTLS_THREADING_C) && !defined(NOVA_PSA_HAS_LOCK)
#error "this mbedTLS is not thread-safe: build it with MBEDTLS_THREADING_C"
#endif

/* MBED_WITH_RANDOM(arguments) appends the random generator, for functions that take one before mbedTLS
 * 4. MBED_CONF_RANDOM(conf) sets it in a TLS configuration. mbedTLS 4 always uses PSA's generator,
 * which the kernel seeds. */
#if MBEDTLS_VERSION_MAJOR >= 4
#define MBED_WITH_RANDOM(...) __VA_ARGS__
#define MBED_CONF_RANDOM(conf) (void)(conf)
#else
#define MBED_WITH_RANDOM(...) __VA_ARGS__, mbed_random_cb, NULL
#define MBED_CONF_RANDOM(conf) mbedtls_ssl_conf_rng(conf, mbed_random_cb, NULL)
/* random_bytes as mbedTLS's f_rng; context is ignored. Returns 0 or a negative code. */
int mbed_random_cb(void *context, unsigned char *out, size_t len);
#endif

/* Names a field of a struct that mbedTLS 3 made private, and for which it has no accessor. */
#if MBEDTLS_VERSION_MAJOR >= 3
#define MBED_FIELD(object, name) ((object)->MBEDTLS_PRIVATE(name))
#else
#define MBED_FIELD(object, name) ((object)->name)
#endif

#define MBED_P256_SCALAR_BYTES 32
#define MBED_P384_SCALAR_BYTES 48

/* Initializes PSA once per process. Call it before TLS, and before mbedTLS parses a key or a
 * certificate. The functions below do so themselves. Repeated calls are cheap. CRYPTO. */
RC mbed_init(void);
/* Returns true if the error code of a function for keys or certificates means a lack of memory. */
bool mbed_is_out_of_memory(int code);

/* Each of these fills key, which is initialized and empty. The caller frees it, also on error. */

/* Parses a SubjectPublicKeyInfo in DER, or in PEM with its NUL. Checks that a point is on its curve. MALFORMED, NOMEM,
 * CRYPTO. */
RC mbed_key_parse_public(mbedtls_pk_context *key, struct span spki);
/* Copies a big-endian private key and computes its public key. The length selects P-256 or P-384.
 * INVALID unless scalar is between 1 and the group's order minus 1. mbedTLS may report a lack of
 * memory in the same way. CRYPTO. */
RC mbed_key_from_scalar(mbedtls_pk_context *key, struct span scalar);
/* Like mbed_key_from_scalar, for a new key from the kernel's random generator. Writes it to scalar,
 * which the caller wipes. IO, CRYPTO. */
RC mbed_key_generate(mbedtls_pk_context *key, uint8_t *scalar, size_t scalar_len);

/* Signs a SHA-256 digest. Writes the signature in DER, and its length to *len. CRYPTO. */
RC mbed_key_sign(mbedtls_pk_context *key, struct span digest,
                 uint8_t out[static MBEDTLS_PK_SIGNATURE_MAX_SIZE], size_t *len);
