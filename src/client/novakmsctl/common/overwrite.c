/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the files that no output may replace (overwrite.h). */
#include "novakmsctl/common/overwrite.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "formats/share_text.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"

/* Only this much of a file is examined. */
#define START_BYTES SHARE_TEXT_BYTES_MAX

enum kind { ORDINARY, UNREADABLE, BACKUP, SHARE_TEXT, IDENTITY, AGE_FILE, HEX_KEY, TLS_KEY };

static const char *const descriptions[] = {
    [UNREADABLE] = "cannot be read to check what it is",
    [BACKUP] = "is a backup",
    [SHARE_TEXT] = "is the text of a share",
    [IDENTITY] = "holds a private key",
    [AGE_FILE] = "may be a share or an encrypted identity",
    [HEX_KEY] = "looks like a key file",
    [TLS_KEY] = "is a private key",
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
static bool is_age_identity(struct span text) {
    while (text.len > 0) {
        const uint8_t *end = memchr(text.ptr, '\n', text.len);
        const struct span line = { text.ptr,
                                   end == NULL ? text.len : (size_t)(end - text.ptr) + 1 };
        if ((text_has_age_key(line) || text_find(line, "AGE-PLUGIN-").len > 0) &&
            text_find(line, "=").len == 0) {
            return true;
        }
        text = (struct span){ text.ptr + line.len, text.len - line.len };
    }
    return false;
}

/* PKCS #8, PKCS #1 and SEC 1 are each a SEQUENCE that begins with the version 0 or 1. */
static bool is_der_key(struct span der) {
    if (der.len < 32 || der.ptr[0] != 0x30 || der.ptr[1] > 0x82) {
        return false;
    }
    const uint8_t *version = der.ptr + 2 + (der.ptr[1] > 0x80 ? der.ptr[1] - 0x80 : 0);
    return version[0] == 0x02 && version[1] == 1 && version[2] <= 1;
}

static enum kind kind_of(struct span content) {
    const struct span text = text_trim(
        (struct span){ content.ptr, content.len < START_BYTES ? content.len : START_BYTES });
    struct share_text share;
    struct status why;
    if (span_has_prefix(text, SPAN_LIT("NovaKMS backup"))) {
        return BACKUP;
    }
    if (span_has_prefix(text, SPAN_LIT("age-encryption.org/")) ||
        span_has_prefix(text, SPAN_LIT("-----BEGIN AGE "))) {
        return AGE_FILE;
    }
    const bool is_odyn_key = text_find(text, "\"encryption\":\"0x").len > 0; /* As in app.odyn. */
    const bool is_keystore = text_find(text, "\"kdfparams\"").len > 0; /* Ethereum's version 3. */
    if (is_odyn_key || is_keystore || is_age_identity(text)) {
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
    return is_hex_key(text) ? HEX_KEY : ORDINARY;
}

/* A file that already has this content counts as ordinary, because nothing is lost. */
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
        kind = len < START_BYTES && span_equal(start, content) ? ORDINARY : kind_of(start);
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

static bool is_named(const char *path, const char *pattern) {
    char real[PATH_MAX];
    const char *slash = realpath(path, real) == NULL ? NULL : strrchr(real, '/');
    return slash == NULL || fnmatch(pattern, slash + 1, 0) == 0;
}

/* An application's own data may be a TLS key or an age file. A script that refreshes such a file writes the
 * same kind again, or converts the file in place. A token in hex cannot be told from a wallet's key. */
static bool is_refresh(const struct ctl_options *o, const char *path, const struct stat *file,
                       enum kind kind, struct span content) {
    const bool is_alike = kind_of(content) == kind;
    const bool is_input = is_same_file(o->file == NULL ? "/dev/stdin" : o->file, file);
    if (kind == AGE_FILE) {
        return (is_alike || (is_input && o->command->decrypts)) && !is_named(path, "share-*");
    }
    return kind == TLS_KEY && (is_alike || (is_input && o->command->encrypts));
}

RC ctl_check_overwrite(const struct ctl_options *o, const char *path, struct span content,
                       struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) {
        return OK;
    }
    if (is_same_file(o->where.identity, &file)) {
        return FAIL(why, EXISTS,
                    "%s is the identity in use, so it is not replaced; choose another name",
                    file_shown(path, shown));
    }
    const enum kind kind = kind_at(path, content);
    if (kind == ORDINARY || is_refresh(o, path, &file, kind, content)) {
        return OK;
    }
    return FAIL(why, EXISTS,
                "%s %s, so it is not replaced; choose another name, or move the file away",
                file_shown(path, shown), descriptions[kind]);
}
