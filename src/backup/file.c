/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

#define PLACES_FIRST 64

static struct rc fail_io(const struct backup_file *file, const char *what, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    status_set(why, STATUS_UNAVAILABLE, "%s could not be %s: %s", file_shown(file->path, shown),
               what, strerror(errno));
    return errno == ENOENT ? ERR(NOT_FOUND) : ERR(IO);
}

static struct rc fail_damaged(const struct backup_file *file, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    return FAIL(why, MALFORMED, "%s is damaged", file_shown(file->path, shown));
}

/* ---- Bytes ---- */

static RC read_at(const struct backup_file *file, uint64_t place, uint8_t *out, size_t len) {
    while (len > 0) {
        ssize_t n = pread(file->fd, out, len, (off_t)place);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        errno = n == 0 ? ENODATA : errno; /* It was longer a moment ago. */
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

/* ---- Where its chunks are ---- */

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

/* Up to the first that is not there whole. */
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

/* ---- Life ---- */

/* For as long as it is open. Two that are taken at once would become one that is neither. */
static RC take_lock(const struct backup_file *file, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    if (flock(file->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
        return OK; /* Not every file system has locks. */
    }
    return FAIL(why, EXISTS, "another process works on %s", file_shown(file->path, shown));
}

RC backup_file_create(struct backup_file *file, const char *path,
                      const struct backup_header *header, struct status *why) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    const struct span encoded = backup_header_write(header, bytes);
    *file = (struct backup_file){ .path = path, .header = *header, .len = encoded.len };
    file->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    struct rc rc = file->fd < 0 ? fail_io(file, "written", why) : take_lock(file, why);
    if (rc.err == E_OK && (ftruncate(file->fd, 0) != 0 || write_at(file, 0, encoded).err != E_OK)) {
        rc = fail_io(file, "written", why);
    }
    if (rc.err != E_OK) {
        backup_file_close(file);
    }
    return rc;
}

static RC read_header(struct backup_file *file, uint64_t size, struct status *why) {
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    char shown[FILE_SHOWN_BYTES];
    file->len = size < sizeof(bytes) ? size : sizeof(bytes);
    if (read_at(file, 0, bytes, (size_t)file->len).err != E_OK) {
        return fail_io(file, "read", why);
    }
    struct rc rc =
        backup_header_read((struct span){ bytes, (size_t)file->len }, &file->header, why);
    if (rc.err != E_OK) {
        status_lead(why, "%s ", file_shown(file->path, shown));
    }
    file->len = backup_header_len(&file->header);
    return rc;
}

static RC read_file(struct backup_file *file, struct status *why) {
    struct stat found;
    if (fstat(file->fd, &found) != 0) {
        return fail_io(file, "read", why);
    }
    TRY(read_header(file, (uint64_t)found.st_size, why));
    struct rc rc = find_chunks(file, (uint64_t)found.st_size);
    return rc.err == E_OK   ? OK
           : rc.err == E_IO ? fail_io(file, "read", why)
                            : fail_damaged(file, why);
}

RC backup_file_open(struct backup_file *file, const char *path, struct status *why) {
    *file = (struct backup_file){ .path = path };
    file->fd = open(path, O_RDWR | O_CLOEXEC);
    if (file->fd < 0 && (errno == EACCES || errno == EROFS)) {
        file->fd = open(path, O_RDONLY | O_CLOEXEC); /* Enough to bring it back. */
    }
    if (file->fd < 0) {
        return fail_io(file, "opened", why);
    }
    struct rc rc = take_lock(file, why);
    rc = rc.err == E_OK ? read_file(file, why) : rc;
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
    if (write_at(file, file->len, chunks).err != E_OK) {
        return fail_io(file, "written", why);
    }
    while (r.len > 0) {
        struct backup_chunk chunk;
        size_t before = r.len;
        if (file->is_whole || backup_chunk_read(&r, &chunk).err != E_OK) {
            return FAIL(why, MALFORMED, "the node's answer is no part of a backup");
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

RC backup_file_publish(const struct backup_file *file, const char *path, struct status *why) {
    ASSERT(file->is_whole);
    /* Of an earlier try, more than this may be behind it. */
    if (ftruncate(file->fd, (off_t)file->len) != 0 || fsync(file->fd) != 0 ||
        rename(file->path, path) != 0) {
        return fail_io(file, "put in its place", why);
    }
    return OK;
}
