/* SPDX-License-Identifier: Apache-2.0 */
/* Page tokens of List. A token holds the key after which the next page starts, encrypted with the
 * app's data key, so any node can read it and clients cannot modify it. Format: version 1, nonce
 * (24 bytes), encrypted key. The associated data contains the prefix and app id 0, which no value
 * has, so a token is valid neither as a value nor for another prefix. Any thread. */
#pragma once

#include "base/arena.h"
#include "crypto/xaes.h"

#define KV_TOKEN_BYTES_MAX (1 + XAES_NONCE_BYTES + 1024 + XAES_TAG_BYTES)

/* Writes a token into the arena; *out is a full writer over it. IO if no random bytes are
 * available; NOMEM, CRYPTO. */
RC kv_token_seal(const struct xaes_key *key, struct span prefix, struct span after,
                 struct arena *arena, struct writer *out);
/* Decrypts a token into *after, in the arena. MALFORMED or BAD_AUTH if kv_token_seal did not
 * make it for this app and prefix; NOMEM, CRYPTO. */
RC kv_token_open(const struct xaes_key *key, struct span prefix, struct span token,
                 struct arena *arena, struct span *after);
