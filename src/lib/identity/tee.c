/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads offers, and creates proofs of the enclave key. See tee.h. */
#include "identity/tee.h"

#include "base/hex.h"
#include "crypto/sha256.h"
#include "identity/binding.h"
#include "identity/signer.h"

#define TEXT_PREFIX IDENTITY_TEXT_PREFIX "TEE:v1:"
#define OFFER_REQUIRED 0x01u
/* A P-256 SubjectPublicKeyInfo. */
#define SPKI_BYTES 91

_Static_assert(sizeof(TEXT_PREFIX) - 1 + (size_t)2 * SHA256_BYTES == IDENTITY_TEE_TEXT_BYTES,
               "the prefix and the hash");

static const uint8_t offer_oid[] = { IDENTITY_OID_ARC_DER, 2 };
static const uint8_t proof_oid[] = { IDENTITY_OID_ARC_DER, 3 };
const struct span identity_tee_offer_oid_der = { offer_oid, sizeof(offer_oid) };
const struct span identity_tee_proof_oid_der = { proof_oid, sizeof(proof_oid) };

RC identity_tee_offer_write(const struct identity_tee_offer *offer, struct writer *out) {
    const uint8_t flags = offer->is_required ? OFFER_REQUIRED : 0;
    TRY(write_span(out, (struct span){ &flags, 1 }));
    return write_span(out, envelope_public_span(&offer->key));
}

RC identity_tee_offer_read(const mbedtls_x509_crt *crt, struct identity_tee_offer *out) {
    struct span value = SPAN_EMPTY;
    struct span flags = SPAN_EMPTY;
    TRY(identity_find_extension(crt, identity_tee_offer_oid_der, &value));
    struct reader r = { value.ptr, value.len };
    TRY(read_span(&r, 1, &flags));
    out->is_required = (flags.ptr[0] & OFFER_REQUIRED) != 0;
    return envelope_public_from_point((struct span){ r.ptr, r.len }, &out->key);
}

/* The binding has the wallet, the dates, and a signature over the chain id. So a proof cannot be moved
 * to another wallet or chain, and it expires with the binding. */
RC identity_tee_text(const mbedtls_x509_crt *crt, char text[static IDENTITY_TEE_TEXT_BYTES + 1]) {
    struct span binding = SPAN_EMPTY;
    uint8_t hashed[SPKI_BYTES + IDENTITY_BINDING_BYTES_MAX];
    struct writer w = { hashed, 0, sizeof(hashed) };
    uint8_t hash[SHA256_BYTES];
    TRY(identity_find_extension(crt, identity_oid_der, &binding));
    TRY(write_span(&w, (struct span){ crt->pk_raw.p, crt->pk_raw.len }));
    TRY(write_span(&w, binding));
    TRY(sha256(writer_span(&w), hash));
    memcpy(text, TEXT_PREFIX, sizeof(TEXT_PREFIX));
    hex_encode((struct span){ hash, sizeof(hash) }, text + sizeof(TEXT_PREFIX) - 1);
    return OK;
}

RC identity_tee_prove(const mbedtls_x509_crt *crt, const struct identity_tee_offer *offer,
                      const struct identity_tee_prover *prover, struct writer *out,
                      struct status *why) {
    char text[IDENTITY_TEE_TEXT_BYTES + 1];
    struct identity_tee_proof proof;
    TRY(identity_tee_text(crt, text));
    TRY(prover->encrypt(prover->ctx, span_str(text), &offer->key, &proof, why));
    TRY(write_span(out, envelope_public_span(&proof.key)));
    TRY(write_span(out, (struct span){ proof.nonce, sizeof(proof.nonce) }));
    return write_span(out, (struct span){ proof.ciphertext, sizeof(proof.ciphertext) });
}
