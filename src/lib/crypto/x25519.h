/* SPDX-License-Identifier: Apache-2.0 */
/* X25519 (RFC 7748). What mbedTLS computes with lies in its own heap, which it wipes. Any thread. */
#pragma once

#include "base/bytes.h"

#define X25519_BYTES 32

/* Gives the public key of a private one, which is any 32 bytes. CRYPTO. */
RC x25519_public(const uint8_t key[static X25519_BYTES], uint8_t out[static X25519_BYTES]);
/* Gives what two keys share; the caller wipes it. INVALID: peer is a point of small order, with which all
 * keys share the same; CRYPTO. */
RC x25519_shared(const uint8_t key[static X25519_BYTES], const uint8_t peer[static X25519_BYTES],
                 uint8_t out[static X25519_BYTES]);
