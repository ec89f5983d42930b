/* SPDX-License-Identifier: Apache-2.0 */
/* AES-GCM (NIST SP 800-38D) of whole messages, shorter than 64 GiB. With libsodium, which begins a key and a
 * message soonest; with nettle for what that lacks: AES-128, and processors without AES instructions.
 * mbedTLS goes from block to block and takes seven times as long for 1 KiB. */
#pragma once

#include "base/bytes.h"

#define AES_GCM_KEY_BYTES 32
#define AES_GCM_NONCE_BYTES 12
#define AES_GCM_TAG_BYTES 16

/* One message's key and nonce. Lends both; they are read during a call only. A nonce serves once
 * under a key. */
struct aes_gcm {
    const uint8_t *key;   /* AES_GCM_KEY_BYTES. */
    const uint8_t *nonce; /* AES_GCM_NONCE_BYTES. */
};

/* Writes plain.len + AES_GCM_TAG_BYTES bytes, ciphertext then tag. out may be plain.ptr. Any
 * thread. */
void aes_gcm_seal(const struct aes_gcm *gcm, struct span aad, struct span plain, uint8_t *out);
/* Writes sealed.len - AES_GCM_TAG_BYTES bytes. out may be sealed.ptr. Any thread. TRUNCATED when
 * sealed is shorter than a tag; BAD_AUTH when key, nonce, aad or any byte differs, and then out
 * holds zeros. */
RC aes_gcm_open(const struct aes_gcm *gcm, struct span aad, struct span sealed, uint8_t *out);

/* A key for many messages, which any threads may use at once. Embedded; it may move. */
struct aes_gcm_key {
    const struct nettle_cipher *nettle; /* NULL: the state is libsodium's. */
    void *state;                        /* NULL: there is no key. */
    size_t state_bytes;
};

/* Lends all. */
struct aes_gcm_message {
    const uint8_t *nonce; /* AES_GCM_NONCE_BYTES. */
    struct span aad;
    struct span in;
    uint8_t *out; /* Gets in.len bytes. May be in.ptr. */
};

/* Copies bytes. INVALID unless they are 16 or 32; NOMEM. */
RC aes_gcm_key_init(struct aes_gcm_key *key, struct span bytes);
/* Wipes. Accepts a zeroed or closed key. */
void aes_gcm_key_close(struct aes_gcm_key *key);
/* As those above, with the tag in a place of its own. */
void aes_gcm_key_seal(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                      uint8_t tag[static AES_GCM_TAG_BYTES]);
RC aes_gcm_key_open(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                    const uint8_t tag[static AES_GCM_TAG_BYTES]);
