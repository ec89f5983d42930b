/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and verifies stateless nonces. */
#include "http_api/nonce.h"

#include "base/hex.h"
#include "crypto/hkdf.h"

#define TIME_BYTES 6
#define SAID_BYTES (TIME_BYTES + HTTP_API_NONCE_RANDOM_BYTES)
#define MAC_BYTES 16
#define NONCE_BYTES (SAID_BYTES + MAC_BYTES)
/* The longest text that is decoded. Whether a foreign nonce is valid base64 decides its error
 * message. */
#define TEXT_BYTES_MAX 256

static void mac(const struct secret *key, const uint8_t *said, uint8_t out[static SHA256_BYTES]) {
    hmac_once((struct span){ key->ptr, key->len }, (struct span){ said, SAID_BYTES }, out);
}

RC http_api_nonce_make(const struct http_api_nonce_cfg *cfg,
                       const uint8_t random[static HTTP_API_NONCE_RANDOM_BYTES],
                       char text[static HTTP_API_NONCE_TEXT_BYTES]) {
    uint8_t nonce[SAID_BYTES + SHA256_BYTES];
    for (size_t i = 0; i < TIME_BYTES; i++) {
        nonce[i] = (uint8_t)(cfg->now_ms >> 8 * (TIME_BYTES - 1 - i));
    }
    memcpy(nonce + TIME_BYTES, random, HTTP_API_NONCE_RANDOM_BYTES);
    mac(cfg->key, nonce, nonce + SAID_BYTES);
    base64_encode((struct span){ nonce, NONCE_BYTES }, text);
    return OK;
}

RC http_api_nonce_check(const struct http_api_nonce_cfg *cfg, struct span text, uint64_t *id) {
    uint8_t nonce[BASE64_BYTES_MAX(TEXT_BYTES_MAX)];
    uint8_t good[SHA256_BYTES];
    size_t len = 0;
    ENSURE(text.len > 0 && text.len <= TEXT_BYTES_MAX, MALFORMED);
    TRY(base64_decode(text, nonce, &len));
    ENSURE(len == NONCE_BYTES, BAD_AUTH);
    mac(cfg->key, nonce, good);
    ENSURE(secret_equal(nonce + SAID_BYTES, good, MAC_BYTES), BAD_AUTH);
    uint64_t made_ms = 0;
    for (size_t i = 0; i < TIME_BYTES; i++) {
        made_ms = made_ms << 8 | nonce[i];
    }
    ENSURE(cfg->now_ms - made_ms <= HTTP_API_NONCE_LIFE_MS, EXPIRED);
    memcpy(id, nonce + TIME_BYTES, sizeof(*id));
    return OK;
}
