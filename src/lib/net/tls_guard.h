/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds what a peer sends to prove who it is. mbedTLS checks every signature of the chain that a
 * peer shows before it asks us, also those of authorities that nobody here trusts, and these can
 * have keys that take seconds. Ours is one certificate with a P-256 key, so a chain that costs much
 * is recognised by its size, also where TLS 1.3 encrypts it. */
#pragma once

#include "base/bytes.h"

/* Of all records but whole hellos, their headers not counted (docs/reference/protocol.md, section 2). */
#define TLS_PROOF_BYTES_MAX 1200u

/* Embedded; zero at first. */
struct tls_guard {
    uint8_t head[9];   /* The record's header, and that of its first message. */
    size_t seen_bytes; /* Of the record. */
    size_t proof_bytes;
};

/* Takes the next bytes from the wire, before TLS does, until the handshake is over. False: they are
 * more than is allowed, and must not be handed on. */
bool tls_guard_pass(struct tls_guard *guard, struct span bytes);
