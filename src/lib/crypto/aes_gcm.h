/* SPDX-License-Identifier: Apache-2.0 */
/* AES-GCM (NIST SP 800-38D) for whole messages shorter than 64 GiB. It uses libsodium, which has
 * the lowest setup cost per key and message, and nettle for what libsodium lacks: AES-128, and CPUs
 * without AES instructions. mbedTLS works block by block and takes seven times as long for 1
 * KiB. */
#pragma once

#include "base/bytes.h"

#define AES_GCM_KEY_BYTES 32
#define AES_GCM_NONCE_BYTES 12
#define AES_GCM_TAG_BYTES 16

/* The key and nonce of one message, borrowed for the duration of a call. Never use a nonce twice
 * with the same key. */
struct aes_gcm {
    const uint8_t *key;   /* AES_GCM_KEY_BYTES. */
    const uint8_t *nonce; /* AES_GCM_NONCE_BYTES. */
};

/* Encrypts plain. Writes plain.len + AES_GCM_TAG_BYTES bytes: the ciphertext, then the tag. out may
 * be plain.ptr. Any thread. */
void aes_gcm_seal(const struct aes_gcm *gcm, struct span aad, struct span plain, uint8_t *out);
/* Decrypts ciphertext, which includes the tag. Writes ciphertext.len - AES_GCM_TAG_BYTES bytes. out
 * may be ciphertext.ptr. TRUNCATED if the input is shorter than a tag. BAD_AUTH if authentication
 * fails; out then holds zeros. Any thread. */
RC aes_gcm_open(const struct aes_gcm *gcm, struct span aad, struct span ciphertext, uint8_t *out);

/* An expanded key for many messages. Several threads may use it concurrently. The struct may be
 * moved. */
struct aes_gcm_key {
    const struct nettle_cipher *nettle; /* NULL: the state is libsodium's. */
    void *state;                        /* NULL: there is no key. */
    size_t state_bytes;
};

/* All pointers are borrowed. */
struct aes_gcm_message {
    const uint8_t *nonce; /* AES_GCM_NONCE_BYTES. */
    struct span aad;
    struct span in;
    uint8_t *out; /* Receives in.len bytes. May be in.ptr. */
};

/* Copies the key. INVALID unless it has 16 or 32 bytes; NOMEM. */
RC aes_gcm_key_init(struct aes_gcm_key *key, struct span bytes);
/* Wipes and frees the key. Accepts a zeroed or closed key. */
void aes_gcm_key_close(struct aes_gcm_key *key);
/* Like aes_gcm_seal and aes_gcm_open, with a detached tag. */
void aes_gcm_key_seal(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                      uint8_t tag[static AES_GCM_TAG_BYTES]);
RC aes_gcm_key_open(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                    const uint8_t tag[static AES_GCM_TAG_BYTES]);
