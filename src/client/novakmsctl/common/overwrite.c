/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the files that an output must not destroy (overwrite.h). */
#include "novakmsctl/common/overwrite.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "formats/share_text.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/keep.h"
#include "novakmsctl/common/output.h"

/* Only this much of a file is examined. */
#define START_BYTES SHARE_TEXT_BYTES_MAX

enum kind {
    UNCHANGED,
    ORDINARY,
    UNREADABLE,
    BACKUP,
    KIT,
    SHARE,
    SHARE_TEXT,
    IDENTITY,
    AGE_FILE,
    KEY_FILE,
    TLS_KEY
};

/* An application's own data can have the form of each kind that is not protected. */
static const struct {
    const char *description;
    bool is_protected;
} kinds[] = {
    [UNREADABLE] = { "cannot be read to check what it is", true },
    [BACKUP] = { "is a backup", true },
    [KIT] = { "is a kit", true },
    [SHARE] = { "is a share", true },
    [SHARE_TEXT] = { "is the text of a share", true },
    [IDENTITY] = { "is an identity", true },
    [AGE_FILE] = { "may be a share or an encrypted identity", false },
    [KEY_FILE] = { "looks like a key file", false },
    [TLS_KEY] = { "holds a private key", false },
};

static bool is_hex_key(struct span text) {
    uint8_t key[ETH_KEY_BYTES];
    struct writer w = { key, 0, sizeof(key) };
    const char *why = "";
    const bool is_key = text_read_hex(text, &w, &why).err == E_OK && w.len == sizeof(key);
    secret_wipe(key, sizeof(key));
    return is_key;
}

/* An identity file has its keys on lines of their own. A .env file, which scripts refresh, has NAME=KEY. */
static enum kind kind_by_age_keys(struct span text) {
    enum kind kind = ORDINARY;
    struct span line = SPAN_EMPTY;
    while (text_next_line(&text, &line)) {
        if (span_has_prefix(line, SPAN_LIT("AGE-SECRET-KEY-")) ||
            span_has_prefix(line, SPAN_LIT("AGE-PLUGIN-"))) {
            return IDENTITY;
        }
        if ((text_has_age_key(line) || text_find(line, "AGE-PLUGIN-").len > 0) &&
            text_find(line, "=").len == 0) {
            kind = KEY_FILE;
        }
    }
    return kind;
}

/* Recognizes the enclave keys of app.odyn. */
static bool is_odyn_identity(struct span text) {
    return span_has_prefix(text, SPAN_LIT("{\"wallet\":\"0x")) &&
           text_find(text, "\",\"encryption\":\"0x").len > 0;
}

static bool is_named_like_share(const char *path) {
    char real[PATH_MAX];
    const char *slash = realpath(path, real) == NULL ? NULL : strrchr(real, '/');
    return slash == NULL || fnmatch("share-[0-9]*", slash + 1, 0) == 0;
}

/* PKCS #8, PKCS #1 and SEC 1 are each a SEQUENCE that begins with the version 0 or 1. */
static bool is_der_key(struct span der) {
    if (der.len < 32 || der.ptr[0] != 0x30 || der.ptr[1] > 0x82) {
        return false;
    }
    const uint8_t *version = der.ptr + 2 + (der.ptr[1] > 0x80 ? der.ptr[1] - 0x80 : 0);
    return version[0] == 0x02 && version[1] == 1 && version[2] <= 1;
}

