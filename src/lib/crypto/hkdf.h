/* SPDX-License-Identifier: Apache-2.0 */
/* HKDF-SHA256 (RFC 5869) and HMAC-SHA256 (RFC 2104), implemented in kdf.c. Application keys use kdf.h
 * instead, which caches the Extract step for each app. Any thread. */
#pragma once

#include "base/bytes.h"
#include "crypto/kdf.h"
#include "crypto/sha256.h"

struct hkdf {
    struct span salt; /* May be empty. */
    struct span secret;
    struct span info;
};

/* Derives out_len bytes. CRYPTO for more than 255 * 32. */
RC hkdf(const struct hkdf *in, uint8_t *out, size_t out_len);

/* Computes the HMAC of message. key may have any length. */
void hmac_once(struct span key, struct span message, uint8_t out[static SHA256_BYTES]);

/* The HMAC of a message in several parts. This is key material until hmac_finish. */
struct hmac {
    struct kdf_expander state;
};

/* Starts an empty message. Borrows key for the call. */
void hmac_start(struct hmac *mac, struct span key);
/* Appends part to the message. */
void hmac_add(struct hmac *mac, struct span part);
/* Writes the HMAC, and wipes mac. */
void hmac_finish(struct hmac *mac, uint8_t out[static SHA256_BYTES]);
