/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts stored values. A stored value is nonce, ciphertext and tag (XAES-256-GCM) under
 * the app's data key. The app id and the record's key are the associated data, so a value cannot be moved
 * to another record (docs/reference/recovery-formats.md, "Stored values"). Any thread. */
#pragma once

#include "crypto/xaes.h"
#include "store/store.h"

/* What encryption adds to a value: the nonce before it and the tag after it. */
#define STATE_SEAL_BYTES (XAES_NONCE_BYTES + XAES_TAG_BYTES)

/* The record that a value belongs to, and its app's data key. Borrows both. */
struct state_seal {
    const struct xaes_key *data_key;
    uint64_t app_id;
    struct span key;
};

/* Encrypts a value into out, which has STATE_SEAL_BYTES + value.len bytes. The caller has already
 * written a fresh nonce to the start of out. TOO_BIG: the key is over STORE_KEY_BYTES_MAX. */
RC state_seal_encrypt(const struct state_seal *seal, struct span value, uint8_t *out);
/* Decrypts a stored value into out, which has stored.len - STATE_SEAL_BYTES bytes and which the caller
 * wipes. To decrypt in place, pass the address after the nonce. TOO_BIG, TRUNCATED, BAD_AUTH. */
RC state_seal_decrypt(const struct state_seal *seal, struct span stored, uint8_t *out);
/* Returns true if the record's value decrypts. The plaintext goes to scratch, which has
 * record->ciphertext.len bytes and which the caller wipes. */
bool state_seal_is_good(const struct xaes_key *key, const struct store_remote *record,
                        uint8_t *scratch);
