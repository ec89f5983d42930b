/* SPDX-License-Identifier: Apache-2.0 */
/* Stateless nonces: a timestamp, random bytes, and a MAC over both with a key that only this
 * process has. Issuing a nonce stores nothing, so a flood of requests cannot evict other
 * clients' nonces. http_api/seen.h records the used ones. Any thread. */
#pragma once

#include "base/secret.h"
#include "crypto/sha256.h"

#define HTTP_API_NONCE_LIFE_MS 120000u
#define HTTP_API_NONCE_KEY_BYTES 32
#define HTTP_API_NONCE_RANDOM_BYTES 8
/* Base64 of 30 bytes, which needs no padding, and its NUL. */
#define HTTP_API_NONCE_TEXT_BYTES 41

/* The MAC key, and the monotonic time. */
struct http_api_nonce_cfg {
    const struct secret *key; /* HTTP_API_NONCE_KEY_BYTES. */
    uint64_t now_ms;
};

/* Writes a new nonce. CRYPTO. */
RC http_api_nonce_make(const struct http_api_nonce_cfg *cfg,
                       const uint8_t random[static HTTP_API_NONCE_RANDOM_BYTES],
                       char text[static HTTP_API_NONCE_TEXT_BYTES]);
/* Verifies a nonce, and sets *id to the value under which its use is recorded. MALFORMED: text
 * is not base64. BAD_AUTH: it was not made with this key. EXPIRED: it is older than
 * HTTP_API_NONCE_LIFE_MS. CRYPTO. */
RC http_api_nonce_check(const struct http_api_nonce_cfg *cfg, struct span text, uint64_t *id);
