/* SPDX-License-Identifier: Apache-2.0 */
/* Signatures of named keys in the encodings of X.509: DER for ECDSA, and 64 bytes for Ed25519. Only clients
 * use this file. Pure, any thread. */
#pragma once

#include "crypto/named_key_id.h"

/* A sequence of two integers, each with a tag, a length and a leading zero. */
#define SIGNATURE_DER_BYTES_MAX (2 + 2 * (3 + 32))

/* Writes the r and s at the start of `raw` as an Ecdsa-Sig-Value (RFC 3279) into an empty writer. INVALID
 * unless the type is secp256k1 or P-256; MALFORMED if raw is too short; TOO_BIG. */
RC signature_write_der(enum named_key_type type, struct span raw, struct writer *der);
/* Verifies a signature with a raw public key. `input` is a SHA-256 digest for ECDSA, where s may be high, and
 * the message for Ed25519. BAD_AUTH if the signature is invalid; MALFORMED if the key is; CRYPTO. */
RC signature_verify(enum named_key_type type, struct span key, struct span input,
                    struct span signature);
