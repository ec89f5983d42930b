/* SPDX-License-Identifier: Apache-2.0 */
/* Each case passes secrets through one family of operations. To add one, write a function that ends in
 * timing_reveal, and list it at the end of this file. */
#include <nettle/ecdsa.h>

#include "accel/accel.h"
#include "base/hex.h"
#include "crypto/aes_gcm.h"
#include "crypto/age.h"
#include "crypto/curves.h"
#include "crypto/envelope.h"
#include "crypto/generation.h"
#include "crypto/hkdf.h"
#include "crypto/named_key.h"
#include "crypto/shamir.h"
#include "crypto/x25519.h"
#include "formats/private_key.h"
#include "timing.h"

/* Long enough for the ciphers' widest loops, and ends in a partial block. */
#define MESSAGE_BYTES 1021

static const uint8_t known[MESSAGE_BYTES] = { 1, 2, 3 };
static const struct span digest = { known, 32 };
static uint8_t result[2 * MESSAGE_BYTES];
static uint8_t second[2 * MESSAGE_BYTES];
static char text[2 * MESSAGE_BYTES];
static struct named_key key;
static struct named_key_id id = { .app_id = 7, .version = 1 };

/* Returns new secret bytes, which stay valid. */
static struct span secret(size_t len) {
    static uint8_t pool[8 * MESSAGE_BYTES];
    static size_t used_len;
    ASSERT(len <= sizeof(pool) - used_len);
    uint8_t *bytes = pool + used_len;
    used_len += len;
    timing_secret(bytes, len);
    return (struct span){ bytes, len };
}

static struct span text_span(size_t len) {
    return (struct span){ (const uint8_t *)text, len };
}

/* Sets key and id. */
static void derive_key(enum named_key_type type) {
    struct kdf_app app;
    id.name = SPAN_LIT("name");
    id.type = type;
    timing_ok(kdf_app_init(&app, secret(KDF_MASTER_BYTES).ptr, id.app_id));
    timing_ok(named_key_derive(&app, &id, &key));
}

/* ---- Controls, which must be reported ---- */

static void planted_address(void) {
    static const volatile uint8_t table[256] = { 1 };
    derive_key(NAMED_KEY_HMAC_SHA256);
    result[0] = table[key.secret.bytes[0]];
}

static void planted_branch(void) {
    derive_key(NAMED_KEY_HMAC_SHA256);
    if (key.secret.bytes[0] < 128) {
        secret_wipe(result, 1);
    }
}

/* ---- Hashes and derivation ---- */

static void derivation(void) {
    struct kdf_app app;
    const struct kdf_input input = { SPAN_LIT("path"), SPAN_LIT("context") };
    timing_ok(kdf_app_init(&app, secret(KDF_MASTER_BYTES).ptr, 7));
    timing_ok(kdf_derive(&app, KDF_NOVA_V1, &input, result, 100));
    timing_reveal(result, 100);
    timing_ok(kdf_derive(&app, KDF_NOVA_V2, &input, result, 100));
    timing_reveal(result, 100);
    timing_ok(kdf_data_key(&app, result));
    timing_reveal(result, KDF_DATA_KEY_BYTES);
    timing_ok(hkdf(&(struct hkdf){ digest, secret(48), digest }, result, 64));
    timing_reveal(result, 64);
}

static void hashes(void) {
    keccak256(secret(MESSAGE_BYTES), result);
    timing_reveal(result, KECCAK256_BYTES);
    timing_ok(sha256(secret(MESSAGE_BYTES), result));
    timing_reveal(result, SHA256_BYTES);
}

static void hmac(void) {
    hmac_once(secret(100), digest, result); /* A key that is longer than a block is hashed first. */
    timing_reveal(result, SHA256_BYTES);
    hmac_once(secret(32), secret(MESSAGE_BYTES), result);
    second[0] = secret_equal(result, known, SHA256_BYTES);
    timing_reveal(second, 1);
}

static void generations(void) {
    struct generation_entry entry;
    const uint8_t *newest = secret(GENERATION_SECRET_BYTES).ptr;
    timing_ok(generation_wrap(1, newest, secret(GENERATION_SECRET_BYTES).ptr, &entry));
    timing_reveal(&entry, sizeof(entry));
    timing_ok(generation_unwrap(&entry, newest, result));
    timing_reveal(result, GENERATION_SECRET_BYTES);
}

static void shamir(void) {
    const struct shamir_polynomials polynomials = { secret(32).ptr, secret(64).ptr, 3, 32 };
    struct shamir_share shares[3];
    for (size_t i = 0; i < 3; i++) {
        shares[i] = (struct shamir_share){ (uint8_t)(i + 1), result + 32 * i };
        shamir_split(&polynomials, shares[i].number, result + 32 * i);
    }
    shamir_join(shares, 3, 32, second);
    timing_reveal(second, 32);
}

