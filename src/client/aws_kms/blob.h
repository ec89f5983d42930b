/* SPDX-License-Identifier: Apache-2.0 */
/* The CiphertextBlob of the AWS KMS port, and the encoding of its EncryptionContext. Users store blobs, so
 * neither format ever changes (docs/reference/named-keys.md). Pure, any thread. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"

#define AWS_CONTEXT_BYTES_MAX ((size_t)64 * 1024)
/* What a blob has besides its name and ciphertext. */
#define AWS_BLOB_HEADER_BYTES 2u

struct aws_blob {
    struct span name;       /* NAME or NAME#CONTEXT. */
    struct span ciphertext; /* As the node returns it. */
};

/* Splits a blob; *out borrows from bytes. The name never selects a generation. MALFORMED, TRUNCATED. */
RC aws_blob_read(struct span bytes, struct aws_blob *out);
/* Builds a blob in the arena. TOO_BIG, NOMEM. */
RC aws_blob_write(const struct aws_blob *blob, struct arena *arena, struct span *out);
/* Encodes an EncryptionContext as associated data, in the arena. `object` is a JSON value that
 * secret_json_read has accepted, and is no string. MALFORMED unless it is an object of strings with different
 * keys; TOO_BIG; NOMEM. */
RC aws_context_encode(struct span object, struct arena *arena, struct span *out);
