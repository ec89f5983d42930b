/* SPDX-License-Identifier: Apache-2.0 */
/* The public key of a named key: its text forms, and the statement in which the cluster signs that the
 * key belongs to an application (docs/reference/named-keys.md). Nodes make statements, and clients verify
 * them. Any thread. */
#pragma once

#include <jansson.h>

#include "base/status.h"
#include "crypto/age.h"
#include "crypto/child_name.h"
#include "crypto/eth.h"
#include "crypto/named_key_id.h"

#define PUBLIC_KEY_SPKI_BYTES_MAX 91
#define PUBLIC_KEY_PEM_BYTES 192
#define PUBLIC_KEY_JWK_BYTES 144
#define PUBLIC_KEY_ADDRESS_BYTES 64
#define PUBLIC_KEY_DIGEST_BYTES 32
#define PUBLIC_KEY_FILE_BYTES_MAX 16384u

/* NUL-terminated texts. */
struct public_key_texts {
    char pem[PUBLIC_KEY_PEM_BYTES]; /* A SubjectPublicKeyInfo. It ends with a newline. */
    char jwk[PUBLIC_KEY_JWK_BYTES]; /* In the canonical form of RFC 7638. */
    /* secp256k1: the Ethereum address (EIP-55). age: the recipient. Otherwise empty. */
    char address[PUBLIC_KEY_ADDRESS_BYTES];
};

/* Writes the text forms of a raw public key. MALFORMED unless key has the length and form of its type. */
RC public_key_format(enum named_key_type type, struct span key, struct public_key_texts *out);

/* A SubjectPublicKeyInfo in DER. */
struct public_key_spki {
    uint8_t bytes[PUBLIC_KEY_SPKI_BYTES_MAX];
    size_t len;
};
/* Encodes a raw public key. Has the errors of public_key_format. */
RC public_key_to_spki(enum named_key_type type, struct span key, struct public_key_spki *out);

/* A statement. It holds copies, so it may be moved. */
struct public_key_statement {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint32_t generation;
    uint64_t app_id;
    char name[CHILD_NAME_BYTES_MAX + 1];
    enum named_key_type type;
    uint32_t version;
    uint8_t key[NAMED_KEY_PUBLIC_BYTES_MAX]; /* named_key_public_len(type) bytes. */
    struct eth_signature signature;
};

/* Copies id and key into the statement, and leaves the other fields. MALFORMED for an invalid name, type
 * or version, or a key that does not have its type's length and form. */
RC public_key_statement_set(struct public_key_statement *statement, const struct named_key_id *id,
                            struct span key);
/* Returns the raw public key, borrowed from the statement. */
static inline struct span public_key_of(const struct public_key_statement *statement) {
    return (struct span){ statement->key, named_key_public_len(statement->type) };
}

/* Writes the EIP-712 digest that the statement's signature signs. */
void public_key_digest(const struct public_key_statement *statement,
                       uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]);

/* Writes the EIP-712 digest with which a statement signer vouches for a node's TLS key, a SubjectPublicKeyInfo. */
void public_key_proof_digest(struct span spki, uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]);

struct named_key; /* crypto/named_key.h */
/* Sets statement->signature with the key from named_key_derive_signer. CRYPTO. */
RC public_key_sign(struct public_key_statement *statement, const struct named_key *signer);
/* Signs the digest of public_key_proof_digest with such a key. CRYPTO. */
RC public_key_prove(struct span spki, const struct named_key *signer, struct eth_signature *out);

/* The statement that an age recipient is an app's import identity. It has an EIP-712 type of its own, so the
 * statement of a key that the application can use never passes for it. */
struct public_key_recipient {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t app_id;
    uint32_t generation;
    struct age_recipient key;
};
void public_key_recipient_digest(const struct public_key_recipient *recipient,
                                 uint8_t out[static PUBLIC_KEY_DIGEST_BYTES]);
/* Signs that digest with the key from named_key_derive_signer. CRYPTO. */
RC public_key_sign_recipient(const struct public_key_recipient *recipient,
                             const struct named_key *signer, struct eth_signature *out);
/* BAD_AUTH unless the signer has signed it. A verifier takes only recipient->key from a node. */
RC public_key_verify_recipient(const struct public_key_recipient *recipient, struct span signature,
                               const struct wallet *signer);

/* What a verifier knows in advance. It never takes these from the statement. */
struct public_key_expected {
    struct wallet signer;
    uint64_t app_id;
    struct span name; /* Borrowed. */
};
/* Returns BAD_AUTH and sets *why (INVALID_ARGUMENT), unless the signer has signed the statement and the
 * statement is about that app and name. CRYPTO, also with *why. */
RC public_key_verify(const struct public_key_statement *statement,
                     const struct public_key_expected *expected, struct status *why);

/* Returns the statement as a JSON object, with the unsigned members "pem", "jwk" (an object) and, if the
 * type has one, "address". The caller releases it with json_decref. Returns NULL without memory, or if an
 * id exceeds 2^63 - 1. */
json_t *public_key_to_json(const struct public_key_statement *statement);
/* Parses a statement's file, with or without a byte order mark. Does not verify it. MALFORMED or
 * TOO_BIG, with *why set (INVALID_ARGUMENT). */
RC public_key_from_json(struct span file, struct public_key_statement *out, struct status *why);

/* Finds a generation's signer in `pins`: one address for all generations, or a list such as "0=0x...,1=0x...".
 * INVALID if it is neither, BAD_AUTH if the list lacks the generation; both set *why. */
RC public_key_select_signer(struct span pins, uint32_t generation, struct wallet *out,
                            struct status *why);
