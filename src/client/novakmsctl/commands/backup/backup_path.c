/* SPDX-License-Identifier: Apache-2.0 */
/* Opens, locks and replaces backup files without losing an earlier backup. */
#define _GNU_SOURCE /* mkostemp, secure_getenv */
#include "novakmsctl/commands/backup/backup_path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "novakmsctl/common/output.h"

#define LINK_COUNT_MAX 40u
#define COPY_BYTES 8192
#define ASIDE_LABEL "kept"

static struct rc fail_io(const char *path, const char *what, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    return FAIL(why, IO, "%s could not be %s: %s", file_shown(path, shown), what, strerror(errno));
}

static RC join(char out[static PATH_MAX], const char *start, const char *end, struct status *why) {
    size_t start_len = strlen(start);
    size_t end_len = strlen(end);
    if (start_len + end_len >= PATH_MAX) {
        return FAIL(why, INVALID, "the path is too long");
    }
    memcpy(out, start, start_len + 1);
    memcpy(out + start_len, end, end_len + 1);
    return OK;
}

/* ---- Streams ---- */

/* Creates a file without a name, in TMPDIR. */
static RC make_temporary(int *fd, struct status *why) {
    char path[PATH_MAX];
    const char *dir = secure_getenv("TMPDIR");
    dir = dir == NULL || dir[0] == '\0' ? "/tmp" : dir;
    TRY(join(path, dir, "/novakmsctl.XXXXXX", why));
    *fd = mkostemp(path, O_CLOEXEC);
    if (*fd < 0) {
        return fail_io(dir, "used for a temporary file (set TMPDIR)", why);
    }
    (void)unlink(path);
    return OK;
}

/* Copies until the end of the input. IO, with errno. */
static RC copy(int from, int to) {
    uint8_t bytes[COPY_BYTES];
    size_t len = 0;
    size_t at = 0;
    for (;;) {
        bool is_reading = at == len;
        ssize_t n = is_reading ? read(from, bytes, sizeof(bytes)) : write(to, bytes + at, len - at);
        if (n < 0) {
            ENSURE(errno == EINTR, IO);
        } else if (!is_reading) {
            at += (size_t)n;
        } else if (n > 0) {
            at = 0;
            len = (size_t)n;
        } else {
            return OK;
        }
    }
}

static RC open_stream(struct backup_file *file, int from, const char *name, struct status *why) {
    int fd = -1;
    if (isatty(from) != 0) {
        return FAIL(why, INVALID, "a backup cannot be read from a terminal");
    }
    TRY(make_temporary(&fd, why));
    *file = (struct backup_file){ .path = name, .fd = fd };
    struct rc rc = copy(from, fd).err == E_OK ? backup_file_load(file, why)
                                              : fail_io(name, "copied to a temporary file", why);
    if (rc.err != E_OK) {
        backup_file_close(file);
    }
    return rc;
}

RC ctl_backup_open(struct backup_file *file, const char *path, struct status *why) {
    struct stat found;
    if (strcmp(path, "-") == 0) {
        return open_stream(file, STDIN_FILENO, "standard input", why);
    }
    if (stat(path, &found) != 0 || !S_ISFIFO(found.st_mode)) {
        return backup_file_open(file, path, why);
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return fail_io(path, "opened", why);
    }
    struct rc rc = open_stream(file, fd, path, why);
    (void)close(fd);
    return rc;
}

/* The backup is collected in a temporary file, so that it can start again on another node, and the reader
 * gets either a complete backup or nothing. */
static RC open_stream_destination(struct ctl_destination *d, const char *name, struct status *why) {
    struct stat found;
    int fd = -1;
    TRY(join(d->path, d->is_stdout ? "standard output" : name, "", why));
    d->stream_fd = d->is_stdout ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)
                                : open(name, O_WRONLY | O_NOCTTY | O_CLOEXEC);
    d->is_stream = d->stream_fd >= 0;
    if (!d->is_stream || fstat(d->stream_fd, &found) != 0) {
        return fail_io(d->path, "opened", why);
    }
    if (isatty(d->stream_fd) != 0) {
        return FAIL(why, INVALID, "a backup is not written to a terminal; name a file or a pipe");
    }
    d->is_device = S_ISCHR(found.st_mode);
    TRY(make_temporary(&fd, why));
    d->part = (struct backup_file){ .path = "the temporary file in TMPDIR", .fd = fd };
    return OK;
}

