/* SPDX-License-Identifier: Apache-2.0 */
/* Nonces that the node need not remember: time, random bytes, and a MAC over both, under a key that
 * only this process has. So any number can be asked for, and none pushes out another. Which were
 * used is api/seen.h's. Any thread. */
#pragma once

#include "base/secret.h"
#include "crypto/sha256.h"

#define HTTP_API_NONCE_LIFE_MS 120000u
#define HTTP_API_NONCE_KEY_BYTES 32
#define HTTP_API_NONCE_RANDOM_BYTES 8
/* Base64 of 30 bytes, which needs no padding, and its NUL. */
#define HTTP_API_NONCE_TEXT_BYTES 41

/* What makes one, and when: monotonic time. */
struct http_api_nonce_cfg {
    const struct secret *key; /* HTTP_API_NONCE_KEY_BYTES. */
    uint64_t now_ms;
};

/* Writes one. CRYPTO. */
RC http_api_nonce_make(const struct http_api_nonce_cfg *cfg,
                       const uint8_t random[static HTTP_API_NONCE_RANDOM_BYTES],
                       char text[static HTTP_API_NONCE_TEXT_BYTES]);
/* Gives the id by which its use is remembered. MALFORMED: text is no base64. BAD_AUTH: it was not
 * made with this key. EXPIRED: older than HTTP_API_NONCE_LIFE_MS. CRYPTO. */
RC http_api_nonce_check(const struct http_api_nonce_cfg *cfg, struct span text, uint64_t *id);
