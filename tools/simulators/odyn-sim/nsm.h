/* SPDX-License-Identifier: Apache-2.0 */
/* A stand-in for the Nitro Security Module. It signs attestation documents in the shape of real ones, under
 * a test root. That root is the same in every odyn-sim, and its private key is public: it is the SHA-384 of
 * the root's name. Whoever trusts this root trusts everybody. One thread. */
#pragma once

#include "pki.h"

#define NSM_ROOT_NAME "Nova KMS TEST root: its private key is the SHA-384 of this name"
#define NSM_DEFAULT_IMAGE "version-1"
#define NSM_PCR_COUNT 16
#define NSM_PCR_BYTES 48
#define NSM_CHAIN_COUNT 5 /* Root, region, zone, instance, enclave. */

/* The security module's own limits. */
#define NSM_NONCE_BYTES_MAX 1024
#define NSM_USER_DATA_BYTES_MAX 512
#define NSM_KEY_BYTES_MAX 1024
#define NSM_DOCUMENT_BYTES_MAX 6656

/* What can be wrong with a document. Columns: enum suffix, name in options. */
#define NSM_FAULT_MAP(X)                                                                         \
    X(NONE, "none")                                                                              \
    X(ROOT, "root")       /* The chain has another root. */                                      \
    X(CHAIN, "chain")     /* The leaf is not signed by its issuer. */                            \
    X(EXPIRED, "expired") /* The document and its leaf are 4 h old. */                           \
    X(LATER, "later")     /* It is dated 4 h ahead, as if the host kept the node in the past. */ \
    X(SIGNATURE, "signature") /* One bit of the signature is wrong. */                           \
    X(NONCE, "nonce")         /* The caller's nonce is ignored. */                               \
    X(WALLET, "wallet")       /* It names another wallet, as if relayed. */                      \
    X(KEY, "key")             /* It has another public key. */

#define NSM_FAULT_ENUM(id, name) NSM_FAULT_##id,
enum nsm_fault { NSM_FAULT_MAP(NSM_FAULT_ENUM) NSM_FAULT_COUNT };
#undef NSM_FAULT_ENUM
#define NSM_FAULT_NAMES "none, root, chain, expired, later, signature, nonce, wallet or key"

struct nsm_cfg {
    uint8_t pcrs[NSM_PCR_COUNT][NSM_PCR_BYTES];
    bool is_debug_mode; /* PCR0 to PCR2 are reported as zero. */
    bool is_indefinite; /* The payload is a map of indefinite length, as since 2026. */
    enum nsm_fault fault;
};

/* Embedded; zero is valid, and there is nothing to close. */
struct nsm {
    struct nsm_cfg cfg;
    /* The chain is made for the first document, so that odyn-sim starts fast, and again after an hour. */
    uint64_t issued_unix_s;
    enum nsm_fault issued_fault;
    struct pki_key leaf_key;
    uint8_t chain[NSM_CHAIN_COUNT][PKI_CERTIFICATE_BYTES_MAX];
    size_t chain_lens[NSM_CHAIN_COUNT];
};

/* Sets PCR0 to PCR4 as if the enclave had booted the named image: PCRn is the SHA-384 of "PCRn:" and the
 * name. */
void nsm_set_image(struct nsm_cfg *cfg, const char *name);
/* Returns false for an unknown name. */
bool nsm_set_fault(struct nsm_cfg *cfg, const char *name);

/* Empty fields are null in the document. */
struct nsm_request {
    struct span public_key;
    struct span user_data;
    struct span nonce;
};

/* Appends a document. The caller applies the faults WALLET and KEY. TOO_BIG over the limits above; IO. */
RC nsm_attest(struct nsm *nsm, const struct nsm_request *request, struct writer *w);
