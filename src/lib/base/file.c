/* SPDX-License-Identifier: Apache-2.0 */
/* Reads small text files, and creates and replaces files atomically. */
#define _GNU_SOURCE /* mkostemp; strerror_r that returns the text. */
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"

/* The temporary file's name. Appending a suffix to the target's name could exceed NAME_MAX. */
#define BESIDE ".nova-kms.XXXXXX"

static RC fail_to(const char *verb, int cause, struct status *why) {
    char buf[96];
    struct rc rc = cause == ENOENT ? ERR(NOT_FOUND) : cause == EACCES ? ERR(DENIED) : ERR(IO);
    status_set(why, status_of_err(rc.err), "cannot be %s: %s", verb,
               strerror_r(cause, buf, sizeof(buf)));
    return rc;
}

RC file_read_text(const char *path, struct writer *buffer, struct span *text, struct status *why) {
    *text = SPAN_EMPTY;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return fail_to("opened", errno, why);
    }
    buffer->len = fread(buffer->ptr, 1, buffer->bytes, file);
    bool has_more = buffer->len == buffer->bytes && fgetc(file) != EOF;
    int cause = ferror(file) != 0 ? errno : 0;
    (void)fclose(file);
    if (cause != 0) {
        return fail_to("read", cause, why);
    }
    const char *fault = NULL;
    if (text_read_document(writer_span(buffer), text, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "%s", fault);
    }
    return has_more ? FAIL(why, TOO_BIG, "must have at most %zu bytes", buffer->bytes) : OK;
}

static RC write_all(int fd, struct span content) {
    while (content.len > 0) {
        ssize_t n = write(fd, content.ptr, content.len);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        ENSURE(n >= 0, IO);
        content = (struct span){ content.ptr + n, content.len - (size_t)n };
    }
    return OK;
}

/* Closes fd and returns the first failure, whose errno is preserved. */
static RC finish(int fd, struct rc before) {
    int cause = errno;
    if (close(fd) != 0 && before.err == E_OK) {
        return ERR(IO);
    }
    errno = cause;
    return before;
}

static void remove_ours(const char *path) {
    int cause = errno;
    (void)unlink(path);
    errno = cause;
}

static RC fill(int fd, struct span content, const struct stat *like) {
    if (like != NULL) {
        ENSURE(fchown(fd, like->st_uid, like->st_gid) == 0, IO);
        ENSURE(fchmod(fd, like->st_mode & 07777) == 0, IO);
    }
    TRY(write_all(fd, content));
    ENSURE(fsync(fd) == 0, IO);
    return OK;
}

/* Writes a temporary file in path's directory, with the owner and mode of like unless that is
 * NULL. beside receives its name. */
static RC write_beside(const char *path, struct span content, const struct stat *like,
                       char beside[static PATH_MAX]) {
    const char *slash = strrchr(path, '/');
    size_t dir_len = slash == NULL ? 0 : (size_t)(slash + 1 - path);
    errno = ENAMETOOLONG;
    ENSURE(dir_len + sizeof(BESIDE) <= PATH_MAX, IO);
    memcpy(beside, path, dir_len);
    memcpy(beside + dir_len, BESIDE, sizeof(BESIDE));
    int fd = mkostemp(beside, O_CLOEXEC); /* Mode 0600. */
    ENSURE(fd >= 0, IO);
    struct rc rc = finish(fd, fill(fd, content, like));
    if (rc.err != E_OK) {
        remove_ours(beside);
    }
    return rc;
}

static struct rc rc_of_new(bool is_there) {
    return is_there ? OK : errno == EEXIST ? ERR(EXISTS) : ERR(IO);
}

/* For file systems without hard links, such as those of memory cards and some shared folders. */
static RC create_in_place(const char *path, struct span content) {
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    TRY(rc_of_new(fd >= 0));
    struct rc rc = finish(fd, fill(fd, content, NULL));
    if (rc.err != E_OK) {
        remove_ours(path);
    }
    return rc;
}

RC file_create(const char *path, struct span content) {
    char beside[PATH_MAX];
    TRY(write_beside(path, content, NULL, beside));
    /* link, unlike rename, never replaces a file. */
    struct rc rc = rc_of_new(link(beside, path) == 0);
    bool has_links = rc.err != E_IO || (errno != EPERM && errno != EOPNOTSUPP && errno != ENOSYS);
    remove_ours(beside);
    return has_links ? rc : create_in_place(path, content);
}

static RC replace(const char *path, struct span content, const struct stat *like) {
    char beside[PATH_MAX];
    TRY(write_beside(path, content, like, beside));
    if (rename(beside, path) != 0) {
        remove_ours(beside);
        return ERR(IO);
    }
    return OK;
}

/* Returns true if the failure was caused by the file's location, and not by lack of space. */
static bool is_about_place(int cause) {
    return cause == EACCES || cause == EPERM || cause == EROFS || cause == EBUSY ||
           cause == ENAMETOOLONG;
}

static RC overwrite(int fd, struct span content, const struct stat *old) {
    int cause = content.len == 0 ? 0 : posix_fallocate(fd, 0, (off_t)content.len);
    if (cause != 0) {
        int restored = ftruncate(fd, old->st_size); /* Undo any growth. */
        errno = restored == 0 ? cause : errno;
        return ERR(IO);
    }
    TRY(write_all(fd, content));
    ENSURE(ftruncate(fd, (off_t)content.len) == 0, IO);
    ENSURE(fsync(fd) == 0, IO);
    return OK;
}

static RC write_in_place(const char *path, struct span content, const struct stat *old) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ENSURE(fd >= 0, IO);
    return finish(fd, S_ISREG(old->st_mode) ? overwrite(fd, content, old) : write_all(fd, content));
}

RC file_replace(const char *path, struct span content) {
    struct stat old;
    char target[PATH_MAX];
    if (stat(path, &old) != 0) {
        return replace(path, content, NULL);
    }
    if (!S_ISREG(old.st_mode)) {
        return write_in_place(path, content, &old);
    }
    ENSURE(realpath(path, target) != NULL, IO);
    struct rc rc = replace(target, content, &old);
    return rc.err != E_OK && is_about_place(errno) ? write_in_place(target, content, &old) : rc;
}

const char *file_shown(const char *path, char out[static FILE_SHOWN_BYTES]) {
    static const char more[] = "...";
    size_t len = strlen(path);
    if (text_has_age_key(span_str(path))) {
        return "(a private key, given in place of a path)";
    }
    if (len < FILE_SHOWN_BYTES) {
        return path;
    }
    size_t tail_len = FILE_SHOWN_BYTES - sizeof(more);
    memcpy(out, more, sizeof(more) - 1);
    memcpy(out + sizeof(more) - 1, path + len - tail_len, tail_len + 1);
    return out;
}

int file_hold_directory(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)flock(fd, LOCK_SH | LOCK_NB); /* Not every file system has such locks. */
    }
    return fd;
}
