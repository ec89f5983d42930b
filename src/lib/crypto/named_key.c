/* SPDX-License-Identifier: Apache-2.0 */
/* Derivation, ciphertexts and signatures of named keys. See named_key.h. */
#include "crypto/named_key.h"

#include <nettle/sha2.h>
#include <sodium.h>

#include "crypto/child_name.h"
#include "crypto/eth.h"
#include "crypto/p256.h"
#include "crypto/x25519.h"

#define CONTEXT_BYTES 10
#define SIGNER_NAME "statement-signer"
/* No request can name either. */
#define IMPORTER_NAME ".import"
#define IMPORTER_TYPE NAMED_KEY_SIGNER

_Static_assert(sizeof(((struct named_key *)NULL)->secret.ed25519) ==
                   crypto_sign_ed25519_SECRETKEYBYTES,
               "libsodium's form of a private key");

/* The bytes of one candidate for a key. */
struct material {
    uint8_t bytes[KDF_NAMED_KEY_BYTES];
};

static void material_close(struct material *material) {
    secret_wipe(material, sizeof(*material));
}

/* ---- Derivation ---- */

static RC derive_material(const struct kdf_app *app, const struct named_key_id *id, uint8_t counter,
                          uint8_t *out) {
    uint8_t context[CONTEXT_BYTES];
    struct writer w = { context, 0, sizeof(context) };
    TRY(write_u32(&w, id->generation));
    TRY(write_u8(&w, (uint8_t)id->type));
    TRY(write_u32(&w, id->version));
    TRY(write_u8(&w, counter));
    const struct kdf_input input = { id->name, writer_span(&w) };
    return kdf_derive_named(app, &input, out);
}

/* Fills key, whose type is set. INVALID only if the material is out of the curve's range. */
static RC expand(const uint8_t *material, struct named_key *key) {
    memcpy(key->secret.bytes, material, KDF_NAMED_KEY_BYTES);
    switch (key->type) {
    case NAMED_KEY_XAES_256_GCM:
        xaes_key_init(&key->secret.xaes, material);
        return OK;
    case NAMED_KEY_HMAC_SHA256:
        return OK;
    case NAMED_KEY_SIGNER:
    case NAMED_KEY_SECP256K1:
        return schnorr_key_init(&key->secret.secp256k1.internal, material, key->public_key);
    case NAMED_KEY_ED25519:
        ENSURE(sodium_init() >= 0, CRYPTO);
        ENSURE(crypto_sign_ed25519_seed_keypair(key->public_key, key->secret.ed25519, material) ==
                   0,
               CRYPTO);
        return OK;
    case NAMED_KEY_P256:
        return p256_public(material, key->public_key);
    case NAMED_KEY_AGE:
        return x25519_public(material, key->public_key);
    }
    return ERR(CRYPTO);
}

/* Like expand, but wipes the key on error. */
static RC fill(enum named_key_type type, const uint8_t *material, struct named_key *out) {
    out->type = type;
    const struct rc rc = expand(material, out);
    if (rc.err != E_OK) {
        named_key_close(out);
    }
    return rc;
}

static RC derive(const struct kdf_app *app, const struct named_key_id *id, struct named_key *out,
                 uint8_t *material) {
    struct rc rc = ERR(INVALID);
    /* One P-256 candidate in 2^32 is out of range. Any other failure must not lead to another key. */
    for (uint32_t counter = 0; counter <= UINT8_MAX && rc.err == E_INVALID; counter++) {
        rc = derive_material(app, id, (uint8_t)counter, material);
        rc = rc.err == E_OK ? fill(id->type, material, out) : ERR(CRYPTO);
    }
    return rc;
}

RC named_key_derive(const struct kdf_app *app, const struct named_key_id *id,
                    struct named_key *out) {
    AUTO(material_close) struct material material = { 0 };
    return named_key_derive_bytes(app, id, out, material.bytes);
}

