/* SPDX-License-Identifier: Apache-2.0 */
/* Files of age (https://age-encryption.org/v1) for one X25519 recipient, in memory. Any
 * thread. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define AGE_KEY_BYTES 32
#define AGE_RECIPIENT_TEXT_BYTES 63 /* "age1..." and a NUL. */
#define AGE_IDENTITY_TEXT_BYTES 75  /* "AGE-SECRET-KEY-1..." and a NUL. */
#define AGE_PLAIN_BYTES_MAX 65536   /* One chunk: all that is sealed here. */
#define AGE_OVERHEAD_BYTES_MAX 256
#define AGE_FILE_BYTES_MAX (128 * 1024) /* That is opened: also with armor and other recipients. */

struct age_recipient {
    uint8_t key[AGE_KEY_BYTES];
};

/* "age1...", in either case; blanks around it are none of it, here and in the next. MALFORMED. */
RC age_recipient_read(struct span text, struct age_recipient *out);
void age_recipient_write(const struct age_recipient *recipient,
                         char out[static AGE_RECIPIENT_TEXT_BYTES]);
/* "AGE-SECRET-KEY-1...", in either case; identity is a secret of AGE_KEY_BYTES. MALFORMED. */
RC age_identity_read(struct span text, uint8_t identity[static AGE_KEY_BYTES]);
/* CRYPTO. */
RC age_identity_recipient(const uint8_t identity[static AGE_KEY_BYTES], struct age_recipient *out);

/* Writes a binary age file to out, which has room for plain.len + AGE_OVERHEAD_BYTES_MAX; *len gets its
 * length. TOO_BIG over AGE_PLAIN_BYTES_MAX; INVALID: nobody can be that recipient; CRYPTO, also without
 * random numbers. */
RC age_seal(const struct age_recipient *recipient, struct span plain, uint8_t *out, size_t *len);
/* Opens a file, binary or armored, of one chunk and at most 16 recipients. out has room for file.len, and
 * is not file.ptr. BAD_AUTH: no recipient stanza matches the identity; MALFORMED: the file is damaged;
 * TOO_BIG; CRYPTO. On error out is wiped. */
RC age_open(const uint8_t identity[static AGE_KEY_BYTES], struct span file, uint8_t *out,
            size_t *len);
