/* SPDX-License-Identifier: Apache-2.0 */
/* Taking a backup: what a store holds, chunk by chunk (format.h). One owner; the store's lock is held
 * for backup_take_begin and each backup_take_read. */
#pragma once

#include "formats/backup.h"
#include "store/store.h"

/* What one section under the lock reads at most, but for a single record that is larger. */
#define BACKUP_SECTION_COUNT 64u
#define BACKUP_SECTION_BYTES ((size_t)64 * 1024)
/* What a chunk follows. */
struct backup_cursor {
    uint16_t version;               /* Of the file. */
    const struct backup_head *head; /* NULL: it is the first. */
    const uint8_t *tag;             /* XAES_TAG_BYTES, of the sealed head. */
    uint64_t
        age_max_ms; /* Of the whole backup: what was deleted since it began must be remembered. */
};

/* A chunk while it is filled. */
struct backup_take {
    uint16_t version;
    struct backup_head head;
    struct writer body;  /* Records, in the caller's memory. */
    size_t wanted_bytes; /* After TOO_BIG: of the record that has no room. */
    bool is_ended;       /* The whole log was read: the file ends behind this chunk. */
};

/* Begins a chunk. body is zero: the caller gives it memory. AGAIN with *why, ABORTED: the backup has to
 * begin again, because it was begun on another boot of a node, or too long ago. */
RC backup_take_begin(struct backup_take *take, const struct store *s,
                     const struct backup_cursor *cursor, uint64_t now_unix_ms, struct status *why);
/* Reads the next section. TOO_BIG: the next record does not fit. The chunk ends before it, or, if it has
 * none yet, needs more memory. */
RC backup_take_read(struct backup_take *take, struct store *s, uint64_t now_unix_ms);

/* What backup_take_seal writes beside the body. */
#define BACKUP_TAKE_EXTRA_BYTES (2 * BACKUP_FRAME_BYTES + BACKUP_SEAL_BYTES)
/* Writes the chunk as it stands in the file, and behind the last one the end. TOO_BIG, IO. */
RC backup_take_seal(const struct backup_take *take, const struct xaes_key *key,
                    const struct backup_header *header, struct writer *out);