/* ---- Files ---- */

/* Follows symbolic links, including one whose target does not exist yet. */
static RC resolve(char path[static PATH_MAX], struct status *why) {
    for (unsigned i = 0; i < LINK_COUNT_MAX; i++) {
        char target[PATH_MAX];
        ssize_t len = readlink(path, target, sizeof(target));
        if (len <= 0) {
            return OK; /* Opening the path reports any error. */
        }
        const char *slash = strrchr(path, '/');
        size_t dir_len = target[0] == '/' || slash == NULL ? 0 : (size_t)(slash + 1 - path);
        if (dir_len + (size_t)len >= PATH_MAX) {
            return FAIL(why, INVALID, "the path is too long");
        }
        memcpy(path + dir_len, target, (size_t)len);
        path[dir_len + (size_t)len] = '\0';
    }
    errno = ELOOP;
    return fail_io(path, "opened", why);
}

/* Reads what is at the destination now. An empty file counts as none; a damaged backup counts as a
 * backup. */
static RC inspect(struct ctl_destination *d, struct status *why) {
    backup_file_close(&d->old);
    int fd = open(d->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? OK : fail_io(d->path, "read", why);
    }
    d->old = (struct backup_file){ .path = d->path, .fd = fd };
    struct rc rc = backup_file_load(&d->old, why);
    if (rc.err == E_MALFORMED && d->old.len == 0 && d->old.size > 0) {
        const struct status reason = *why;
        return FAIL(why, INVALID, "%s, so it is not replaced; move it, or name another file",
                    reason.text);
    }
    return rc.err == E_MALFORMED ? OK : rc;
}

/* Returns true if the old file is encrypted under the new one's secret, or another generation of it. */
static bool is_same_secret(const struct ctl_destination *d, const struct backup_header *later,
                           const struct backup_header *earlier) {
    bool is_same = generation_hash_equal(later->secret_hash, earlier->secret_hash);
    for (size_t i = 0; i < d->secret_count && !is_same; i++) {
        is_same = generation_hash_equal(d->secrets[i], earlier->secret_hash);
    }
    return is_same;
}

static bool is_same_history(const struct ctl_destination *d, const struct backup_header *later,
                            const struct backup_header *earlier) {
    return is_same_secret(d, later, earlier) &&
           span_equal((struct span){ later->history, sizeof(later->history) },
                      (struct span){ earlier->history, sizeof(earlier->history) });
}

/* Returns true if a later backup certainly has every acknowledged write of an earlier one. */
static bool supersedes(const struct ctl_destination *d, const struct backup_header *later,
                       const struct backup_header *earlier) {
    return is_same_history(d, later, earlier) && backup_history_is_known(later->history) &&
           !later->is_unproven && !earlier->is_unproven && !d->is_forked;
}

static RC check_secret(const struct ctl_destination *d, const struct backup_header *header,
                       struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    if (d->old.len == 0 || is_same_secret(d, header, &d->old.header)) {
        return OK;
    }
    return FAIL(
        why, INVALID,
        "%s is a backup of another master secret, or of a generation that the node lacks, so it is "
        "not replaced; check that this is "
        "the right cluster, then move the file or name another",
        file_shown(d->path, shown));
}

static RC open_part(struct ctl_destination *d, struct status *why) {
    TRY(backup_file_lock(&d->part, d->part_path, why));
    struct rc rc = backup_file_load(&d->part, why);
    d->is_part_odd = d->part.len == 0 && d->part.size > 0;
    if (rc.err == E_MALFORMED) {
        d->part.count = 0;
        return OK;
    }
    return rc;
}

