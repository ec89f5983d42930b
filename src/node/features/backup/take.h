/* SPDX-License-Identifier: Apache-2.0 */
/* Takes a backup of a store, one chunk at a time (formats/backup.h). One owner, who holds the
 * store's lock during backup_take_begin and each backup_take_read. */
#pragma once

#include "formats/backup.h"
#include "store/store.h"

/* The most that one critical section reads. A single larger record is read whole. */
#define BACKUP_SECTION_COUNT 64u
#define BACKUP_SECTION_BYTES ((size_t)64 * 1024)
/* The position after which a chunk continues the file. */
struct backup_cursor {
    uint16_t version;               /* Of the file. */
    const struct backup_head *head; /* The previous head; NULL for the first chunk. */
    const uint8_t *tag;             /* The encrypted head's tag: XAES_TAG_BYTES. */
    /* Limit for the whole backup: deletes since its start must not have been collected. */
    uint64_t age_max_ms;
};

/* A chunk that is being filled. */
struct backup_take {
    uint16_t version;
    struct backup_head head;
    struct writer body;  /* Records, in the caller's memory. */
    size_t wanted_bytes; /* After TOO_BIG: the size of the record that did not fit. */
    bool is_ended;       /* The whole log was read: this is the last chunk. */
};

/* Starts a chunk. The caller then assigns memory to `body`. AGAIN, with ABORTED in *why: the backup
 * must start over, because it was started by another incarnation or too long ago. */
RC backup_take_begin(struct backup_take *take, const struct store *s,
                     const struct backup_cursor *cursor, uint64_t now_unix_ms, struct status *why);
/* Reads the next section of the log. TOO_BIG: the next record does not fit. The caller then ends
 * the chunk or, if it is still empty, provides more memory. */
RC backup_take_read(struct backup_take *take, struct store *s, uint64_t now_unix_ms);

/* The most that backup_take_seal writes in addition to the body. */
#define BACKUP_TAKE_EXTRA_BYTES (2 * BACKUP_FRAME_BYTES + BACKUP_SEAL_BYTES)
/* Encrypts the chunk and writes it in file format, followed by the end marker if it is the last.
 * TOO_BIG, IO. */
RC backup_take_seal(const struct backup_take *take, const struct xaes_key *key,
                    const struct backup_header *header, struct writer *out);
