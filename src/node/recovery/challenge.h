/* SPDX-License-Identifier: Apache-2.0 */
/* Proof that somebody has a custodian's key: he opens what is sealed to it. Nothing is remembered, so that
 * strangers may ask as often as they like: what is sealed follows from a key of this node, the recipient
 * and the time. Any thread. */
#pragma once

#include "crypto/age.h"

#define CHALLENGE_KEY_BYTES 32
#define CHALLENGE_NONCE_BYTES 32
/* It counts for so long at least, and for twice that at most. */
#define CHALLENGE_MS UINT64_C(300000)
#define CHALLENGE_FILE_BYTES (CHALLENGE_NONCE_BYTES + AGE_OVERHEAD_BYTES_MAX)

struct challenge {
    const uint8_t *key; /* CHALLENGE_KEY_BYTES, random and secret. */
    const struct age_recipient *recipient;
    uint64_t now_ms;      /* Monotonic. */
    const uint8_t *share; /* NULL, or what is to be answered for too: AGE_KEY_BYTES. */
};

/* Writes the age file to out (CHALLENGE_FILE_BYTES). CRYPTO. */
RC challenge_make(const struct challenge *challenge, uint8_t *out, size_t *len);
/* Whether answer is what was sealed; with a share, the SHA-256 of that and the share behind it. */
bool challenge_is_met(const struct challenge *challenge, struct span answer);
