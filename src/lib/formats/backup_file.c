/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes backup files on disk: locking, locating chunks, appending and atomic
 * publishing. */
#include "formats/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

#define PLACES_FIRST 64
#define ASIDE_COUNT_MAX 1000000u

static struct rc fail_io(const struct backup_file *file, const char *what, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    status_set(why, STATUS_UNAVAILABLE, "%s could not be %s: %s", file_shown(file->path, shown),
               what, strerror(errno));
    return errno == ENOENT ? ERR(NOT_FOUND) : ERR(IO);
}

static struct rc fail_damaged(const struct backup_file *file, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    return FAIL_FOR(why, MALFORMED, BACKUP_DAMAGED, "%s is damaged", file_shown(file->path, shown));
}

/* ---- Bytes ---- */

static RC read_at(const struct backup_file *file, uint64_t place, uint8_t *out, size_t len) {
    while (len > 0) {
        ssize_t n = pread(file->fd, out, len, (off_t)place);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        errno = n == 0 ? ENODATA : errno; /* The file has shrunk. */
        ENSURE(n > 0, IO);
        out += n;
        len -= (size_t)n;
        place += (uint64_t)n;
    }
    return OK;
}

static RC write_at(const struct backup_file *file, uint64_t place, struct span in) {
    while (in.len > 0) {
        ssize_t n = pwrite(file->fd, in.ptr, in.len, (off_t)place);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        ENSURE(n >= 0, IO);
        in = (struct span){ in.ptr + n, in.len - (size_t)n };
        place += (uint64_t)n;
    }
    return OK;
}

/* ---- Locating chunks ---- */

static RC note_chunk(struct backup_file *file, uint64_t chunk_len) {
    if (file->count == file->place_count_max) {
        size_t wanted = file->count == 0 ? PLACES_FIRST : 2 * file->count;
        uint64_t *grown = realloc(file->places, wanted * sizeof(*grown));
        ENSURE(grown != NULL, NOMEM);
        file->places = grown;
        file->place_count_max = wanted;
    }
    file->places[file->count++] = file->len;
    file->len += chunk_len;
    file->is_whole = chunk_len == BACKUP_FRAME_BYTES;
    return OK;
}

static uint64_t chunk_len_at(const struct backup_file *file, size_t idx) {
    return (idx + 1 < file->count ? file->places[idx + 1] : file->len) - file->places[idx];
}

/* Stops at the first incomplete chunk. */
static RC find_chunks(struct backup_file *file, uint64_t size) {
    uint8_t bytes[4];
    while (!file->is_whole && size - file->len >= BACKUP_FRAME_BYTES) {
        uint32_t body_len = 0;
        TRY(read_at(file, file->len, bytes, sizeof(bytes)));
        TRY(read_u32(&(struct reader){ bytes, sizeof(bytes) }, &body_len));
        ENSURE(body_len <= BACKUP_BODY_BYTES_MAX, MALFORMED);
        if (size - file->len - BACKUP_FRAME_BYTES < body_len) {
            return OK;
        }
        TRY(note_chunk(file, BACKUP_FRAME_BYTES + body_len));
    }
    return OK;
}

/* ---- Lifecycle ---- */

/* Returns false if another process holds the lock, or has renamed the file since it was opened here:
 * writing to it would then destroy a published backup. */
static bool take_lock(const struct backup_file *file) {
    struct stat opened;
    struct stat named;
    /* Not every file system has locks. */
    bool is_free = flock(file->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
    return is_free && fstat(file->fd, &opened) == 0 && lstat(file->path, &named) == 0 &&
           opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

RC backup_file_lock(struct backup_file *file, const char *path, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    struct rc rc = OK;
    *file = (struct backup_file){ .path = path };
    file->fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file->fd < 0) {
        rc = fail_io(file, "written", why);
    } else if (!take_lock(file)) {
        rc = FAIL(why, EXISTS, "another process is writing %s", file_shown(path, shown));
    }
    if (rc.err != E_OK) {
        backup_file_close(file);
    }
    return rc;
}

RC backup_file_begin(struct backup_file *file, const struct backup_header *header,
                     struct status *why) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    const struct span encoded = backup_header_write(header, bytes);
    file->header = *header;
    file->len = encoded.len;
    file->size = encoded.len;
    file->count = 0;
    file->is_whole = false;
    if (ftruncate(file->fd, 0) != 0 || write_at(file, 0, encoded).err != E_OK) {
        return fail_io(file, "written", why);
    }
    return OK;
}

static RC read_header(struct backup_file *file, struct status *why) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    char shown[FILE_SHOWN_BYTES];
    size_t len = file->size < sizeof(bytes) ? (size_t)file->size : sizeof(bytes);
    if (read_at(file, 0, bytes, len).err != E_OK) {
        return fail_io(file, "read", why);
    }
    struct rc rc = backup_header_read((struct span){ bytes, len }, &file->header, why);
    if (rc.err != E_OK) {
        status_lead(why, "%s ", file_shown(file->path, shown));
        return rc;
    }
    file->len = backup_header_len(&file->header);
    return OK;
}