RC named_key_derive_bytes(const struct kdf_app *app, const struct named_key_id *id,
                          struct named_key *out, uint8_t bytes[static KDF_NAMED_KEY_BYTES]) {
    named_key_close(out);
    ENSURE(child_name_is_key(id->name) && named_key_is_type(id->type), INVALID);
    ENSURE(!named_key_is_imported(id->name), INVALID);
    ENSURE(named_key_prefix_problem(id->name, id->type, false) == NULL, INVALID);
    return derive(app, id, out, bytes);
}

RC named_key_derive_signer(const struct kdf_app *app_zero, uint32_t generation,
                           struct named_key *out) {
    const struct named_key_id id = { 0, SPAN_LIT(SIGNER_NAME), NAMED_KEY_SIGNER, generation, 1 };
    named_key_close(out);
    AUTO(material_close) struct material material = { 0 };
    return derive(app_zero, &id, out, material.bytes);
}

RC named_key_derive_importer(const struct kdf_app *app, uint32_t generation,
                             struct named_key *out) {
    const struct named_key_id id = { 0, SPAN_LIT(IMPORTER_NAME), IMPORTER_TYPE, generation, 1 };
    AUTO(material_close) struct material material = { 0 };
    named_key_close(out);
    TRY(derive_material(app, &id, 0, material.bytes));
    return fill(NAMED_KEY_AGE, material.bytes, out);
}

RC named_key_from_bytes(enum named_key_type type, const uint8_t bytes[static KDF_NAMED_KEY_BYTES],
                        struct named_key *out) {
    named_key_close(out);
    ENSURE(named_key_can_sign(type), INVALID);
    return fill(type, bytes, out);
}

void named_key_close(struct named_key *key) {
    secret_wipe(key, sizeof(*key));
}

/* ---- Ciphertexts ---- */

static RC write_binding(const struct named_key_cipher *cipher, struct writer *out) {
    const struct named_key_id *id = cipher->id;
    TRY(write_u8(out, NAMED_KEY_CIPHERTEXT_FORMAT));
    TRY(write_u32(out, id->generation));
    TRY(write_u32(out, id->version));
    TRY(write_u64(out, id->app_id));
    TRY(write_u8(out, (uint8_t)id->name.len));
    TRY(write_span(out, id->name));
    return write_span(out, cipher->associated_data);
}

/* Returns the cipher's additional data, in the scratch buffer. It starts with the header. */
static struct span binding(const struct named_key_cipher *cipher) {
    ASSERT(cipher->key->type == NAMED_KEY_XAES_256_GCM);
    ASSERT(cipher->id->name.len <= CHILD_NAME_BYTES_MAX);
    struct writer w = { cipher->scratch, 0, NAMED_KEY_SCRATCH_BYTES + cipher->associated_data.len };
    const struct rc rc = write_binding(cipher, &w);
    ASSERT(rc.err == E_OK);
    return writer_span(&w);
}

void named_key_encrypt(const struct named_key_cipher *cipher,
                       const uint8_t nonce[static XAES_NONCE_BYTES], struct span plain,
                       uint8_t *out) {
    const struct span aad = binding(cipher);
    memcpy(out, aad.ptr, NAMED_KEY_HEADER_BYTES);
    memcpy(out + NAMED_KEY_HEADER_BYTES, nonce, XAES_NONCE_BYTES);
    xaes_seal(&cipher->key->secret.xaes, nonce, aad, plain, out + NAMED_KEY_BODY_OFFSET);
}

RC named_key_decrypt(const struct named_key_cipher *cipher, struct span ciphertext, uint8_t *out) {
    struct named_key_id named = { 0 };
    TRY(named_key_read_header(ciphertext, &named));
    /* The additional data is built from the id, so only this check covers the received header. */
    ENSURE(named.generation == cipher->id->generation && named.version == cipher->id->version,
           BAD_AUTH);
    const struct span body = { ciphertext.ptr + NAMED_KEY_BODY_OFFSET,
                               ciphertext.len - NAMED_KEY_BODY_OFFSET };
    return xaes_open(&cipher->key->secret.xaes, ciphertext.ptr + NAMED_KEY_HEADER_BYTES,
                     binding(cipher), body, out);
}

