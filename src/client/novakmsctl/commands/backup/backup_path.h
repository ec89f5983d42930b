/* SPDX-License-Identifier: Apache-2.0 */
/* The FILE operand of backup and restore: a regular file, a symbolic link, a pipe, or "-". One thread.
 * Errors come with a *why that names the path. */
#pragma once

#include <limits.h>

#include "crypto/generation.h"
#include "formats/backup_file.h"

/* Opens a backup for reading. "-" and pipes are first copied to a temporary file, because a backup is not
 * read in order. Borrows path. Returns the errors of backup_file_open. */
RC ctl_backup_open(struct backup_file *file, const char *path, struct status *why);

/* The destination of a new backup. Must not move. A zeroed struct is closed. */
struct ctl_destination {
    char path[PATH_MAX];      /* With symbolic links resolved. */
    char part_path[PATH_MAX]; /* The path of part. */
    /* The backup while it is taken: PATH.part, which is locked; for a stream a temporary file. Its count
     * is not 0 if an earlier run has left chunks. */
    struct backup_file part;
    /* The backup that is at path now. Its len is 0 if there is none. */
    struct backup_file old;
    bool is_stream;   /* A pipe, a character device or standard output. */
    bool is_stdout;   /* Nothing else may be written to standard output. */
    bool is_device;   /* The backup is not known to be stored anywhere, as with /dev/null. */
    int stream_fd;    /* If is_stream. */
    bool is_part_odd; /* PATH.part holds something that is not a backup. */
    bool is_forked;   /* The old file may be of another branch. The caller sets it. */
    /* The new name of the old file; empty if it was not kept. */
    char kept[BACKUP_ASIDE_PATH_BYTES];
    /* The hashes of the generations of the cluster's master secret. The caller sets them from the node's
     * response. Older nodes name none. */
    uint8_t secrets[GENERATION_MAX + 1][BACKUP_HASH_BYTES];
    size_t secret_count;
};

/* Opens the destination and locks it. suffix is appended to the name, unless that names a stream. Blocks
 * until a named pipe has a reader. INVALID: something other than a backup is there. EXISTS: another process
 * is writing it. IO. Call ctl_destination_close in any case. */
RC ctl_destination_open(struct ctl_destination *d, const char *name, const char *suffix,
                        struct status *why);
/* Also removes a PATH.part that is empty. */
void ctl_destination_close(struct ctl_destination *d);

/* Empties the part for a new backup. If its content may be the only copy of some data, it is renamed
 * first. INVALID: the old file is of a master secret that is not the cluster's. EXISTS, IO. */
RC ctl_destination_begin(struct ctl_destination *d, const struct backup_header *header,
                         struct status *why);
/* Empties the part after a failure that resuming would not fix. */
void ctl_destination_discard(struct ctl_destination *d);
/* Writes the complete part to the stream, or renames it to path. The old file is renamed to d->kept, unless
 * the headers show that the new backup supersedes it, or the caller knows that (is_superseded). Errors as
 * ctl_destination_open and ctl_destination_begin; no file is lost then. */
RC ctl_destination_publish(struct ctl_destination *d, bool is_superseded, struct status *why);
