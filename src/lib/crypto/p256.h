/* SPDX-License-Identifier: Apache-2.0 */
/* ECDSA on P-256 with keys as byte strings. All values are big-endian. Any thread. */
#pragma once

#include "base/bytes.h"

#define P256_KEY_BYTES 32
#define P256_DIGEST_BYTES 32
#define P256_POINT_BYTES 65     /* SEC 1, uncompressed. */
#define P256_SIGNATURE_BYTES 64 /* r, s. */

/* Computes the public key. INVALID if key is zero or not less than the curve's order; CRYPTO. */
RC p256_public(const uint8_t key[static P256_KEY_BYTES], uint8_t out[static P256_POINT_BYTES]);
/* Signs a SHA-256 digest with a key that p256_public accepts. s is at most half the order. CRYPTO. */
RC p256_sign(const uint8_t key[static P256_KEY_BYTES],
             const uint8_t digest[static P256_DIGEST_BYTES],
             uint8_t out[static P256_SIGNATURE_BYTES]);
