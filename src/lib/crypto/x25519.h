/* SPDX-License-Identifier: Apache-2.0 */
/* X25519 key agreement (RFC 7748). Any thread. */
#pragma once

#include "base/bytes.h"

#define X25519_BYTES 32

/* Computes the public key. Any 32 bytes are a valid private key. CRYPTO. */
RC x25519_public(const uint8_t key[static X25519_BYTES], uint8_t out[static X25519_BYTES]);
/* Computes the shared secret, which the caller wipes. INVALID if peer has small order, because the
 * result would not depend on key; CRYPTO. out may equal peer. */
RC x25519_shared(const uint8_t key[static X25519_BYTES], const uint8_t peer[static X25519_BYTES],
                 uint8_t out[static X25519_BYTES]);
