/* SPDX-License-Identifier: Apache-2.0 */
/* P-384 keys, signatures and X.509 certificates for simulated attestation documents. It uses nettle and
 * writes DER itself, so it shares no code with the verifier, which uses mbedTLS. Everything is
 * deterministic, and no key is secret. Any thread. */
#pragma once

#include "base/bytes.h"

#define PKI_NUMBER_BYTES 48
#define PKI_SIGNATURE_BYTES 96 /* r and s. */
#define PKI_CERTIFICATE_BYTES_MAX 1024

/* The bits of the first byte of KeyUsage (RFC 5280, section 4.2.1.3). */
#define PKI_DIGITAL_SIGNATURE 0x80u
#define PKI_NON_REPUDIATION 0x40u
#define PKI_KEY_CERT_SIGN 0x04u
#define PKI_CRL_SIGN 0x02u

struct pki_key {
    uint8_t scalar[PKI_NUMBER_BYTES];
    uint8_t point[1 + 2 * PKI_NUMBER_BYTES]; /* SEC 1, uncompressed. */
};

/* Makes the key whose private scalar is the SHA-384 of seed. */
void pki_key_from_seed(struct pki_key *out, struct span seed);
/* Signs with ECDSA and SHA-384. As with AWS, s is high in half of all signatures. */
void pki_sign(const struct pki_key *key, struct span message,
              uint8_t out[static PKI_SIGNATURE_BYTES]);
/* Turns a low s into a high one and the reverse. The signature stays valid. */
void pki_negate_s(uint8_t signature[static PKI_SIGNATURE_BYTES]);

struct pki_certificate {
    const char *subject; /* Common names. */
    const char *issuer;
    const struct pki_key *key;
    const struct pki_key *signer;
    uint64_t not_before_unix_s; /* Both between 1970 and 2049. */
    uint64_t not_after_unix_s;
    bool is_ca;
    bool has_path_len;
    uint8_t path_len;
    uint8_t key_usage;     /* 0: no such extension. */
    struct span extension; /* The DER of one more extension, or empty. */
};

/* Appends a certificate in DER. TOO_BIG. */
RC pki_write_certificate(const struct pki_certificate *certificate, struct writer *w);
