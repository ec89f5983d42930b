/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, checks and creates key files. See keyfile.h. */
#include "identity/keyfile.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/fds.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/lock_limit.h"
#include "base/text.h"
#include "crypto/random.h"

/* Holds 64 digits and whatever editors add, even in UTF-16, so that the error can name that
 * encoding. */
#define FILE_BYTES_MAX 512
#define KEY_TEXT_BYTES HEX_TEXT_BYTES(ETH_KEY_BYTES)

RC identity_keyfile_from_key(struct identity_keyfile *keyfile,
                             const uint8_t key[static ETH_KEY_BYTES]) {
    *keyfile = (struct identity_keyfile){ 0 };
    TRY(secret_init(&keyfile->key, ETH_KEY_BYTES));
    memcpy(keyfile->key.ptr, key, ETH_KEY_BYTES);
    struct rc rc = eth_wallet_of_key(&keyfile->key, &keyfile->wallet);
    if (rc.err != E_OK) {
        identity_keyfile_close(keyfile);
    }
    return rc;
}

void identity_keyfile_close(struct identity_keyfile *keyfile) {
    secret_close(&keyfile->key);
    *keyfile = (struct identity_keyfile){ 0 };
}

/* Returns true if the user passed the key itself instead of a path. No message may then quote
 * it. */
static bool is_key(const char *path) {
    uint8_t key[ETH_KEY_BYTES];
    struct writer out = { key, 0, sizeof(key) };
    const char *why = NULL;
    struct rc rc = text_read_hex(span_str(path), &out, &why);
    secret_wipe(key, sizeof(key));
    return rc.err == E_OK && out.len == sizeof(key);
}

static RC open_to_read(const char *path, int *fd, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    /* O_NONBLOCK, so that opening a FIFO does not block. */
    *fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (*fd >= 0) {
        return OK;
    }
    if (errno == ENOENT && is_key(path)) {
        status_set(why, STATUS_NOT_FOUND, "Pass the path of the key file, not the key itself.");
        return ERR(NOT_FOUND);
    }
    if (errno == ENOENT) {
        status_set(why, STATUS_NOT_FOUND, "There is no key file %s.", file_shown(path, shown));
        return ERR(NOT_FOUND);
    }
    if (errno == EACCES) {
        status_set(why, STATUS_PERMISSION_DENIED, "This user may not read the key file %s.",
                   file_shown(path, shown));
        return ERR(DENIED);
    }
    status_set(why, STATUS_UNKNOWN, "The key file %s cannot be opened: %s.",
               file_shown(path, shown), strerror(errno));
    return ERR(IO);
}

/* Returns true if the file's mode or its mount makes it read-only, which is how orchestrators mount
 * secrets. */
static bool is_read_only(int fd, const struct stat *st) {
    struct statvfs fs;
    bool is_mounted_so = fstatvfs(fd, &fs) == 0 && (fs.f_flag & ST_RDONLY) != 0;
    return is_mounted_so || (st->st_mode & (S_IWUSR | S_IWGRP | S_IWOTH)) == 0;
}

static bool is_trusted_owner(uid_t owner, const char *dev_dir) {
    struct stat dir;
    return owner == geteuid() || owner == 0 ||
           (dev_dir != NULL && stat(dev_dir, &dir) == 0 && owner == dir.st_uid);
}

/* Orchestrators mount a secret with root as the owner and give the container's user access through
 * the group. Such a file is accepted with a warning in *why, because the group may have other
 * members. */
static RC check_file(const char *path, int fd, const char *dev_dir, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    struct stat st;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        status_set(why, STATUS_FAILED_PRECONDITION, "The key file %s is not a regular file.",
                   file_shown(path, shown));
        return ERR(DENIED);
    }
    if (!is_trusted_owner(st.st_uid, dev_dir)) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "The key file %s belongs to another user; it must be this user's or root's.",
                   file_shown(path, shown));
        return ERR(DENIED);
    }
    bool is_of_group = (st.st_mode & S_IRWXG) != 0;
    if ((st.st_mode & S_IRWXO) != 0 || (is_of_group && !is_read_only(fd, &st))) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "The key file %s is open to other users (mode %04o); run chmod 600 on it, or "
                   "mount it with mode 0400 or 0440.",
                   file_shown(path, shown), (unsigned)(st.st_mode & 07777));
        return ERR(DENIED);
    }
    *why = (struct status){ 0 };
    if (is_of_group) {
        status_set(why, STATUS_OK,
                   "The key file %s can be read by its whole group (mode %04o, group %u).",
                   file_shown(path, shown), (unsigned)(st.st_mode & 07777), (unsigned)st.st_gid);
    }
    return OK;
}

