/* SPDX-License-Identifier: Apache-2.0 */
/* Derives one version of a named key, and encrypts, decrypts or signs with it. The formats are in
 * docs/reference/named-keys.md, and never change. This file handles bytes only: the service decides
 * which keys exist and which versions are enabled. Any thread; several threads may use one const key. */
#pragma once

#include "crypto/child_name.h"
#include "crypto/kdf.h"
#include "crypto/named_key_id.h"
#include "crypto/schnorr.h"
#include "crypto/xaes.h"

#define NAMED_KEY_HEADER_BYTES 9u
/* Where the encrypted plaintext starts in a ciphertext: after the header and the nonce. */
#define NAMED_KEY_BODY_OFFSET (NAMED_KEY_HEADER_BYTES + XAES_NONCE_BYTES)
_Static_assert(NAMED_KEY_OVERHEAD_BYTES == NAMED_KEY_BODY_OFFSET + XAES_TAG_BYTES, "the format");
/* The header, the app id, and the name with its length. */
#define NAMED_KEY_SCRATCH_BYTES (NAMED_KEY_HEADER_BYTES + 8 + 1 + CHILD_NAME_BYTES_MAX)
#define NAMED_KEY_DIGEST_BYTES 32u
#define NAMED_KEY_SIGNATURE_BYTES_MAX 65u

struct named_key_secp256k1 {
    uint8_t scalar[KDF_NAMED_KEY_BYTES];
    struct schnorr_key internal;
    /* The Taproot output key that was used last, because a tweak costs more than a signature. */
    struct schnorr_key output;
    uint8_t script_root[SCHNORR_BYTES];
    uint8_t script_root_len;
    bool has_output;
};

/* Key material. Its owner keeps it in locked memory (struct secret), or on a stack that it wipes. */
struct named_key {
    enum named_key_type type;
    union {
        struct xaes_key xaes;
        uint8_t bytes[KDF_NAMED_KEY_BYTES];       /* A scalar, an age identity, or an HMAC key. */
        uint8_t ed25519[2 * KDF_NAMED_KEY_BYTES]; /* The private key, then the public key. */
        struct named_key_secp256k1 secp256k1;
    } secret;
    uint8_t public_key[NAMED_KEY_PUBLIC_BYTES_MAX]; /* named_key_public_len(type) bytes. */
};

/* Derives the key and its public key, which takes about as long as a signature. `app` is the state of
 * id->app_id under the master secret of id->generation. *out is wiped on error. INVALID for an invalid
 * name or type, and for an imported key; CRYPTO. */
RC named_key_derive(const struct kdf_app *app, const struct named_key_id *id,
                    struct named_key *out);
/* Like named_key_derive, and also writes the key's 32 bytes, which the caller wipes, also on error. */
RC named_key_derive_bytes(const struct kdf_app *app, const struct named_key_id *id,
                          struct named_key *out, uint8_t bytes[static KDF_NAMED_KEY_BYTES]);
/* Like named_key_derive, for the key that signs statements. `app_zero` is the state of app id 0. */
RC named_key_derive_signer(const struct kdf_app *app_zero, uint32_t generation,
                           struct named_key *out);
/* Like named_key_derive, for the age identity that opens an app's imported keys. */
RC named_key_derive_importer(const struct kdf_app *app, uint32_t generation, struct named_key *out);
/* Makes a signing key from its scalar or Ed25519 seed, which out->secret.bytes then holds. *out is wiped on error.
 * INVALID for another type, or a scalar out of the curve's range; CRYPTO. */
RC named_key_from_bytes(enum named_key_type type, const uint8_t bytes[static KDF_NAMED_KEY_BYTES],
                        struct named_key *out);
/* Wipes the key. Accepts a zeroed or closed key. */
void named_key_close(struct named_key *key);

/* Returns the public key, borrowed from key. It is empty for a symmetric key. */
static inline struct span named_key_public(const struct named_key *key) {
    return (struct span){ key->public_key, named_key_public_len(key->type) };
}

/* What a ciphertext is bound to. Everything is borrowed. */
struct named_key_cipher {
    const struct named_key *key;   /* Of type XAES-256-GCM. */
    const struct named_key_id *id; /* From which key was derived. */
    struct span associated_data;
    uint8_t
        *scratch; /* NAMED_KEY_SCRATCH_BYTES + associated_data.len bytes, which are overwritten. */
};

/* Writes a ciphertext of plain.len + NAMED_KEY_OVERHEAD_BYTES bytes. The nonce must be random. plain.ptr
 * may be out + NAMED_KEY_BODY_OFFSET. Cannot fail. */
void named_key_encrypt(const struct named_key_cipher *cipher,
                       const uint8_t nonce[static XAES_NONCE_BYTES], struct span plain,
                       uint8_t *out);
/* Writes the plaintext, which is NAMED_KEY_OVERHEAD_BYTES shorter than the ciphertext. out may be
 * ciphertext.ptr + NAMED_KEY_BODY_OFFSET. Has the errors of named_key_read_header. BAD_AUTH if the
 * ciphertext was changed or is bound to anything else; out then holds no plaintext. */
RC named_key_decrypt(const struct named_key_cipher *cipher, struct span ciphertext, uint8_t *out);

/* Signs as SignRequest and SignResponse in keys.proto describe, and sets *len. INVALID if the type does
 * not sign, or if Ed25519 gets a digest. MALFORMED if a digest does not have NAMED_KEY_DIGEST_BYTES.
 * CRYPTO. */
RC named_key_sign(const struct named_key *key, struct span input, bool is_digest,
                  uint8_t out[static NAMED_KEY_SIGNATURE_BYTES_MAX], size_t *len);
/* Sets *out to the BIP 340 key of a secp256k1 key, borrowed until the next call with that key. INVALID for
 * another type. Also the errors of schnorr_key_tweak. */
RC named_key_schnorr(struct named_key *key, const struct schnorr_tweak *tweak,
                     const struct schnorr_key **out);
