/* SPDX-License-Identifier: Apache-2.0 */
/* The encryption format of Odyn, the enclave's key service. Nodes use it to transfer the master
 * secret between enclaves. It combines ECDH on P-384 (SEC 1, NIST SP 800-56A), HKDF-SHA256 (RFC
 * 5869) and AES-256-GCM (SP 800-38D):
 *
 *     key = HKDF(ikm = x of the shared point, salt = min(A, B) max(A, B) nonce,
 *                info = "capsule-ecdh-aes256gcm-v1", 32 bytes)
 *
 * A and B are the two public keys as uncompressed SEC 1 points. They are sorted bytewise, so both
 * sides compute the same salt. There is no additional data. The keys are static, so an envelope
 * proves no freshness and a replay decrypts again. A protocol that needs freshness puts it into the
 * plaintext, as the exchange between peers does.
 *
 * Any thread. libnovakms must use only the public keys and envelope_key_close: the rest needs nettle. */
#pragma once

#include "base/bytes.h"
#include "base/secret.h"

#define ENVELOPE_SCALAR_BYTES 48
/* 0x04, x, y. */
#define ENVELOPE_POINT_BYTES 97
#define ENVELOPE_DER_BYTES 120
#define ENVELOPE_NONCE_BYTES 12
#define ENVELOPE_TAG_BYTES 16
#define ENVELOPE_PLAIN_BYTES_MAX (16 * 1024 * 1024)

/* A point on the curve other than infinity. Create one only with the functions below. */
struct envelope_public {
    uint8_t sec1[ENVELOPE_POINT_BYTES];
};

static inline struct span envelope_public_span(const struct envelope_public *key) {
    return (struct span){ key->sec1, ENVELOPE_POINT_BYTES };
}
/* Compares the SEC 1 encodings. */
bool envelope_public_equal(const struct envelope_public *a, const struct envelope_public *b);
/* Parses a DER SubjectPublicKeyInfo (RFC 5480), the form of teePubkey in the registry. An
 * uncompressed P-384 point has exactly one such encoding, and no other is accepted. MALFORMED for
 * another length, algorithm, curve or form, or a point off the curve; CRYPTO, NOMEM. */
RC envelope_public_parse(struct span der, struct envelope_public *out);
/* Returns true if der has that encoding. Does not check that the point is on the curve. */
bool envelope_public_has_form(struct span der);
/* Like envelope_public_parse, for a bare SEC 1 point. */
RC envelope_public_from_point(struct span sec1, struct envelope_public *out);
/* Writes the DER that envelope_public_parse reads. */
void envelope_public_write(const struct envelope_public *key,
                           uint8_t der[static ENVELOPE_DER_BYTES]);

/* A key pair, embedded in its owner; zeroed means closed. Any thread may encrypt and decrypt with
 * it. */
struct envelope_key {
    struct secret scalar; /* Big-endian. */
    struct envelope_public public_key;
};

/* Generates a key from the kernel's random generator. IO, CRYPTO, NOMEM. */
RC envelope_key_init(struct envelope_key *key);
/* Copies scalar; the caller wipes its own copy. INVALID unless it is between 1 and the group's
 * order minus 1; CRYPTO, NOMEM. */
RC envelope_key_from_scalar(struct envelope_key *key,
                            const uint8_t scalar[static ENVELOPE_SCALAR_BYTES]);
/* Wipes the private key. Accepts a zeroed or closed key. */
void envelope_key_close(struct envelope_key *key);

/* Writes the x coordinate of the ECDH shared point, for callers with their own key derivation. The
 * caller wipes it. MALFORMED if peer is not on the curve. */
RC envelope_agree(const struct envelope_key *own, const struct envelope_public *peer,
                  uint8_t shared[static ENVELOPE_SCALAR_BYTES]);

/* The parameters of one message between two keys. All pointers are borrowed. */
struct envelope {
    const struct envelope_key *own;
    const struct envelope_public *peer;
    const uint8_t *nonce; /* ENVELOPE_NONCE_BYTES. Never reuse it for the same pair of keys. */
};

/* Encrypts plain. Writes plain.len + ENVELOPE_TAG_BYTES bytes: the ciphertext, then the tag. out
 * must not overlap plain. TOO_BIG over ENVELOPE_PLAIN_BYTES_MAX; CRYPTO, NOMEM. */
RC envelope_seal(const struct envelope *envelope, struct span plain, uint8_t *out);
/* Decrypts ciphertext, which includes the tag. Writes ciphertext.len - ENVELOPE_TAG_BYTES bytes.
 * out must not overlap the input. TRUNCATED if the input is shorter than a tag. BAD_AUTH if
 * authentication fails; out then holds zeros. TOO_BIG, CRYPTO, NOMEM. */
RC envelope_open(const struct envelope *envelope, struct span ciphertext, uint8_t *out);
