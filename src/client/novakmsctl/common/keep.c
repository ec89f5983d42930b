/* SPDX-License-Identifier: Apache-2.0 */
/* Copies a file to FILE.kept-N (keep.h). A hard link would not do, because file_replace may have to write in
 * place. Nor would a rename, because programs read the file while it is refreshed. */
#include "novakmsctl/common/keep.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/secret.h"

#define KEPT_COUNT_MAX 1000000u
#define SUFFIX_BYTES sizeof(".kept-4294967295")
#define CHUNK_BYTES 4096

struct original {
    int fd;
    struct stat file;
};

/* A link to the original is no copy, because it may change with the original. */
static bool is_copy(const struct original *from, const char *path) {
    AUTO(fds_close) int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat file;
    bool is_same = fd >= 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode) &&
                   file.st_ino != from->file.st_ino && file.st_size == from->file.st_size;
    uint8_t chunks[2][CHUNK_BYTES];
    for (off_t at = 0; is_same && at < file.st_size;) {
        const ssize_t len = pread(fd, chunks[0], CHUNK_BYTES, at);
        is_same = len > 0 && pread(from->fd, chunks[1], (size_t)len, at) == len &&
                  secret_equal(chunks[0], chunks[1], (size_t)len);
        at += len;
    }
    secret_wipe(chunks, sizeof(chunks));
    return is_same;
}

static RC fill(int fd, const struct original *from) {
    const struct stat *old = &from->file;
    for (off_t at = 0; at < old->st_size;) {
        errno = EIO; /* If the original has shrunk. */
        ENSURE(sendfile(fd, from->fd, &at, (size_t)(old->st_size - at)) > 0, IO);
    }
    /* Another group must not inherit the old group's access. */
    const bool has_group =
        fchown(fd, old->st_uid, old->st_gid) == 0 || fchown(fd, (uid_t)-1, old->st_gid) == 0;
    ENSURE(fchmod(fd, old->st_mode & (has_group ? 0777U : 0707U)) == 0, IO);
    ENSURE(fsync(fd) == 0, IO);
    return OK;
}

/* The copy's name must reach the disk before the replacement does. Not every directory can be flushed. */
static RC sync_directory(const char *dir) {
    AUTO(fds_close) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ENSURE(fd < 0 ? errno == EACCES : fsync(fd) == 0 || errno == EINVAL, IO);
    return OK;
}

/* EXISTS if the name is taken. */
static RC create(const struct original *from, const char *dir, const char *path) {
    AUTO(fds_close) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0) {
        return errno == EEXIST ? ERR(EXISTS) : ERR(IO);
    }
    struct rc rc = fill(fd, from);
    rc = rc.err == E_OK ? sync_directory(dir) : rc;
    if (rc.err != E_OK) {
        const int cause = errno;
        (void)unlink(path);
        errno = cause;
    }
    return rc;
}

RC ctl_keep_copy(const char *path, char kept[static PATH_MAX]) {
    char dir[PATH_MAX];
    ENSURE(realpath(path, dir) != NULL, IO);
    AUTO(fds_close) int fd = open(dir, O_RDONLY | O_CLOEXEC);
    struct original from = { .fd = fd };
    const char *slash = strrchr(dir, '/');
    ENSURE(fd >= 0 && fstat(fd, &from.file) == 0 && slash != NULL, IO);
    const size_t dir_len = (size_t)(slash + 1 - dir);
    const size_t stem_len = dir_len + strnlen(slash + 1, NAME_MAX - SUFFIX_BYTES);
    errno = ENAMETOOLONG;
    ENSURE(stem_len + SUFFIX_BYTES <= PATH_MAX, IO);
    memcpy(kept, dir, stem_len); /* A long name is cut, so that the suffix fits. */
    dir[dir_len] = '\0';
    for (unsigned number = 1; number <= KEPT_COUNT_MAX; number++) {
        (void)snprintf(kept + stem_len, SUFFIX_BYTES, ".kept-%u", number);
        if (is_copy(&from, kept)) {
            return OK;
        }
        const struct rc rc = create(&from, dir, kept);
        if (rc.err != E_EXISTS) {
            return rc;
        }
    }
    return ERR(IO); /* errno is EEXIST. */
}