RC backup_file_load(struct backup_file *file, struct status *why) {
    struct stat found;
    char shown[FILE_SHOWN_BYTES];
    if (fstat(file->fd, &found) != 0) {
        return fail_io(file, "read", why);
    }
    if (!S_ISREG(found.st_mode)) {
        return FAIL(why, INVALID, "%s is not a regular file", file_shown(file->path, shown));
    }
    file->size = (uint64_t)found.st_size;
    TRY(read_header(file, why));
    struct rc rc = find_chunks(file, file->size);
    if (rc.err == E_IO) {
        return fail_io(file, "read", why);
    }
    return rc.err == E_MALFORMED ? fail_damaged(file, why) : rc;
}

RC backup_file_open(struct backup_file *file, const char *path, struct status *why) {
    *file = (struct backup_file){ .path = path };
    file->fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct rc rc = file->fd < 0 ? fail_io(file, "opened", why) : backup_file_load(file, why);
    if (rc.err != E_OK) {
        backup_file_close(file);
    }
    return rc;
}

void backup_file_close(struct backup_file *file) {
    if (file->path != NULL && file->fd >= 0) {
        (void)close(file->fd);
    }
    free(file->places);
    *file = (struct backup_file){ 0 };
}

/* ---- Chunks ---- */

RC backup_file_add(struct backup_file *file, struct span chunks, struct status *why) {
    struct reader r = { chunks.ptr, chunks.len };
    /* An interrupted run may have left half a chunk. */
    if ((file->size > file->len && ftruncate(file->fd, (off_t)file->len) != 0) ||
        write_at(file, file->len, chunks).err != E_OK) {
        return fail_io(file, "written", why);
    }
    file->size = file->len + chunks.len;
    while (r.len > 0) {
        struct backup_chunk chunk;
        size_t before = r.len;
        if (file->is_whole || backup_chunk_read(&r, &chunk).err != E_OK) {
            return FAIL(why, MALFORMED, "the node's response is not a valid part of a backup");
        }
        TRY(note_chunk(file, before - r.len));
    }
    return OK;
}

RC backup_file_read(const struct backup_file *file, size_t idx, struct arena *arena,
                    struct backup_chunk *out, struct status *why) {
    ASSERT(idx < file->count);
    size_t len = (size_t)chunk_len_at(file, idx);
    uint8_t *bytes = arena_take(arena, len);
    ENSURE(bytes != NULL, NOMEM);
    if (read_at(file, file->places[idx], bytes, len).err != E_OK) {
        return fail_io(file, "read", why);
    }
    struct reader r = { bytes, len };
    return backup_chunk_read(&r, out).err == E_OK ? OK : fail_damaged(file, why);
}

RC backup_file_hash(const struct backup_file *file, struct backup_hash *out, struct status *why) {
    ASSERT(file->is_whole);
    for (size_t left = file->count; left > 0; left--) {
        struct backup_chunk chunk;
        AUTO(arena_close) struct arena arena = { 0 };
        arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
        TRY(backup_file_read(file, left - 1, &arena, &chunk, why));
        TRY(left == file->count ? backup_hash_begin(out, &file->header, chunk.head)
                                : backup_hash_add(out, &chunk));
    }
    return OK;
}

/* ---- Publishing ---- */

RC backup_file_sync(const struct backup_file *file, struct status *why) {
    ASSERT(file->is_whole);
    return fsync(file->fd) == 0 ? OK : fail_io(file, "written", why);
}

/* Makes a rename survive a power loss. A directory that cannot be read or flushed is no error. */
static bool sync_directory(const char *path) {
    char dir[PATH_MAX];
    const char *slash = strrchr(path, '/');
    size_t dir_len = slash == NULL ? 0 : (size_t)(slash + 1 - path);
    ASSERT(dir_len + sizeof(".") <= sizeof(dir)); /* rename has accepted the path. */
    memcpy(dir, path, dir_len);
    memcpy(dir + dir_len, ".", sizeof("."));
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno == EACCES;
    }
    bool is_synced = fsync(fd) == 0 || errno == EINVAL;
    int cause = errno;
    (void)close(fd);
    errno = cause;
    return is_synced;
}

RC backup_file_publish(const struct backup_file *file, const char *path, struct status *why) {
    TRY(backup_file_sync(file, why));
    if (rename(file->path, path) != 0 || !sync_directory(path)) {
        return fail_io(file, "moved into place", why);
    }
    return OK;
}

RC backup_file_set_aside(const char *path, const char *label,
                         char aside[static BACKUP_ASIDE_PATH_BYTES], struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    struct stat found;
    bool is_taken = true;
    for (unsigned number = 1; number <= ASIDE_COUNT_MAX && is_taken; number++) {
        (void)snprintf(aside, BACKUP_ASIDE_PATH_BYTES, "%s.%s-%u", path, label, number);
        is_taken = lstat(aside, &found) == 0;
    }
    errno = is_taken ? EEXIST : errno;
    if (errno != ENOENT || rename(path, aside) != 0) {
        aside[0] = '\0';
        return FAIL(why, IO, "%s could not be renamed: %s", file_shown(path, shown),
                    strerror(errno));
    }
    return OK;
}
