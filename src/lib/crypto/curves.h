/* SPDX-License-Identifier: Apache-2.0 */
/* Constant-time operations on P-256 and P-384 from nettle, on byte strings. The caller has validated
 * the private keys. No function uses the heap. Every function returns CRYPTO if the library fails or
 * rejects a point. libnovakms must not use this file, because it does not link nettle. Any thread. */
#pragma once

#include "base/bytes.h"

#define CURVES_KEY_BYTES 32
#define CURVES_P384_KEY_BYTES 48
#define CURVES_P256_POINT_BYTES 65 /* SEC 1, uncompressed. */
#define CURVES_P384_POINT_BYTES 97
#define CURVES_P256_SIGNATURE_BYTES_MAX 72

/* The order of the P-256 group, big-endian. */
extern const uint8_t curves_p256_order[CURVES_KEY_BYTES];

/* Each returns true if the big-endian key is between 1 and the group's order minus 1. */
bool curves_p256_is_key(const uint8_t key[static CURVES_KEY_BYTES]);
bool curves_p384_is_key(const uint8_t key[static CURVES_P384_KEY_BYTES]);

/* Multiplies point, or the base point if point is NULL, by key. All values are big-endian. out may
 * equal point. */
RC curves_p256_multiply(const uint8_t key[static CURVES_KEY_BYTES], const uint8_t *point,
                        uint8_t out[static CURVES_P256_POINT_BYTES]);
/* The same on P-384. The proof of an enclave key needs one. */
RC curves_p384_multiply(const uint8_t key[static CURVES_P384_KEY_BYTES], const uint8_t *point,
                        uint8_t out[static CURVES_P384_POINT_BYTES]);
/* Writes an ECDSA signature in DER, and its length to *len. The nonce depends on the key, the hash
 * and the kernel's randomness, so weak randomness does not reveal the key. */
RC curves_p256_sign(const uint8_t key[static CURVES_KEY_BYTES], struct span hash,
                    uint8_t out[static CURVES_P256_SIGNATURE_BYTES_MAX], size_t *len);
/* Returns BAD_AUTH unless point is on the curve and signature is strict DER and valid for that
 * key and hash. */
RC curves_p256_verify(struct span point, struct span hash, struct span signature);
/* Like curves_p256_verify, on P-384. An attestation document needs five. */
RC curves_p384_verify(struct span point, struct span hash, struct span signature);
