/* SPDX-License-Identifier: Apache-2.0 */
/* A backup file on disk. It is written chunk by chunk, and its chunks can be read in any order. Any
 * thread; one owner. Every error sets *why to a message that names the path. */
#pragma once

#include <limits.h>

#include "base/arena.h"
#include "formats/backup_hash.h"

/* Embedded; zero is closed. */
struct backup_file {
    const char *path; /* Borrowed. */
    int fd;
    struct backup_header header;
    uint64_t len;     /* The end of the last complete chunk. Bytes after it are ignored. */
    uint64_t size;    /* Of the file on disk, including anything after len. */
    uint64_t *places; /* The offset of each chunk. */
    size_t count;
    size_t place_count_max;
    bool is_whole; /* The last chunk is the end marker. */
};

/* Opens a file for reading, and finds its chunks. It takes no lock: a published file is never changed.
 * NOT_FOUND, and the errors of backup_file_load; the file is closed then. */
RC backup_file_open(struct backup_file *file, const char *path, struct status *why);
/* Opens a file for writing, and locks it until close. Creates it with mode 0600 if it does not exist, and
 * does not follow a link. EXISTS: another process is writing it; IO. */
RC backup_file_lock(struct backup_file *file, const char *path, struct status *why);
/* Reads the header and finds the chunks of a file whose path and fd are set. MALFORMED: if len is 0 the
 * header is unreadable, otherwise a chunk is damaged. INVALID: it is not a regular file. IO, NOMEM. */
RC backup_file_load(struct backup_file *file, struct status *why);
/* Replaces the content of a writable file with a header. IO. */
RC backup_file_begin(struct backup_file *file, const struct backup_header *header,
                     struct status *why);
void backup_file_close(struct backup_file *file);

/* Appends complete chunks, as a node returns them. MALFORMED: the bytes are not chunks. IO: any
 * bytes written are ignored. NOMEM. */
RC backup_file_add(struct backup_file *file, struct span chunks, struct status *why);
/* Reads a chunk into the arena. IO, NOMEM. */
RC backup_file_read(const struct backup_file *file, size_t idx, struct arena *arena,
                    struct backup_chunk *out, struct status *why);
/* Reads a complete file, and computes its hash. IO, NOMEM, CRYPTO. */
RC backup_file_hash(const struct backup_file *file, struct backup_hash *out, struct status *why);

/* Flushes a complete file to disk. IO. */
RC backup_file_sync(const struct backup_file *file, struct status *why);
/* Flushes a complete file, renames it to path, and flushes the directory. IO. */
RC backup_file_publish(const struct backup_file *file, const char *path, struct status *why);

#define BACKUP_ASIDE_PATH_BYTES (PATH_MAX + 32)
/* Renames a file to PATH.LABEL-N, with the lowest N that is free, and returns that name in aside. label
 * has at most 16 bytes. IO. */
RC backup_file_set_aside(const char *path, const char *label,
                         char aside[static BACKUP_ASIDE_PATH_BYTES], struct status *why);
