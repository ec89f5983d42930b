/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts age files (https://age-encryption.org/v1) in memory, for X25519 recipients.
 * Custodians receive their shares of the master secret in this format, and named keys decrypt
 * it. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define AGE_KEY_BYTES 32
#define AGE_RECIPIENT_TEXT_BYTES 63 /* "age1..." and a NUL. */
#define AGE_IDENTITY_TEXT_BYTES 75  /* "AGE-SECRET-KEY-1..." and a NUL. */
#define AGE_PLAIN_BYTES_MAX 65536   /* One chunk, the most that age_seal encrypts. */
#define AGE_OVERHEAD_BYTES_MAX 256
#define AGE_OPEN_BYTES_MAX ((size_t)1024 * 1024) /* The most that age_open decrypts. */
#define AGE_FILE_BYTES_MAX \
    ((size_t)1536 * 1024) /* The longest input, with armor and other recipients. */

struct age_recipient {
    uint8_t key[AGE_KEY_BYTES];
};

/* Parses "age1..." in upper or lower case, ignoring surrounding whitespace. MALFORMED. */
RC age_recipient_read(struct span text, struct age_recipient *out);
void age_recipient_write(const struct age_recipient *recipient,
                         char out[static AGE_RECIPIENT_TEXT_BYTES]);
/* Parses "AGE-SECRET-KEY-1..." in the same way. identity is a secret. MALFORMED. */
RC age_identity_read(struct span text, uint8_t identity[static AGE_KEY_BYTES]);
/* Returns true if text contains a post-quantum recipient or identity, as "age-keygen -pq" makes
 * them. This module supports neither. */
bool age_has_post_quantum_key(struct span text);
/* Computes the recipient (public key) of an identity. CRYPTO. */
RC age_identity_recipient(const uint8_t identity[static AGE_KEY_BYTES], struct age_recipient *out);

/* Encrypts plain into a binary age file and sets *len. out must hold plain.len +
 * AGE_OVERHEAD_BYTES_MAX bytes. TOO_BIG over AGE_PLAIN_BYTES_MAX; INVALID if the recipient is not a
 * usable public key; CRYPTO, also if no random bytes are available. */
RC age_seal(const struct age_recipient *recipient, struct span plain, uint8_t *out, size_t *len);
/* Decrypts a binary or armored file with at most 16 recipients. out must hold
 * file.len bytes and must not be file.ptr; it is wiped on error. BAD_AUTH if no recipient stanza
 * matches the identity; INVALID if the file is only for post-quantum recipients; MALFORMED if it is
 * damaged; TOO_BIG; CRYPTO. */
RC age_open(const uint8_t identity[static AGE_KEY_BYTES], struct span file, uint8_t *out,
            size_t *len);