static enum kind kind_of(const char *path, struct span content) {
    const struct span text = text_trim(
        (struct span){ content.ptr, content.len < START_BYTES ? content.len : START_BYTES });
    struct share_text share;
    struct status why;
    if (span_has_prefix(text, SPAN_LIT("NovaKMS backup"))) {
        return BACKUP;
    }
    if (span_has_prefix(text, SPAN_LIT("NovaKMS kit\0"))) {
        return KIT;
    }
    if (span_has_prefix(text, SPAN_LIT("age-encryption.org/")) ||
        span_has_prefix(text, SPAN_LIT("-----BEGIN AGE "))) {
        return is_named_like_share(path) ? SHARE : AGE_FILE;
    }
    const enum kind by_age_keys = kind_by_age_keys(text);
    if (by_age_keys == IDENTITY || is_odyn_identity(text)) {
        return IDENTITY;
    }
    if ((span_has_prefix(text, SPAN_LIT("-----BEGIN ")) ||
         text_find(text, "\n-----BEGIN ").len > 0) &&
        text_find(text, "PRIVATE KEY-----").len > 0) {
        return TLS_KEY;
    }
    if (is_der_key(content)) {
        return TLS_KEY;
    }
    if (share_text_read(text, &share, &why).err == E_OK) {
        return SHARE_TEXT;
    }
    const bool is_keystore = text_find(text, "\"kdfparams\"").len > 0; /* Ethereum's version 3. */
    const bool has_odyn_key = text_find(text, "\"encryption\":\"0x").len > 0;
    return is_keystore || has_odyn_key || is_hex_key(text) ? KEY_FILE : by_age_keys;
}

static enum kind kind_at(const char *path, struct span content) {
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return UNREADABLE;
    }
    uint8_t *bytes = malloc(START_BYTES);
    const ssize_t len = bytes == NULL ? -1 : read(fd, bytes, START_BYTES);
    (void)close(fd);
    enum kind kind = UNREADABLE;
    if (len >= 0) {
        const struct span start = { bytes, (size_t)len };
        kind = len < START_BYTES && span_equal(start, content) ? UNCHANGED : kind_of(path, start);
    }
    ctl_free(bytes);
    return kind;
}

static bool is_same_file(const char *option, const struct stat *file) {
    char path[PATH_MAX];
    struct stat other;
    return option != NULL && stat(ctl_path(option, path), &other) == 0 &&
           other.st_dev == file->st_dev && other.st_ino == file->st_ino;
}

static bool is_key_in_use(const struct ctl_options *o, const struct stat *file) {
    static const char *const names[] = { "app.key", "node.key" };
    char path[PATH_MAX];
    for (size_t i = 0; o->where.dev_dir != NULL && i < sizeof(names) / sizeof(names[0]); i++) {
        if (snprintf(path, sizeof(path), "%s/%s", o->where.dev_dir, names[i]) < PATH_MAX &&
            is_same_file(path, file)) {
            return true;
        }
    }
    return is_same_file(o->where.identity, file);
}

/* Returns the reason to keep a copy of a file that is not protected, or NULL. */
static const char *reason_to_keep(const struct ctl_options *o, const struct stat *file,
                                  enum kind kind, enum ctl_content what) {
    if (kind == UNCHANGED || (kind == TLS_KEY && what == CTL_CONTENT_TLS_KEY)) {
        return NULL;
    }
    if (what == CTL_CONTENT_OF_EMPTY_INPUT) {
        return "gets the result of empty input";
    }
    /* A conversion in place loses nothing, and a copy would leave the plaintext beside its ciphertext. */
    if (o->command->converts_input &&
        is_same_file(o->file == NULL ? "/dev/stdin" : o->file, file)) {
        return NULL;
    }
    return kinds[kind].description;
}

RC ctl_prepare_overwrite(const struct ctl_options *o, const char *path, struct span content,
                         enum ctl_content what, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    char kept[PATH_MAX];
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) {
        return OK;
    }
    if (is_key_in_use(o, &file)) {
        return FAIL(why, EXISTS,
                    "%s is an identity in use, so it is not replaced; choose another name",
                    file_shown(path, shown));
    }
    const enum kind kind = kind_at(path, content);
    if (kinds[kind].is_protected) {
        return FAIL(why, EXISTS,
                    "%s %s, so it is not replaced; choose another name, or move the file away",
                    file_shown(path, shown), kinds[kind].description);
    }
    const char *reason = reason_to_keep(o, &file, kind, what);
    if (reason == NULL) {
        return OK;
    }
    if (ctl_keep_copy(path, kept).err != E_OK) {
        return FAIL(
            why, IO,
            "%s %s and cannot be copied (%s), so it is not replaced; remove or empty it first",
            file_shown(path, shown), reason, strerror(errno));
    }
    ctl_warn(
        "warning: %s %s, so its old content is kept as %s. Delete that copy if you do not need it.",
        file_shown(path, shown), reason, kept);
    return OK;
}