/* If the file holds no key, *what may be set to the rest of a message that starts with its name. */
static RC parse_key(struct identity_keyfile *keyfile, int fd, const char **what) {
    uint8_t file[FILE_BYTES_MAX + 1];
    uint8_t key[ETH_KEY_BYTES];
    struct writer out = { key, 0, sizeof(key) };
    struct span text = SPAN_EMPTY;
    const char *hex_why = NULL;
    size_t len = 0;
    struct rc rc = fds_read_all(fd, file, sizeof(file), &len);
    if (rc.err == E_OK) {
        rc = text_read_document((struct span){ file, len }, &text, what);
    }
    if (rc.err == E_OK) {
        rc = len > FILE_BYTES_MAX ? ERR(TOO_BIG) : text_read_hex(text, &out, &hex_why);
    }
    if (rc.err == E_OK) {
        rc = out.len == sizeof(key) ? identity_keyfile_from_key(keyfile, key) : ERR(MALFORMED);
    }
    secret_wipe(file, sizeof(file));
    secret_wipe(key, sizeof(key));
    return rc;
}

RC identity_keyfile_load(struct identity_keyfile *keyfile, const char *path, struct status *why) {
    return identity_keyfile_load_dev(keyfile, path, NULL, why);
}

RC identity_keyfile_load_dev(struct identity_keyfile *keyfile, const char *path,
                             const char *dev_dir, struct status *why) {
    *keyfile = (struct identity_keyfile){ 0 };
    char shown[FILE_SHOWN_BYTES];
    AUTO(fds_close) int fd = -1;
    TRY(open_to_read(path, &fd, why));
    TRY(check_file(path, fd, dev_dir, why));
    const char *what = "does not hold a secp256k1 private key in 64 hex digits";
    struct rc rc = parse_key(keyfile, fd, &what);
    if (rc.err == E_MALFORMED || rc.err == E_INVALID || rc.err == E_TOO_BIG) {
        status_set(why, STATUS_INVALID_ARGUMENT, "The key file %s %s.", file_shown(path, shown),
                   what);
        return ERR(MALFORMED);
    }
    if (rc.err != E_OK) {
        status_set(why, STATUS_UNKNOWN, "The key file %s cannot be read: %s.",
                   file_shown(path, shown), lock_limit_explain(rc));
    }
    return rc;
}

/* 32 random bytes are a valid private key, except with probability 2^-128. */
static RC random_key(struct identity_keyfile *keyfile) {
    uint8_t key[ETH_KEY_BYTES];
    struct rc rc = random_bytes(key, sizeof(key));
    if (rc.err == E_OK) {
        rc = identity_keyfile_from_key(keyfile, key);
    }
    secret_wipe(key, sizeof(key));
    return rc;
}

static RC write_key(const struct identity_keyfile *keyfile, const char *path) {
    char text[KEY_TEXT_BYTES];
    hex_encode((struct span){ keyfile->key.ptr, keyfile->key.len }, text);
    text[KEY_TEXT_BYTES - 1] = '\n';
    struct rc rc = file_create(path, (struct span){ (const uint8_t *)text, sizeof(text) });
    secret_wipe(text, sizeof(text));
    return rc;
}

RC identity_keyfile_create(struct identity_keyfile *keyfile, const char *path, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    *keyfile = (struct identity_keyfile){ 0 };
    struct rc rc = random_key(keyfile);
    if (rc.err == E_OK) {
        rc = write_key(keyfile, path);
    }
    if (rc.err == E_OK) {
        return OK;
    }
    if (rc.err == E_EXISTS) {
        status_set(why, STATUS_ALREADY_EXISTS,
                   "%s exists already; a key file is never overwritten.", file_shown(path, shown));
    } else {
        status_set(why, STATUS_UNKNOWN, "The key file %s cannot be written: %s.",
                   file_shown(path, shown),
                   rc.err == E_IO ? strerror(errno) : lock_limit_explain(rc));
    }
    identity_keyfile_close(keyfile);
    return rc;
}

static RC sign_with_key(void *ctx, struct span text, struct eth_signature *out) {
    const struct identity_keyfile *keyfile = ctx;
    return eth_sign_message(&keyfile->key, text, out);
}

struct identity_signer identity_keyfile_signer(struct identity_keyfile *keyfile) {
    return (struct identity_signer){ keyfile->wallet, sign_with_key, keyfile };
}
