/* SPDX-License-Identifier: Apache-2.0 */
/* XAES-256-GCM (https://c2sp.org/XAES-256-GCM): AES-256-GCM with a subkey that is derived from the
 * key and the first half of a 192-bit nonce. Nonces can be random: among 2^80 messages under one
 * key, a collision has probability 2^-32. The cipher is neither key-committing nor resistant to
 * nonce reuse. */
#pragma once

#include <nettle/aes.h>

#include "base/bytes.h"

#define XAES_KEY_BYTES 32
#define XAES_NONCE_BYTES 24
#define XAES_TAG_BYTES 16

/* The precomputed AES schedule and CMAC subkey. This is key material, so its owner keeps it in
 * locked memory (struct secret). */
struct xaes_key {
    struct aes256_ctx aes;
    uint8_t k1[AES_BLOCK_SIZE];
};

/* Expands a key. Borrows bytes for the call. */
void xaes_key_init(struct xaes_key *key, const uint8_t bytes[static XAES_KEY_BYTES]);
/* Wipes the key. Accepts a closed key. */
void xaes_key_close(struct xaes_key *key);

/* Encrypts plain. Writes plain.len + XAES_TAG_BYTES bytes: the ciphertext, then the tag. out may be
 * plain.ptr. The nonce must be random and never reused with the key. Several threads may use one
 * key concurrently. */
void xaes_seal(const struct xaes_key *key, const uint8_t nonce[static XAES_NONCE_BYTES],
               struct span aad, struct span plain, uint8_t *out);
/* Decrypts ciphertext, which includes the tag. Writes ciphertext.len - XAES_TAG_BYTES bytes. out
 * may be ciphertext.ptr. TRUNCATED if the input is shorter than a tag. BAD_AUTH if authentication
 * fails; out then holds zeros. Several threads may use one key concurrently. */
RC xaes_open(const struct xaes_key *key, const uint8_t nonce[static XAES_NONCE_BYTES],
             struct span aad, struct span ciphertext, uint8_t *out);