RC ctl_destination_open(struct ctl_destination *d, const char *name, const char *suffix,
                        struct status *why) {
    struct stat found;
    *d = (struct ctl_destination){ 0 };
    bool exists = stat(name, &found) == 0;
    /* A regular file that is standard output under its own name, as in "backup f >> f", is a file. */
    d->is_stdout = strcmp(name, "-") == 0 ||
                   (ctl_is_standard_output(name) && exists && !S_ISCHR(found.st_mode) &&
                    (!S_ISREG(found.st_mode) || found.st_size == 0));
    if (d->is_stdout || (exists && (S_ISFIFO(found.st_mode) || S_ISCHR(found.st_mode)))) {
        return open_stream_destination(d, name, why);
    }
    if (name[0] == '\0') {
        return FAIL(why, INVALID, "the name of the file is empty");
    }
    TRY(join(d->path, name, suffix, why));
    TRY(resolve(d->path, why));
    TRY(join(d->part_path, d->path, ".part", why));
    TRY(inspect(d, why));
    return open_part(d, why);
}

void ctl_destination_close(struct ctl_destination *d) {
    struct stat found;
    if (d->is_stream) {
        (void)close(d->stream_fd);
    } else if (d->part.path != NULL && fstat(d->part.fd, &found) == 0 && found.st_size == 0) {
        (void)unlink(d->part_path);
    }
    backup_file_close(&d->part);
    backup_file_close(&d->old);
    d->is_stream = false;
}

/* An interrupted backup of a history that has ended may hold writes that no complete backup has. */
static bool must_keep_part(const struct ctl_destination *d, const struct backup_header *header) {
    const struct backup_file *part = &d->part;
    if (d->is_stream || part->len <= backup_header_len(&part->header)) {
        return d->is_part_odd;
    }
    if (part->is_whole && part->len == part->size) {
        return !supersedes(d, header, &part->header);
    }
    return backup_history_is_known(part->header.history)
               ? !is_same_history(d, header, &part->header)
               : !is_same_secret(d, header, &part->header);
}

RC ctl_destination_begin(struct ctl_destination *d, const struct backup_header *header,
                         struct status *why) {
    TRY(check_secret(d, header, why));
    if (must_keep_part(d, header)) {
        char aside[BACKUP_ASIDE_PATH_BYTES];
        TRY(backup_file_set_aside(d->part_path, ASIDE_LABEL, aside, why));
        ctl_warn("%s is not a part of this backup, and is kept as %s.", d->part_path, aside);
        backup_file_close(&d->part);
        TRY(open_part(d, why));
    }
    return backup_file_begin(&d->part, header, why);
}

void ctl_destination_discard(struct ctl_destination *d) {
    int result = ftruncate(d->part.fd, 0);
    (void)result; /* If it fails, the next run resumes the part. */
}

/* Only root can keep another user as the owner. */
static void copy_permissions(const struct ctl_destination *d) {
    struct stat old;
    if (d->old.path == NULL || fstat(d->old.fd, &old) != 0) {
        return;
    }
    bool has_group = fchown(d->part.fd, old.st_uid, old.st_gid) == 0 ||
                     fchown(d->part.fd, (uid_t)-1, old.st_gid) == 0;
    mode_t mode = old.st_mode & (has_group ? 0777U : 0707U);
    if (fchmod(d->part.fd, mode) != 0 || !has_group) {
        ctl_warn("the group or mode of %s could not be preserved.", d->path);
    }
}

RC ctl_destination_publish(struct ctl_destination *d, bool is_superseded, struct status *why) {
    if (d->is_stream) {
        bool is_written =
            lseek(d->part.fd, 0, SEEK_SET) == 0 && copy(d->part.fd, d->stream_fd).err == E_OK &&
            (fsync(d->stream_fd) == 0 || errno == EINVAL || errno == EROFS); /* As for a pipe. */
        return is_written ? OK : fail_io(d->path, "written", why);
    }
    const struct backup_header inspected = d->old.header;
    TRY(inspect(d, why)); /* It may have been replaced while the backup was taken. */
    TRY(check_secret(d, &d->part.header, why));
    copy_permissions(d);
    is_superseded = is_superseded && span_equal((struct span){ inspected.id, BACKUP_ID_BYTES },
                                                (struct span){ d->old.header.id, BACKUP_ID_BYTES });
    if (d->old.len > 0 && !is_superseded && !supersedes(d, &d->part.header, &d->old.header)) {
        TRY(backup_file_sync(&d->part, why));
        TRY(backup_file_set_aside(d->path, ASIDE_LABEL, d->kept, why));
    }
    return backup_file_publish(&d->part, d->path, why);
}
