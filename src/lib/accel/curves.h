/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 by libcrypto and X25519 by libsodium, on bytes, in a time that does not depend on a key. Keys are
 * valid ones. Any thread. CRYPTO when the library fails, as it does without memory. */
#pragma once

#include "base/bytes.h"

#define ACCEL_KEY_BYTES 32
#define ACCEL_P256_POINT_BYTES 65 /* SEC 1, not compressed. */
#define ACCEL_P256_SIGNATURE_BYTES_MAX 72

/* key times point, or times the base point if that is NULL. All are little-endian (RFC 7748). out may
 * be point. */
RC accel_x25519_multiply(const uint8_t key[static ACCEL_KEY_BYTES], const uint8_t *point,
                         uint8_t out[static ACCEL_KEY_BYTES]);
/* The same, big-endian. */
RC accel_p256_multiply(const uint8_t key[static ACCEL_KEY_BYTES], const uint8_t *point,
                       uint8_t out[static ACCEL_P256_POINT_BYTES]);
/* Writes an ECDSA signature of *len bytes, in DER. */
RC accel_p256_sign(const uint8_t key[static ACCEL_KEY_BYTES], struct span hash,
                   uint8_t out[static ACCEL_P256_SIGNATURE_BYTES_MAX], size_t *len);
/* BAD_AUTH unless point is on the curve and signature is its key's, of hash. */
RC accel_p256_verify(struct span point, struct span hash, struct span signature);
