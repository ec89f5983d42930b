/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts a result to the RSA key in a request's Recipient, as CMS EnvelopedData (RFC 5652) with RSAES-OAEP and
 * AES-256-CBC. The attestation document is not verified: whoever can call the port could ask for the plaintext.
 *
 * Uses PSA's key store and random generator. mbedTLS 2.28 has no lock for them, so use one thread only. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/status.h"

/* The most by which a CiphertextForRecipient is longer than its plaintext. */
#define AWS_RECIPIENT_OVERHEAD_BYTES_MAX 768u

struct aws_recipient;

/* Makes a content key, and encrypts it to the document's public key. *out is in the arena, which wipes it.
 * MALFORMED with *why; NOMEM; CRYPTO. */
RC aws_recipient_make(struct span document, struct arena *arena, const struct aws_recipient **out,
                      struct status *why);
/* Builds the CiphertextForRecipient in the arena. TOO_BIG for about 64 KiB or more; NOMEM; CRYPTO. */
RC aws_recipient_encrypt(const struct aws_recipient *recipient, struct span plaintext,
                         struct arena *arena, struct span *out);
