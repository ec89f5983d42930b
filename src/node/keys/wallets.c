/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the key under which the losing wallet of a conflict is kept (wallets.h). */
#include "keys/wallets.h"

#include "base/hex.h"
#include "crypto/sha256.h"

#define HASH_BYTES 8

RC keys_wallet_conflict_name(struct span key, struct span private_key, struct writer *out) {
    const struct span prefix = SPAN_LIT(RECORD_WALLET_PREFIX);
    uint8_t hash[SHA256_BYTES];
    char hex[HEX_TEXT_BYTES(HASH_BYTES)];
    struct writer name = *out;
    ENSURE(span_has_prefix(key, prefix), INVALID);
    TRY(sha256(private_key, hash));
    hex_encode((struct span){ hash, HASH_BYTES }, hex);
    TRY(write_span(&name, SPAN_LIT(KEYS_WALLET_CONFLICT_PREFIX)));
    TRY(write_span(&name, span_str(hex)));
    TRY(write_u8(&name, '/'));
    TRY(write_span(&name, (struct span){ key.ptr + prefix.len, key.len - prefix.len }));
    *out = name;
    return OK;
}
