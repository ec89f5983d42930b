/* SPDX-License-Identifier: Apache-2.0 */
/* Replay detection for the local replacement of Odyn. See nonces.h. */
#include "odyn_pool/nonces.h"

#include "crypto/random.h"

RC odyn_nonces_init(struct odyn_nonces *nonces) {
    uint8_t key[SIPHASH_KEY_BYTES];
    TRY(random_bytes(key, sizeof(key)));
    *nonces = (struct odyn_nonces){ .key = siphash_key_from(key) };
    return OK;
}

RC odyn_nonces_use(struct odyn_nonces *nonces, const struct envelope_public *sender,
                   const uint8_t nonce[static ENVELOPE_NONCE_BYTES]) {
    uint8_t text[ENVELOPE_POINT_BYTES + ENVELOPE_NONCE_BYTES];
    memcpy(text, sender->sec1, ENVELOPE_POINT_BYTES);
    memcpy(text + ENVELOPE_POINT_BYTES, nonce, ENVELOPE_NONCE_BYTES);
    uint64_t mark = siphash(&nonces->key, (struct span){ text, sizeof(text) });
    mark = mark == 0 ? 1 : mark;
    for (size_t i = 0; i < ODYN_NONCE_COUNT_MAX; i++) {
        ENSURE(nonces->marks[i] != mark, EXISTS);
    }
    nonces->marks[nonces->next_idx] = mark;
    nonces->next_idx = (nonces->next_idx + 1) % ODYN_NONCE_COUNT_MAX;
    return OK;
}
