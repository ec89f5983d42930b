/* SPDX-License-Identifier: Apache-2.0 */
/* Proves possession of a custodian's key: the custodian decrypts a nonce that was encrypted to that
 * key. The node keeps no state, so unauthenticated clients may request any number of challenges.
 * The nonce is derived from a secret key of this node, the recipient and the time. Any thread. */
#pragma once

#include "crypto/age.h"

#define CHALLENGE_KEY_BYTES 32
#define CHALLENGE_NONCE_BYTES 32
/* A challenge is valid for at least this long, and at most twice as long. */
#define CHALLENGE_MS UINT64_C(300000)
#define CHALLENGE_FILE_BYTES (CHALLENGE_NONCE_BYTES + AGE_OVERHEAD_BYTES_MAX)

struct challenge {
    const uint8_t *key; /* CHALLENGE_KEY_BYTES, random and secret. */
    const struct age_recipient *recipient;
    uint64_t now_ms;      /* Monotonic. */
    const uint8_t *share; /* NULL, or a share of AGE_KEY_BYTES that the response must also prove. */
};

/* Writes the age file to out (CHALLENGE_FILE_BYTES). CRYPTO. */
RC challenge_make(const struct challenge *challenge, uint8_t *out, size_t *len);
/* Returns true if `answer` is the nonce or, with a share, the SHA-256 of the nonce followed by the
 * share. */
bool challenge_is_met(const struct challenge *challenge, struct span answer);
