/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the size of a peer's authentication messages in the TLS handshake. mbedTLS verifies every
 * signature in the peer's chain before it calls us, even those of untrusted authorities, and an
 * attacker can choose keys that take seconds to verify. A legitimate peer sends one certificate
 * with a P-256 key, so an expensive chain can be recognized by its size, even when TLS 1.3 encrypts
 * it. */
#pragma once

#include "base/bytes.h"

/* Limit for the bodies of all records except complete hellos (docs/reference/protocol.md, section
 * 2). */
#define TLS_PROOF_BYTES_MAX 1200u

/* Embed it in its owner, zeroed. */
struct tls_guard {
    uint8_t head[9];   /* The record's header, and that of its first message. */
    size_t seen_bytes; /* Within the current record. */
    size_t proof_bytes;
};

/* Inspects handshake bytes before TLS sees them. Returns false if the limit is exceeded; the bytes
 * must then not be passed on. */
bool tls_guard_pass(struct tls_guard *guard, struct span bytes);
