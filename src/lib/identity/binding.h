/* SPDX-License-Identifier: Apache-2.0 */
/* A wallet binding is a wallet's signed statement that a TLS key belongs to it. The certificate
 * carries the binding, and the TLS handshake proves that the peer holds the key. Together they
 * authenticate the wallet.
 *
 * The wallet signs this text as an EIP-191 personal message:
 *     NovaKMS:TLS:v1:<chain_id>:<SHA-256 of the SubjectPublicKeyInfo DER>:<not_before>:<not_after>
 * chain_id and the dates (Unix seconds) are decimal, and the hash is 64 lowercase hex digits. The
 * certificate carries {wallet, not_before, not_after, signature} (TlsBinding in frame.proto) as the
 * value of one non-critical extension.
 *
 * The extension's OID is derived from the random UUID d4aacd4c-dff0-4a75-9f4f-bc682f310e37, under
 * the arc that Microsoft reserves for this purpose (1.2.840.113556.1.8000.2554). The standard arc
 * for UUIDs, 2.25, is unusable: Go's crypto/x509 and other parsers reject a certificate with a
 * 128-bit OID component. */
#pragma once

#include <mbedtls/x509_crt.h>

#include "base/bytes.h"
#include "base/status.h"
#include "base/wallet.h"
#include "crypto/eth.h"

#define IDENTITY_OID "1.2.840.113556.1.8000.2554.54442.52556.57328.19061.40783.12347439.3214903.1"
/* The OID's DER content bytes, without the last component. */
#define IDENTITY_OID_ARC_DER                                                                      \
    0x2a, 0x86, 0x48, 0x86, 0xf7, 0x14, 0x01, 0xbe, 0x40, 0x93, 0x7a, 0x83, 0xa9, 0x2a, 0x83,     \
        0x9a, 0x4c, 0x83, 0xbf, 0x70, 0x81, 0x94, 0x75, 0x82, 0xbe, 0x4f, 0x85, 0xf1, 0xd0, 0x2f, \
        0x81, 0xc4, 0x9c, 0x37
/* The DER content bytes of IDENTITY_OID. */
extern const struct span identity_oid_der;

#define IDENTITY_SPAN_S_MAX 86400u
/* Holds the longest signed text and its NUL. Each of the three numbers has up to 20 digits. */
#define IDENTITY_TEXT_BYTES (15 + 20 + 1 + 64 + 1 + 20 + 1 + 20 + 1)
/* Holds an encoded binding: 22 bytes for the wallet, up to 11 per date, 67 for the signature. */
#define IDENTITY_BINDING_BYTES_MAX 111

struct identity_binding {
    struct wallet wallet;
    uint64_t not_before_unix_s;
    uint64_t not_after_unix_s;
    struct eth_signature signature;
};

/* What the wallet signs about a key. */
struct identity_claim {
    uint64_t chain_id;
    struct span spki_der; /* Borrowed. */
    uint64_t not_before_unix_s;
    uint64_t not_after_unix_s;
};

/* Writes the text to sign into text, and points *out at it. CRYPTO. */
RC identity_claim_text(const struct identity_claim *claim, char text[static IDENTITY_TEXT_BYTES],
                       struct span *out);
/* Appends the extension's value. TOO_BIG unless out has space for it; IDENTITY_BINDING_BYTES_MAX is
 * always enough. */
RC identity_binding_encode(const struct identity_binding *binding, struct writer *out);
/* Reads exactly what identity_binding_encode writes: all four fields, in order, each once, in their
 * shortest form, and nothing after them. MALFORMED otherwise. */
RC identity_binding_decode(struct span value, struct identity_binding *out);

struct identity_verify_cfg {
    uint64_t chain_id;
    uint64_t now_unix_s;
    uint64_t skew_s; /* The allowed clock skew. */
};

struct identity_peer {
    struct wallet wallet;
    uint64_t not_before_unix_s;
    uint64_t not_after_unix_s; /* The connection's identity expires at this time. */
};

/* Verifies the binding in crt and returns the wallet. Only the leaf is examined; crt->next is
 * ignored. The certificate's own signature is not checked, because the wallet's signature covers
 * the key and nothing else in the certificate is trusted. The handshake must prove that the peer
 * holds the key. Reads no clock and takes about 60 microseconds. Any thread.
 *
 * On error *out is zero and *why is UNAUTHENTICATED with a message:
 *   MALFORMED  the binding is missing, repeated, critical or undecodable; the key is not an
 *              uncompressed P-256 point; or the dates differ from the certificate's
 *   EXPIRED    the binding is not valid now, even allowing for the skew
 *   TOO_BIG    the binding is valid for longer than IDENTITY_SPAN_S_MAX
 *   BAD_AUTH   it was signed by another wallet, or for another key, chain or dates
 *   CRYPTO */
RC identity_verify(const mbedtls_x509_crt *crt, const struct identity_verify_cfg *cfg,
                   struct identity_peer *out, struct status *why);
/* Returns the value of crt's extension with that OID (DER content bytes); *value borrows from crt.
 * NOT_FOUND; MALFORMED or TRUNCATED if the extension is repeated or critical, or the list does not
 * parse. Any thread. */
RC identity_find_extension(const mbedtls_x509_crt *crt, struct span oid, struct span *value);
/* Returns true if crt appears to contain a binding, valid or not. */
bool identity_has_binding(const mbedtls_x509_crt *crt);
/* Like identity_verify, for a certificate in DER without trailing bytes. */
RC identity_verify_der(struct span der, const struct identity_verify_cfg *cfg,
                       struct identity_peer *out, struct status *why);
