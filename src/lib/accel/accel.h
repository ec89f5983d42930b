/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces mbedTLS's slowest primitives with faster ones: those of crypto/aes_gcm.h, crypto/curves.h
 * and crypto/x25519.h.
 *
 * A program opts in with nova_accelerate in CMakeLists.txt. It is then linked with an unpatched
 * static mbedTLS, and the linker (--wrap) redirects calls of the functions below to this
 * module. mbedTLS's own hooks for alternative implementations would not work with a distribution's
 * library, and only replacing its whole curve module would cover the key share of TLS 1.3.
 *
 * No code calls this module directly. Each function keeps the contract in mbedTLS's header,
 * including thread safety and errors, except where noted here. */
#pragma once

/* mbedTLS 4 calls these functions beneath PSA, but they are no longer part of its API. If a release
 * stops calling one, test_tls fails. Include this header before any other header of mbedTLS. */
#define MBEDTLS_DECLARE_PRIVATE_IDENTIFIERS
#include <mbedtls/version.h>
#if MBEDTLS_VERSION_MAJOR >= 4
#include <mbedtls/private/ecdsa.h>
#include <mbedtls/private/gcm.h>
#include <mbedtls/psa_util.h>
#else
#include <mbedtls/ecdsa.h>
#include <mbedtls/gcm.h>
#endif

#if defined(MBEDTLS_ECP_RESTARTABLE) || defined(MBEDTLS_ECP_ALT) || MBEDTLS_VERSION_MAJOR > 4
#error "this version or configuration of mbedTLS is not supported: use -DNOVA_ACCELERATE=OFF"
#endif

/* accel_NAME receives the calls of mbedtls_NAME and must have the same type. stock_NAME is
 * mbedTLS's own function. CMakeLists.txt reads the names from the ACCEL_WRAP lines. */
#define ACCEL_WRAP(name)                                                      \
    __typeof__(mbedtls_##name) accel_##name __asm__("__wrap_mbedtls_" #name); \
    __typeof__(mbedtls_##name) stock_##name __asm__("__real_mbedtls_" #name)

/* Every function that takes a GCM context. Only what TLS needs is supported: AES-128 and AES-256,
 * whole messages, 12-byte nonces, 16-byte tags, and no decryption without a tag. Anything else
 * returns MBEDTLS_ERR_GCM_BAD_INPUT. */
ACCEL_WRAP(gcm_init);
ACCEL_WRAP(gcm_setkey);
ACCEL_WRAP(gcm_crypt_and_tag);
ACCEL_WRAP(gcm_auth_decrypt);
ACCEL_WRAP(gcm_free);
ACCEL_WRAP(gcm_starts);
ACCEL_WRAP(gcm_update);
ACCEL_WRAP(gcm_finish);
#if MBEDTLS_VERSION_MAJOR >= 3
ACCEL_WRAP(gcm_update_ad);
#endif

/* mbedTLS still handles curves other than P-256, P-384 and X25519, and signing on P-384.
 * It still validates keys and points. */
ACCEL_WRAP(ecp_mul);
ACCEL_WRAP(ecp_mul_restartable);
/* A signature's nonce is a hash of the key, the message and the kernel's randomness, so signatures
 * are not deterministic. Only signatures in strict DER verify; mbedTLS 4 parses the DER itself. */
#if MBEDTLS_VERSION_MAJOR >= 4
ACCEL_WRAP(ecdsa_sign_det_ext);
ACCEL_WRAP(ecdsa_verify);
#else
ACCEL_WRAP(ecdsa_write_signature);
ACCEL_WRAP(ecdsa_read_signature);
#endif