/* ---- Ciphers ---- */

static void xaes(void) {
    uint8_t scratch[NAMED_KEY_SCRATCH_BYTES];
    const struct named_key_cipher cipher = { &key, &id, SPAN_EMPTY, scratch };
    const struct span ciphertext = { result, MESSAGE_BYTES + NAMED_KEY_OVERHEAD_BYTES };
    derive_key(NAMED_KEY_XAES_256_GCM);
    named_key_encrypt(&cipher, known, secret(MESSAGE_BYTES), result);
    timing_reveal(result, ciphertext.len);
    timing_ok(named_key_decrypt(&cipher, ciphertext, second));
    timing_reveal(second, MESSAGE_BYTES);
}

/* Calls the functions that mbedTLS calls for a TLS record. */
static void tls_record(unsigned key_bits) {
    AUTO(mbedtls_gcm_free) mbedtls_gcm_context gcm;
    const uint8_t *bytes = secret(key_bits / 8).ptr;
    uint8_t *tag = result + MESSAGE_BYTES;
    const uint8_t *nonce = secret(AES_GCM_NONCE_BYTES).ptr;
    mbedtls_gcm_init(&gcm);
    int failed = mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_AES, bytes, key_bits);
    failed |= mbedtls_gcm_crypt_and_tag(&gcm, MBEDTLS_GCM_ENCRYPT, MESSAGE_BYTES, nonce,
                                        AES_GCM_NONCE_BYTES, known, 5, secret(MESSAGE_BYTES).ptr,
                                        result, AES_GCM_TAG_BYTES, tag);
    timing_reveal(result, MESSAGE_BYTES + AES_GCM_TAG_BYTES);
    failed |= mbedtls_gcm_auth_decrypt(&gcm, MESSAGE_BYTES, nonce, AES_GCM_NONCE_BYTES, known, 5,
                                       tag, AES_GCM_TAG_BYTES, result, second);
    ASSERT(failed == 0);
    timing_reveal(second, MESSAGE_BYTES);
}

static void aes_128_gcm(void) {
    tls_record(128);
}

static void aes_256_gcm(void) {
    tls_record(256);
}

static void age(void) {
    struct age_recipient recipient;
    size_t len = 0;
    derive_key(NAMED_KEY_AGE);
    memcpy(recipient.key, key.public_key, AGE_KEY_BYTES);
    timing_reveal(&recipient, sizeof(recipient));
    timing_ok(age_seal(&recipient, secret(MESSAGE_BYTES), result, &len));
    timing_reveal(result, len);
    timing_ok(age_open(key.secret.bytes, (struct span){ result, len }, second, &len));
    timing_reveal(second, MESSAGE_BYTES);
}

/* ---- Signatures ---- */

static void sign(enum named_key_type type) {
    size_t len = 0;
    derive_key(type);
    timing_ok(named_key_sign(&key, digest, false, result, &len));
    timing_reveal(result, len);
}

static void ed25519(void) {
    sign(NAMED_KEY_ED25519);
}

__typeof__(ecdsa_sign) real_sign __asm__("__real_nettle_ecdsa_sign");
__typeof__(ecdsa_sign) revealing_sign __asm__("__wrap_nettle_ecdsa_sign");

/* A signature is public as soon as nettle returns it. Its encoding depends on its value. */
/* NOLINTNEXTLINE(readability-function-size): nettle's parameters. */
void revealing_sign(const struct ecc_scalar *scalar, void *ctx, nettle_random_func *nonce_cb,
                    size_t hash_len, const uint8_t *hash, struct dsa_signature *signature) {
    real_sign(scalar, ctx, nonce_cb, hash_len, hash, signature);
    timing_reveal(mpz_limbs_read(signature->r), CURVES_KEY_BYTES);
    timing_reveal(mpz_limbs_read(signature->s), CURVES_KEY_BYTES);
}

static void p256(void) {
    size_t len = 0;
    derive_key(NAMED_KEY_P256);
    timing_ok(named_key_sign(&key, digest, false, result, &len));
    timing_reveal(key.public_key, CURVES_P256_POINT_BYTES);
}

static void secp256k1(void) {
    sign(NAMED_KEY_SECP256K1);
    timing_ok(eth_point_of_key(&(struct secret){ key.secret.bytes, ETH_KEY_BYTES }, result));
    timing_reveal(result, ETH_POINT_BYTES);
}

