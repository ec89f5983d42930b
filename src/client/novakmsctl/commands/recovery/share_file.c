/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the text file of a custodian's share. */
#include "novakmsctl/commands/recovery/share_file.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "crypto/age.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/common/output.h"

#define ABRIDGED_COUNT 32u

static RC read_file(const char *path, struct ctl_share_file *out, struct status *why) {
    struct writer buffer = { (uint8_t *)out->text, 0, SHARE_TEXT_BYTES_MAX };
    struct span text = SPAN_EMPTY;
    TRY(file_read_text(path, &buffer, &text, why));
    out->text_len = buffer.len;
    struct rc rc = share_text_read_lineage(text, &out->fields, &out->lineage, why);
    if (rc.err != E_OK) {
        status_lead(why, "cannot be read: ");
    }
    return rc;
}

bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why) {
    memset(out, 0, sizeof(*out));
    bool ok = read_file(path, out, why).err == E_OK;
    if (!ok) {
        memset(out, 0, sizeof(*out));
    }
    return ok;
}

void ctl_share_file_abridge(struct ctl_share_file *file) {
    struct generation_list *lineage = &file->lineage;
    if (lineage->count <= ABRIDGED_COUNT) {
        return;
    }
    memmove(lineage->at, &lineage->at[lineage->count - ABRIDGED_COUNT],
            ABRIDGED_COUNT * sizeof(lineage->at[0]));
    lineage->count = ABRIDGED_COUNT;
    struct writer w = { (uint8_t *)file->text, 0, SHARE_TEXT_BYTES_MAX };
    struct rc rc = share_text_write(&file->fields, "", lineage, &w);
    ASSERT(rc.err == E_OK);
    file->text[w.len] = '\0';
    file->text_len = w.len;
}

bool ctl_share_file_prove(struct ctl_share_file *file, const uint8_t *share) {
    const struct span bytes = { share, AGE_KEY_BYTES };
    const struct span text = { (const uint8_t *)file->text, file->text_len };
    return share_text_names(&file->fields, file->fields.number, bytes) &&
           share_text_prove(text, &file->fields, bytes, &file->proof).err == E_OK;
}

bool ctl_share_file_open(struct ctl_share_file *file, const struct ctl_key *key,
                         const char *share_path) {
    AUTO(secret_close) struct secret buffer = { 0 };
    AUTO(secret_close) struct secret share = { 0 };
    struct span encrypted = SPAN_EMPTY;
    return ctl_lock(&share, AGE_KEY_BYTES) &&
           ctl_read_secret(share_path, &buffer, &encrypted) == CTL_DONE &&
           ctl_key_open(key, encrypted, share_path, share.ptr) &&
           ctl_share_file_prove(file, share.ptr);
}

struct custody_share ctl_share_describe(const struct share_text *text,
                                        const struct generation_list *lineage) {
    return (struct custody_share){ .generation = text->generation,
                                   .hash = share_text_secret(text),
                                   .lineage = lineage };
}

bool ctl_share_is_folder(const char *path) {
    struct stat info;
    return stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

static int is_list_cb(const struct dirent *entry) {
    return fnmatch(CTL_LIST_FOLDER_PREFIX "????????", entry->d_name, 0) == 0;
}

static int is_text_cb(const struct dirent *entry) {
    return fnmatch("share-*.txt", entry->d_name, 0) == 0;
}

/* Reads a text of the folder, and writes the path of its share. Returns false unless both exist. */
static bool read_pair(const char *dir, const char *name, struct ctl_share_file *file,
                      char path[static PATH_MAX]) {
    struct status why = { 0 };
    const char *slash = dir[strlen(dir) - 1] == '/' ? "" : "/";
    const int len = snprintf(path, PATH_MAX, "%s%s%s", dir, slash, name);
    if (len >= PATH_MAX) {
        return false;
    }
    if (!ctl_share_file_read(path, file, &why)) {
        ctl_warn("warning: %s %s.", path, why.text);
        return false;
    }
    memcpy(path + len - strlen("txt"), "age", sizeof("age"));
    return access(path, F_OK) == 0;
}

static bool walk_one(const char *dir, void *ctx,
                     void (*visit_cb)(void *ctx, struct ctl_share_file *file,
                                      const char *share_path)) {
    char path[PATH_MAX];
    struct dirent **entries = NULL;
    struct ctl_share_file *file = malloc(sizeof(*file));
    const int count = file == NULL ? -1 : scandir(dir, &entries, is_text_cb, alphasort);
    const bool ok = count >= 0 || errno == ENOENT || errno == ENOTDIR || errno == ENAMETOOLONG;
    if (!ok) {
        ctl_complain("the directory %s cannot be read: %s.", dir, strerror(errno));
    }
    for (int i = 0; i < count; i++) {
        if (read_pair(dir, entries[i]->d_name, file, path)) {
            visit_cb(ctx, file, path);
        }
        free(entries[i]);
    }
    free(entries);
    free(file);
    return ok;
}

bool ctl_share_folder_walk(const char *dir, void *ctx,
                           void (*visit_cb)(void *ctx, struct ctl_share_file *file,
                                            const char *share_path)) {
    char path[PATH_MAX];
    struct dirent **entries = NULL;
    bool ok = walk_one(dir, ctx, visit_cb);
    const int count = scandir(dir, &entries, is_list_cb, alphasort);
    for (int i = 0; i < count; i++) {
        const char *slash = dir[strlen(dir) - 1] == '/' ? "" : "/";
        if (snprintf(path, sizeof(path), "%s%s%s", dir, slash, entries[i]->d_name) < PATH_MAX) {
            ok = walk_one(path, ctx, visit_cb) && ok;
        }
        free(entries[i]);
    }
    free(entries);
    return ok;
}
