/* SPDX-License-Identifier: Apache-2.0 */
/* Proof that a TLS client holds its enclave's P-384 key, the registry's teePubkey (docs/reference/protocol.md,
 * "Proof of the enclave key"). A wallet signature alone is weak evidence, because an application may
 * sign any text for anybody.
 *
 * Odyn cannot sign with that key. It can only encrypt to another P-384 key, so the proof is made for
 * one verifier. A node's certificate carries an *offer*: a P-384 key that lives as long as that
 * certificate. The client has Odyn encrypt a text that names its own TLS key and wallet binding to the
 * offered key, and puts the result into its certificate. Only the holder of the enclave key, or that
 * node itself, can produce the ciphertext. The offered key never encrypts, so no output of a node can
 * be reflected as a proof.
 *
 * Any thread. */
#pragma once

#include <mbedtls/x509_crt.h>

#include "base/status.h"
#include "crypto/envelope.h"

/* The DER content bytes of the extensions' OIDs: IDENTITY_OID with 2 or 3 as its last component. */
extern const struct span identity_tee_offer_oid_der;
extern const struct span identity_tee_proof_oid_der;

/* "NovaKMS:TEE:v1:" and a SHA-256 in hex. */
#define IDENTITY_TEE_TEXT_BYTES (15 + 64)
#define IDENTITY_TEE_CIPHERTEXT_BYTES (IDENTITY_TEE_TEXT_BYTES + ENVELOPE_TAG_BYTES)
/* The extensions' values. */
#define IDENTITY_TEE_OFFER_BYTES (1 + ENVELOPE_POINT_BYTES)
#define IDENTITY_TEE_PROOF_BYTES \
    (ENVELOPE_POINT_BYTES + ENVELOPE_NONCE_BYTES + IDENTITY_TEE_CIPHERTEXT_BYTES)

struct identity_tee_offer {
    bool is_required; /* The node refuses application calls without a proof. */
    struct envelope_public key;
};

/* Appends the extension's value. TOO_BIG without space for IDENTITY_TEE_OFFER_BYTES. */
RC identity_tee_offer_write(const struct identity_tee_offer *offer, struct writer *out);
/* Reads the offer in a node's certificate. NOT_FOUND if there is none; MALFORMED, TRUNCATED, NOMEM. */
RC identity_tee_offer_read(const mbedtls_x509_crt *crt, struct identity_tee_offer *out);

/* Writes the text that a proof for crt encrypts, and a NUL. NOT_FOUND if crt has no binding; MALFORMED,
 * TRUNCATED, TOO_BIG, CRYPTO. */
RC identity_tee_text(const mbedtls_x509_crt *crt, char text[static IDENTITY_TEE_TEXT_BYTES + 1]);

struct identity_tee_proof {
    struct envelope_public key; /* The enclave's. */
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    uint8_t ciphertext[IDENTITY_TEE_CIPHERTEXT_BYTES];
};

/* Access to the enclave's key. Its user borrows ctx. */
struct identity_tee_prover {
    /* Encrypts text, IDENTITY_TEE_TEXT_BYTES long, from the enclave's key to receiver. May block. On
     * error *why has a message. */
    struct rc (*encrypt)(void *ctx, struct span text, const struct envelope_public *receiver,
                         struct identity_tee_proof *out, struct status *why);
    void *ctx;
};

/* Appends the value of the extension that proves the enclave key for crt's TLS key and wallet binding
 * to the node that made offer. Calls the prover, and returns its errors with their message in *why.
 * NOT_FOUND if crt has no binding; TOO_BIG without space for IDENTITY_TEE_PROOF_BYTES; CRYPTO. */
RC identity_tee_prove(const mbedtls_x509_crt *crt, const struct identity_tee_offer *offer,
                      const struct identity_tee_prover *prover, struct writer *out,
                      struct status *why);

enum identity_tee_state {
    IDENTITY_TEE_ABSENT,
    IDENTITY_TEE_INVALID, /* Malformed, forged, or made for another offer, TLS key or binding. */
    IDENTITY_TEE_PROVEN,
};

struct identity_tee_peer {
    enum identity_tee_state state;
    uint8_t key_der[ENVELOPE_DER_BYTES]; /* If PROVEN; encoded as the registry's teePubkey. */
};

/* Checks the proof in a client's certificate with the private key of this node's offer. The caller has
 * verified the binding, and compares out->key_der with the registry. A bad proof is a state, not an
 * error. Costs at most one P-384 multiplication (milliseconds), so it must not run on a thread that
 * serves calls. CRYPTO, NOMEM: *out is not PROVEN. */
RC identity_tee_verify(const mbedtls_x509_crt *crt, const struct envelope_key *offered,
                       struct identity_tee_peer *out);
