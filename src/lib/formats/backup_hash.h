/* SPDX-License-Identifier: Apache-2.0 */
/* The hash of a backup's whole contents, which custodians accept (docs/reference/recovery-formats.md). The tags
 * that chain the chunks cannot serve for this: whoever knows the file's key can forge a chunk with the same tag.
 *
 * The hash covers the header, the end, and then the chunks from last to first, as a restore sends them. It needs
 * no key. Pure, any thread. */
#pragma once

#include "formats/backup.h"

/* After the first chunk of the file is added, `bytes` is the file's hash. */
struct backup_hash {
    uint8_t bytes[BACKUP_HASH_BYTES];
};

/* `end` is the encrypted head that the restore names as the file's last. CRYPTO. */
RC backup_hash_begin(struct backup_hash *hash, const struct backup_header *header, struct span end);
/* Adds a chunk. A chunk without a body holds no records and is skipped, so an intact file has the same hash in a
 * salvage, which sends the end as a part. CRYPTO. */
RC backup_hash_add(struct backup_hash *hash, const struct backup_chunk *chunk);
