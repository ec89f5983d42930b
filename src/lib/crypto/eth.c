/* SPDX-License-Identifier: Apache-2.0 */
/* Ethereum signatures on top of libsecp256k1. See eth.h. */
#include "crypto/eth.h"

#include <pthread.h>
#include <stdio.h>

#include <secp256k1.h>
#include <secp256k1_recovery.h>

#include "base/text.h"
#include "crypto/random.h"

static pthread_once_t context_once = PTHREAD_ONCE_INIT;
static secp256k1_context *context; /* NULL if creation failed. Read-only afterwards. */

/* The context is randomized, so that timing and power traces of signing differ between runs. */
static void make_context(void) {
    uint8_t seed[32];
    if (random_bytes(seed, sizeof(seed)).err != E_OK) {
        return;
    }
    secp256k1_context *made = secp256k1_context_create(SECP256K1_CONTEXT_NONE);
    if (made != NULL && secp256k1_context_randomize(made, seed) != 1) {
        secp256k1_context_destroy(made);
        made = NULL;
    }
    secret_wipe(seed, sizeof(seed));
    context = made;
}

RC eth_context(const secp256k1_context **out) {
    ENSURE(pthread_once(&context_once, make_context) == 0, CRYPTO);
    ENSURE(context != NULL, CRYPTO);
    *out = context;
    return OK;
}

void eth_hash_message(struct span text, uint8_t hash[static KECCAK256_BYTES]) {
    char prefix[64];
    int len = snprintf(prefix, sizeof(prefix),
                       "\x19"
                       "Ethereum Signed Message:\n%zu",
                       text.len);
    ASSERT(len > 0 && (size_t)len < sizeof(prefix));
    const struct span parts[] = { span_str(prefix), text };
    keccak256_parts(parts, 2, hash);
}

static RC check_key(const secp256k1_context *ctx, const struct secret *key) {
    ENSURE(key->ptr != NULL && key->len == ETH_KEY_BYTES, INVALID);
    ENSURE(secp256k1_ec_seckey_verify(ctx, key->ptr) == 1, INVALID);
    return OK;
}

RC eth_sign_hash(const struct secret *key, const uint8_t hash[static KECCAK256_BYTES],
                 struct eth_signature *out) {
    const secp256k1_context *ctx = NULL;
    TRY(eth_context(&ctx));
    TRY(check_key(ctx, key));
    secp256k1_ecdsa_recoverable_signature made;
    ENSURE(secp256k1_ecdsa_sign_recoverable(ctx, &made, hash, key->ptr, NULL, NULL) == 1, CRYPTO);
    int recovery_id = 0;
    ENSURE(secp256k1_ecdsa_recoverable_signature_serialize_compact(ctx, out->bytes, &recovery_id,
                                                                   &made) == 1,
           CRYPTO);
    /* 2 and 3 mean that r overflowed the group's order. No known message produces that. */
    ENSURE(recovery_id <= 1, CRYPTO);
    out->bytes[64] = (uint8_t)(ETH_V_BASE + recovery_id);
    return OK;
}

RC eth_sign_message(const struct secret *key, struct span text, struct eth_signature *out) {
    uint8_t hash[KECCAK256_BYTES];
    eth_hash_message(text, hash);
    return eth_sign_hash(key, hash, out);
}

static RC write_point(const secp256k1_context *ctx, const secp256k1_pubkey *key,
                      uint8_t point[static ETH_POINT_BYTES]) {
    size_t len = ETH_POINT_BYTES;
    ENSURE(secp256k1_ec_pubkey_serialize(ctx, point, &len, key, SECP256K1_EC_UNCOMPRESSED) == 1,
           CRYPTO);
    return OK;
}

struct wallet eth_wallet_of_point(const uint8_t point[static ETH_POINT_BYTES]) {
    uint8_t hash[KECCAK256_BYTES];
    struct wallet wallet;
    /* Skip the 0x04 prefix. */
    keccak256((struct span){ point + 1, ETH_POINT_BYTES - 1 }, hash);
    memcpy(wallet.bytes, hash + sizeof(hash) - WALLET_BYTES, WALLET_BYTES);
    return wallet;
}

