/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the hash of a backup's contents (backup_hash.h). */
#include "formats/backup_hash.h"

#include "crypto/sha256.h"

_Static_assert(BACKUP_HASH_BYTES == SHA256_BYTES, "the hash is a SHA-256");

static RC add_item(struct backup_hash *hash, struct span item) {
    uint8_t digest[SHA256_BYTES];
    uint8_t bytes[SHA256_BYTES + 8 + SHA256_BYTES];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(sha256(item, digest));
    TRY(write_span(&w, (struct span){ hash->bytes, sizeof(hash->bytes) }));
    TRY(write_u64(&w, item.len));
    TRY(write_span(&w, (struct span){ digest, sizeof(digest) }));
    return sha256(writer_span(&w), hash->bytes);
}

RC backup_hash_begin(struct backup_hash *hash, const struct backup_header *header,
                     struct span end) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    TRY(sha256(SPAN_LIT("nova-kms:backup-hash:1"), hash->bytes));
    TRY(add_item(hash, backup_header_write(header, bytes)));
    return add_item(hash, end);
}

RC backup_hash_add(struct backup_hash *hash, const struct backup_chunk *chunk) {
    if (chunk->body.len == 0) {
        return OK;
    }
    TRY(add_item(hash, chunk->head));
    return add_item(hash, chunk->body);
}