/* ---- Signatures ---- */

static RC sign_secp256k1(const struct named_key *key, struct span digest, uint8_t *out) {
    ENSURE(digest.len == NAMED_KEY_DIGEST_BYTES, MALFORMED);
    AUTO(material_close) struct material material = { 0 };
    struct eth_signature signature;
    memcpy(material.bytes, key->secret.bytes, sizeof(material.bytes));
    TRY(eth_sign_hash(&(struct secret){ material.bytes, ETH_KEY_BYTES }, digest.ptr, &signature));
    memcpy(out, signature.bytes, ETH_SIGNATURE_BYTES - 1);
    out[ETH_SIGNATURE_BYTES - 1] = (uint8_t)(signature.bytes[ETH_SIGNATURE_BYTES - 1] - ETH_V_BASE);
    return OK;
}

static RC sign_p256(const struct named_key *key, struct span input, bool is_digest, uint8_t *out) {
    if (is_digest) {
        ENSURE(input.len == NAMED_KEY_DIGEST_BYTES, MALFORMED);
        return p256_sign(key->secret.bytes, input.ptr, out);
    }
    uint8_t digest[P256_DIGEST_BYTES];
    struct sha256_ctx hash;
    sha256_init(&hash);
    if (input.len > 0) {
        sha256_update(&hash, input.len, input.ptr);
    }
    sha256_digest(&hash, sizeof(digest), digest);
    return p256_sign(key->secret.bytes, digest, out);
}

RC named_key_sign(const struct named_key *key, struct span input, bool is_digest,
                  uint8_t out[static NAMED_KEY_SIGNATURE_BYTES_MAX], size_t *len) {
    *len = 0;
    switch (key->type) {
    case NAMED_KEY_SIGNER:
    case NAMED_KEY_SECP256K1:
        TRY(sign_secp256k1(key, input, out));
        *len = ETH_SIGNATURE_BYTES;
        return OK;
    case NAMED_KEY_ED25519:
        ENSURE(!is_digest, INVALID);
        ENSURE(crypto_sign_ed25519_detached(out, NULL, input.ptr, input.len, key->secret.ed25519) ==
                   0,
               CRYPTO);
        *len = crypto_sign_ed25519_BYTES;
        return OK;
    case NAMED_KEY_P256:
        TRY(sign_p256(key, input, is_digest, out));
        *len = P256_SIGNATURE_BYTES;
        return OK;
    case NAMED_KEY_XAES_256_GCM:
    case NAMED_KEY_AGE:
    case NAMED_KEY_HMAC_SHA256:
        break;
    }
    return ERR(INVALID);
}

RC named_key_schnorr(struct named_key *key, const struct schnorr_tweak *tweak,
                     const struct schnorr_key **out) {
    struct named_key_secp256k1 *keys = &key->secret.secp256k1;
    const struct span root = tweak->script_root;
    ENSURE(key->type == NAMED_KEY_SECP256K1, INVALID);
    ENSURE(tweak->is_taproot || root.len == 0, MALFORMED);
    const struct span last_root = { keys->script_root, keys->script_root_len };
    if (tweak->is_taproot && !(keys->has_output && span_equal(root, last_root))) {
        keys->has_output = false;
        TRY(schnorr_key_tweak(&keys->internal, root, &keys->output));
        TRY(span_copy(root, keys->script_root, sizeof(keys->script_root)));
        keys->script_root_len = (uint8_t)root.len;
        keys->has_output = true;
    }
    *out = tweak->is_taproot ? &keys->output : &keys->internal;
    return OK;
}
