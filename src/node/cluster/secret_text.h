/* SPDX-License-Identifier: Apache-2.0 */
/* The plaintext of the envelope in which one member sends the master secret to another
 * (peer.proto). It is JSON in exactly one form, without white space, so it can be written and read
 * in locked memory without a parser. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/secret.h"
#include "base/wallet.h"
#include "keys/ring.h"

#define SECRET_NONCE_BYTES 32
/* The fixed length of the text, which has no NUL. */
#define SECRET_TEXT_BYTES 334

/* The fields other than the secret. */
struct secret_text {
    uint8_t hash[KEYS_HASH_BYTES];
    uint8_t nonce[SECRET_NONCE_BYTES];
    struct wallet from;
    struct wallet to;
};

/* Writes SECRET_TEXT_BYTES bytes to out. */
void secret_text_write(const uint8_t secret[static KDF_MASTER_BYTES],
                       const struct secret_text *text, uint8_t *out);
/* Parses the text. MALFORMED for anything that secret_text_write would not write; `secret` is then
 * wiped. */
RC secret_text_read(struct span in, uint8_t secret[static KDF_MASTER_BYTES],
                    struct secret_text *text);