const char *eth_format_checksummed(const struct wallet *wallet,
                                   char text[static WALLET_TEXT_BYTES]) {
    uint8_t hash[KECCAK256_BYTES];
    keccak256(span_str(wallet_format(wallet, text) + 2), hash);
    for (size_t i = 0; i < (size_t)2 * WALLET_BYTES; i++) {
        bool is_upper = (hash[i / 2] & (i % 2 == 0 ? 0x80 : 0x08)) != 0;
        if (is_upper && text[2 + i] >= 'a') {
            text[2 + i] = (char)(text[2 + i] - 'a' + 'A');
        }
    }
    return text;
}

static bool is_mistyped(struct span text) {
    struct wallet wallet;
    char right[WALLET_TEXT_BYTES];
    if (text_read_wallet(text, &wallet).err != E_OK) {
        return false;
    }
    const struct span digits = { text_trim(text).ptr + 2, (size_t)2 * WALLET_BYTES };
    bool has_upper = false;
    bool has_lower = false;
    for (size_t i = 0; i < digits.len; i++) {
        has_upper = has_upper || (digits.ptr[i] >= 'A' && digits.ptr[i] <= 'F');
        has_lower = has_lower || digits.ptr[i] >= 'a';
    }
    return has_upper && has_lower &&
           !span_equal(digits, span_str(eth_format_checksummed(&wallet, right) + 2));
}

bool eth_has_wrong_checksum(struct span list) {
    for (struct span item = SPAN_EMPTY; text_next(&list, &item);) {
        const struct span rest = text_find(item, "=");
        if (is_mistyped(rest.len == 0 ? item : (struct span){ rest.ptr + 1, rest.len - 1 })) {
            return true;
        }
    }
    return false;
}

static RC wallet_of_public_key(const secp256k1_context *ctx, const secp256k1_pubkey *key,
                               struct wallet *out) {
    uint8_t point[ETH_POINT_BYTES];
    TRY(write_point(ctx, key, point));
    *out = eth_wallet_of_point(point);
    return OK;
}

static RC parse_signature(const secp256k1_context *ctx, const struct eth_signature *signature,
                          secp256k1_ecdsa_recoverable_signature *out) {
    unsigned v = signature->bytes[64];
    v -= v >= ETH_V_BASE ? ETH_V_BASE : 0;
    ENSURE(v <= 1, MALFORMED);
    ENSURE(secp256k1_ecdsa_recoverable_signature_parse_compact(ctx, out, signature->bytes,
                                                               (int)v) == 1,
           MALFORMED);
    secp256k1_ecdsa_signature plain;
    ENSURE(secp256k1_ecdsa_recoverable_signature_convert(ctx, &plain, out) == 1, CRYPTO);
    /* Returns 1 if s was high. */
    ENSURE(secp256k1_ecdsa_signature_normalize(ctx, NULL, &plain) == 0, MALFORMED);
    return OK;
}

RC eth_recover_hash(const uint8_t hash[static KECCAK256_BYTES],
                    const struct eth_signature *signature, struct wallet *out) {
    const secp256k1_context *ctx = NULL;
    TRY(eth_context(&ctx));
    secp256k1_ecdsa_recoverable_signature parsed;
    TRY(parse_signature(ctx, signature, &parsed));
    secp256k1_pubkey key;
    ENSURE(secp256k1_ecdsa_recover(ctx, &key, &parsed, hash) == 1, BAD_AUTH);
    return wallet_of_public_key(ctx, &key, out);
}

RC eth_recover_message(struct span text, const struct eth_signature *signature,
                       struct wallet *out) {
    uint8_t hash[KECCAK256_BYTES];
    eth_hash_message(text, hash);
    return eth_recover_hash(hash, signature, out);
}

static RC public_of_key(const secp256k1_context *ctx, const struct secret *key,
                        secp256k1_pubkey *out) {
    TRY(check_key(ctx, key));
    ENSURE(secp256k1_ec_pubkey_create(ctx, out, key->ptr) == 1, CRYPTO);
    return OK;
}

RC eth_wallet_of_key(const struct secret *key, struct wallet *out) {
    const secp256k1_context *ctx = NULL;
    TRY(eth_context(&ctx));
    secp256k1_pubkey public_key;
    TRY(public_of_key(ctx, key, &public_key));
    return wallet_of_public_key(ctx, &public_key, out);
}

RC eth_point_of_key(const struct secret *key, uint8_t point[static ETH_POINT_BYTES]) {
    const secp256k1_context *ctx = NULL;
    TRY(eth_context(&ctx));
    secp256k1_pubkey public_key;
    TRY(public_of_key(ctx, key, &public_key));
    return write_point(ctx, &public_key, point);
}
