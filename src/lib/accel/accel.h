/* SPDX-License-Identifier: Apache-2.0 */
/* Faster arithmetic under mbedTLS: AES-GCM by crypto/aes_gcm.h; P-256 and X25519 by curves.h.
 *
 * A program that asks for it (nova_accelerate in CMakeLists.txt) is linked with the distribution's
 * static mbedTLS, unchanged, and the linker (--wrap) leads calls of the public functions below here.
 * mbedTLS's hooks for alternative implementations would need a build from its source, and none short
 * of replacing its whole curve module reaches the key share of TLS 1.3.
 *
 * Nobody calls this room by name. Each function keeps the contract in mbedTLS's header, threads and
 * errors included, except where it is said here. */
#pragma once

#include <mbedtls/ecdsa.h>
#include <mbedtls/ecp.h>
#include <mbedtls/gcm.h>
#include <mbedtls/version.h>

#if defined(MBEDTLS_ECP_RESTARTABLE) || defined(MBEDTLS_ECP_ALT) || MBEDTLS_VERSION_MAJOR > 3
#error "this mbedTLS is of another make than Debian 12's and 13's: use -DNOVA_ACCELERATE=OFF"
#endif

/* accel_NAME takes the calls of mbedtls_NAME, and must have its type; stock_NAME is mbedTLS's own.
 * CMakeLists.txt reads the names from these lines. */
#define ACCEL_WRAP(name)                                                      \
    __typeof__(mbedtls_##name) accel_##name __asm__("__wrap_mbedtls_" #name); \
    __typeof__(mbedtls_##name) stock_##name __asm__("__real_mbedtls_" #name)

/* All that takes a context of GCM. Only what TLS needs: AES-128 and AES-256, whole messages, nonces of 12
 * bytes, tags of 16, no decrypting without the tag. Anything else is MBEDTLS_ERR_GCM_BAD_INPUT. */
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

/* Other curves than P-256 and X25519 stay mbedTLS's, and so do the checks of keys and points. */
ACCEL_WRAP(ecp_mul);
ACCEL_WRAP(ecp_mul_restartable);
/* A signature's nonce is hashed from key, message and libcrypto's randomness, so no two are alike.
 * One that is not strict DER does not verify. */
ACCEL_WRAP(ecdsa_write_signature);
ACCEL_WRAP(ecdsa_read_signature);
