/* SPDX-License-Identifier: Apache-2.0 */
/* A credential is an ephemeral TLS key with a certificate that binds it to a wallet (binding.h).
 * Credentials are reference-counted, because existing connections keep the old one after a
 * renewal. */
#pragma once

#include <mbedtls/pk.h>
#include <mbedtls/x509_crt.h>

#include "base/bytes.h"
#include "base/status.h"
#include "identity/signer.h"
#include "identity/tee.h"

struct identity_credential; /* Opaque. */

#define IDENTITY_HOST_BYTES_MAX 253
/* A certificate with an offer leaves a longer host out. With both it would exceed what clients accept in
 * a handshake (net/tls_guard.h). */
#define IDENTITY_OFFER_HOST_BYTES_MAX 220

/* Whether the certificate offers a key for proofs of clients' enclave keys (identity/tee.h). */
enum identity_offer { IDENTITY_OFFER_NONE, IDENTITY_OFFER_OPTIONAL, IDENTITY_OFFER_REQUIRED };

struct identity_credential_cfg {
    const struct identity_signer *signer; /* Borrowed for the call. */
    uint64_t chain_id;
    /* A DNS name or an IPv4 or IPv6 address for the SubjectAltName, so that standard TLS clients
     * can verify the host. NULL or empty for none, as in a client's certificate. */
    const char *host;
    uint64_t not_before_unix_s;
    uint32_t lifetime_s; /* 1 to IDENTITY_SPAN_S_MAX. */
    enum identity_offer offer;
    /* envelope_key_init, if there is an offer. It is passed in so that clients do not link nettle. */
    RC (*offer_key_init)(struct envelope_key *key);
};

/* Creates a credential with one reference; *out is NULL on error. The credential has a new P-256
 * key and a self-signed certificate (CA:FALSE, random serial, ECDSA with SHA-256) whose binding
 * passes identity_verify. Calls the signer and may block, so never call it on a thread that serves
 * requests. Errors, with *why: BAD_CONFIG (invalid host or lifetime), BAD_AUTH (the signer used
 * another wallet than it declares), the signer's errors, CRYPTO, NOMEM. */
RC identity_credential_make(struct identity_credential **out,
                            const struct identity_credential_cfg *cfg, struct status *why);

/* Fills *out, which is initialised and empty, with a second certificate for a client's credential: the
 * same key and binding, and a proof of the enclave key for the node that made offer. The caller frees
 * it, also on error. Errors, blocking and *why are those of identity_tee_prove. Any thread. */
RC identity_credential_prove(struct identity_credential *credential,
                             const struct identity_tee_offer *offer,
                             const struct identity_tee_prover *prover, mbedtls_x509_crt *out,
                             struct status *why);

/* The longest ticket that NodeService.Attest returns (identity/ticket.h). */
#define IDENTITY_TICKET_BYTES_MAX 128
/* The DER content bytes of the OID of a ticket's extension: IDENTITY_OID with 4 as its last component. */
extern const struct span identity_ticket_oid_der;

/* Like identity_credential_prove, with a node's ticket instead of a proof. Does not block. MALFORMED unless the
 * ticket has 1 to IDENTITY_TICKET_BYTES_MAX bytes; CRYPTO. Any thread. */
RC identity_credential_add_ticket(struct identity_credential *credential, struct span ticket,
                                  mbedtls_x509_crt *out);

/* Adds a reference and returns credential. Any thread. */
struct identity_credential *identity_credential_ref(struct identity_credential *credential);
/* Releases one reference and sets *credential to NULL. The last release wipes and frees the
 * credential. Accepts NULL. Any thread. */
void identity_credential_close(struct identity_credential **credential);

/* The pointers below are borrowed while the caller holds a reference. Certificate and key are
 * non-const only because mbedtls_ssl_conf_own_cert requires it; do not modify them. Several threads
 * may sign with the key concurrently. */
mbedtls_x509_crt *identity_credential_crt(struct identity_credential *credential);
mbedtls_pk_context *identity_credential_key(struct identity_credential *credential);
/* Returns the private key of the credential's offer, or NULL if it has no offer. */
const struct envelope_key *
identity_credential_offered(const struct identity_credential *credential);
const struct wallet *identity_credential_wallet(const struct identity_credential *credential);
uint64_t identity_credential_not_after_unix_s(const struct identity_credential *credential);
