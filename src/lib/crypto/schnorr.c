/* SPDX-License-Identifier: Apache-2.0 */
/* BIP 340 signatures and Taproot keys. See schnorr.h. */
#include "crypto/schnorr.h"

#include <secp256k1_schnorrsig.h>

/* BIP 341: t = hash_TapTweak(internal key, script root). An output without scripts has no root (BIP 86). */
static RC hash_tweak(const secp256k1_context *ctx, const secp256k1_xonly_pubkey *internal,
                     struct span script_root, uint8_t out[static SCHNORR_BYTES]) {
    const struct span tag = SPAN_LIT("TapTweak");
    uint8_t input[2 * SCHNORR_BYTES];
    struct writer w = { input, SCHNORR_BYTES, sizeof(input) };
    ENSURE(script_root.len == 0 || script_root.len == SCHNORR_BYTES, MALFORMED);
    ENSURE(secp256k1_xonly_pubkey_serialize(ctx, input, internal) == 1, CRYPTO);
    TRY(write_span(&w, script_root));
    ENSURE(secp256k1_tagged_sha256(ctx, out, tag.ptr, tag.len, input, w.len) == 1, CRYPTO);
    return OK;
}

static RC write_public(const secp256k1_context *ctx, const secp256k1_pubkey *key,
                       struct schnorr_public *out) {
    secp256k1_xonly_pubkey x_only;
    int parity = 0;
    ENSURE(secp256k1_xonly_pubkey_from_pubkey(ctx, &x_only, &parity, key) == 1, CRYPTO);
    ENSURE(secp256k1_xonly_pubkey_serialize(ctx, out->x, &x_only) == 1, CRYPTO);
    out->has_odd_y = parity == 1;
    return OK;
}

RC schnorr_public_of_point(struct span point, const struct schnorr_tweak *tweak,
                           struct schnorr_public *out) {
    const secp256k1_context *ctx = NULL;
    secp256k1_pubkey key;
    TRY(eth_context(&ctx));
    ENSURE(tweak->is_taproot || tweak->script_root.len == 0, MALFORMED);
    ENSURE(point.len > 0 && secp256k1_ec_pubkey_parse(ctx, &key, point.ptr, point.len) == 1,
           MALFORMED);
    if (tweak->is_taproot) {
        secp256k1_xonly_pubkey internal;
        uint8_t hash[SCHNORR_BYTES];
        ENSURE(secp256k1_xonly_pubkey_from_pubkey(ctx, &internal, NULL, &key) == 1, CRYPTO);
        TRY(hash_tweak(ctx, &internal, tweak->script_root, hash));
        ENSURE(secp256k1_xonly_pubkey_tweak_add(ctx, &key, &internal, hash) == 1, CRYPTO);
    }
    return write_public(ctx, &key, out);
}

RC schnorr_address(int64_t network, const uint8_t x[static SCHNORR_BYTES],
                   char text[static SCHNORR_ADDRESS_BYTES]) {
    static const char *const prefixes[] = { "bc", "tb", "tb", "bcrt" };
    ENSURE(network >= 0 && network < (int64_t)(sizeof(prefixes) / sizeof(prefixes[0])), INVALID);
    bech32_write_taproot(prefixes[network], x, text);
    return OK;
}

RC schnorr_key_init(struct schnorr_key *key, const uint8_t scalar[static ETH_KEY_BYTES],
                    uint8_t point[static ETH_POINT_BYTES]) {
    const secp256k1_context *ctx = NULL;
    secp256k1_pubkey made;
    size_t len = ETH_POINT_BYTES;
    TRY(eth_context(&ctx));
    ENSURE(secp256k1_keypair_create(ctx, &key->pair, scalar) == 1, INVALID);
    ENSURE(secp256k1_keypair_pub(ctx, &made, &key->pair) == 1, CRYPTO);
    ENSURE(secp256k1_ec_pubkey_serialize(ctx, point, &len, &made, SECP256K1_EC_UNCOMPRESSED) == 1,
           CRYPTO);
    return OK;
}

RC schnorr_key_tweak(const struct schnorr_key *internal, struct span script_root,
                     struct schnorr_key *out) {
    const secp256k1_context *ctx = NULL;
    secp256k1_xonly_pubkey x_only;
    uint8_t hash[SCHNORR_BYTES];
    TRY(eth_context(&ctx));
    ENSURE(secp256k1_keypair_xonly_pub(ctx, &x_only, NULL, &internal->pair) == 1, CRYPTO);
    TRY(hash_tweak(ctx, &x_only, script_root, hash));
    *out = *internal;
    ENSURE(secp256k1_keypair_xonly_tweak_add(ctx, &out->pair, hash) == 1, CRYPTO);
    return OK;
}

RC schnorr_sign(const struct schnorr_key *key, struct span digest,
                const uint8_t aux[static SCHNORR_BYTES],
                uint8_t signature[static SCHNORR_SIGNATURE_BYTES], struct schnorr_public *signer) {
    const secp256k1_context *ctx = NULL;
    secp256k1_pubkey public_key;
    TRY(eth_context(&ctx));
    ENSURE(digest.len == SCHNORR_BYTES, MALFORMED);
    ENSURE(secp256k1_schnorrsig_sign32(ctx, signature, digest.ptr, &key->pair, aux) == 1, CRYPTO);
    ENSURE(secp256k1_keypair_pub(ctx, &public_key, &key->pair) == 1, CRYPTO);
    return write_public(ctx, &public_key, signer);
}
