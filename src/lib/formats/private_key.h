/* SPDX-License-Identifier: Apache-2.0 */
/* The text forms in which other programs read a private signing key. Neither the time that a function takes nor the
 * length of its text depends on the key. The caller wipes the text, which has no final newline. Each function returns
 * INVALID if the key's type has no such form, and TOO_BIG if the text does not fit. Any thread. */
#pragma once

#include "crypto/named_key.h"

#define PRIVATE_KEY_TEXT_BYTES_MAX 257u

/* PKCS #8 (RFC 5915, RFC 8410). */
RC private_key_write_pem(const struct named_key *key, struct writer *w);
/* Solana's key file: a JSON array of the seed and the public key, with each number padded to three characters. */
RC private_key_write_solana(const struct named_key *key, struct writer *w);
/* The type's usual form: 0x and hex for secp256k1, Solana's for Ed25519, and PEM for P-256. */
RC private_key_write(const struct named_key *key, struct writer *w);
