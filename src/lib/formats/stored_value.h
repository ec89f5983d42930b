/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts stored values. A stored value is nonce, ciphertext and tag (XAES-256-GCM) under
 * the app's data key. The app id and the record's key are the associated data, so a value cannot be moved
 * to another record (docs/reference/recovery-formats.md, "Stored values"). Any thread. */
#pragma once

#include "base/record.h"
#include "crypto/xaes.h"

/* What encryption adds to a value: the nonce before it and the tag after it. */
#define STORED_VALUE_OVERHEAD_BYTES (XAES_NONCE_BYTES + XAES_TAG_BYTES)

/* The record that a value belongs to, and its app's data key. Borrows both. */
struct stored_value {
    const struct xaes_key *data_key;
    uint64_t app_id;
    struct span key;
};

/* Encrypts a value into out, which has STORED_VALUE_OVERHEAD_BYTES + value.len bytes. The caller has already
 * written a fresh nonce to the start of out. TOO_BIG: the key is over STORE_KEY_BYTES_MAX. */
RC stored_value_encrypt(const struct stored_value *record, struct span value, uint8_t *out);
/* Decrypts a stored value into out, which has stored.len - STORED_VALUE_OVERHEAD_BYTES bytes and which the caller
 * wipes. To decrypt in place, pass the address after the nonce. TOO_BIG, TRUNCATED, BAD_AUTH. */
RC stored_value_decrypt(const struct stored_value *record, struct span stored, uint8_t *out);