static void taproot(void) {
    const struct schnorr_key *tweaked = NULL;
    struct schnorr_public signer;
    derive_key(NAMED_KEY_SECP256K1);
    /* In libsecp256k1's key pair, the public key follows the private key. */
    timing_reveal(key.secret.secp256k1.internal.pair.data + ETH_KEY_BYTES, 64);
    timing_ok(named_key_schnorr(&key, &(struct schnorr_tweak){ true, digest }, &tweaked));
    timing_ok(schnorr_sign(tweaked, digest, secret(SCHNORR_BYTES).ptr, result, &signer));
    timing_reveal(result, SCHNORR_SIGNATURE_BYTES);
}

/* ---- Key agreement ---- */

static void x25519(void) {
    timing_ok(x25519_public(secret(X25519_BYTES).ptr, result));
    timing_reveal(result, X25519_BYTES);
    timing_ok(x25519_shared(secret(X25519_BYTES).ptr, result, second));
    timing_reveal(second, X25519_BYTES);
}

static void p256_agreement(void) {
    timing_ok(curves_p256_multiply(secret(CURVES_KEY_BYTES).ptr, NULL, result));
    timing_reveal(result, CURVES_P256_POINT_BYTES);
    timing_ok(curves_p256_multiply(secret(CURVES_KEY_BYTES).ptr, result, second));
    timing_reveal(second, CURVES_P256_POINT_BYTES);
}

/* A node generates its P-384 keys, and the runtime makes its key from given bytes. */
static void p384_envelope(void) {
    AUTO(envelope_key_close) struct envelope_key node = { 0 };
    AUTO(envelope_key_close) struct envelope_key runtime = { 0 };
    const struct span ciphertext = { result, MESSAGE_BYTES + ENVELOPE_TAG_BYTES };
    timing_ok(envelope_key_init(&node));
    timing_reveal(&node.public_key, ENVELOPE_POINT_BYTES);
    timing_ok(envelope_key_from_scalar(&runtime, secret(ENVELOPE_SCALAR_BYTES).ptr));
    timing_reveal(&runtime.public_key, ENVELOPE_POINT_BYTES);
    timing_ok(envelope_seal(&(struct envelope){ &node, &runtime.public_key, known },
                            secret(MESSAGE_BYTES), result));
    timing_reveal(result, ciphertext.len);
    timing_ok(
        envelope_open(&(struct envelope){ &runtime, &node.public_key, known }, ciphertext, second));
    timing_reveal(second, MESSAGE_BYTES);
}

/* ---- Encodings, with every length of the last group ---- */

static void hex(void) {
    for (size_t len = 32; len < 36; len++) {
        hex_encode(secret(len), text);
        timing_ok(hex_decode(text_span(2 * len), result, len));
        timing_reveal(result, len);
    }
    struct span digits = text_span(64);
    result[0] = hex_check_prefixed(&digits);
    timing_reveal(result, 1);
}

static void base64(void) {
    for (size_t len = 30; len < 36; len++) {
        const size_t text_len = BASE64_TEXT_BYTES(len) - 1;
        size_t decoded_len = 0;
        base64_encode(secret(len), text);
        /* The decoder finds the length, which is public, by comparing the last two characters with "=". */
        if (len % 3 != 1) {
            timing_reveal(text + text_len - 2, 2);
        }
        timing_ok(base64_decode(text_span(text_len), result, &decoded_len));
        timing_reveal(result, len);
    }
}

static void bech32(void) {
    bech32_write("age", secret(BECH32_BYTES).ptr, text);
    timing_ok(bech32_read(text_span(strlen("age1") + BECH32_DIGIT_COUNT), "age", result));
    timing_reveal(result, BECH32_BYTES);
}

static void export_texts(void) {
    for (int type = NAMED_KEY_SECP256K1; type <= NAMED_KEY_P256; type++) {
        struct writer w = { result, 0, sizeof(result) };
        key = (struct named_key){ .type = (enum named_key_type)type };
        timing_secret(key.secret.bytes, sizeof(key.secret.bytes));
        timing_ok(private_key_write(&key, &w));
        timing_reveal(result, w.len);
    }
}

#define CASE(name) \
    { #name, name }
const struct timing_case timing_cases[] = {
    CASE(planted_address),
    CASE(planted_branch),
    CASE(derivation),
    CASE(hashes),
    CASE(hmac),
    CASE(generations),
    CASE(shamir),
    CASE(xaes),
    CASE(aes_128_gcm),
    CASE(aes_256_gcm),
    CASE(age),
    CASE(ed25519),
    CASE(p256),
    CASE(secp256k1),
    CASE(taproot),
    CASE(x25519),
    CASE(p256_agreement),
    CASE(p384_envelope),
    CASE(hex),
    CASE(base64),
    CASE(bech32),
    CASE(export_texts),
    { NULL, NULL },
};
