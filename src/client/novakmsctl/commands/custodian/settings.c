/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the settings of custodian sync (settings.h). */
#include "novakmsctl/commands/custodian/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/json.h"
#include "base/text.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

#define FILE_BYTES_MAX 12288
/* Before the anchor's name. The file is hidden, so that it is not taken for a renamed anchor. */
#define PREFIX ".sync-"

static enum ctl_exit name_file(struct ctl_settings *settings, const struct ctl_options *o,
                               const struct ctl_cluster *cluster) {
    if (!ctl_anchor_path(o, cluster, settings->path)) {
        return CTL_OTHER;
    }
    const size_t len = strlen(settings->path);
    if (len == 0 || len + sizeof(PREFIX) > PATH_MAX) {
        ctl_complain("there is no place for your anchor and settings: give --anchor-dir DIR.");
        return CTL_USAGE;
    }
    char *name = strrchr(settings->path, '/') + 1;
    memmove(name + sizeof(PREFIX) - 1, name, strlen(name) + 1);
    memcpy(name, PREFIX, sizeof(PREFIX) - 1);
    return CTL_DONE;
}

static enum ctl_exit find_cluster(struct ctl_settings *settings, struct ctl_options *o) {
    struct ctl_anchor_survey survey;
    if (o->where.registry == NULL && o->where.kms_app_id == 0 && o->where.chain_id == 0) {
        if (!ctl_anchor_survey(o, &survey)) {
            return CTL_OTHER;
        }
        if (survey.set_count == 1) {
            o->where.registry = wallet_format(&survey.last_set.app_registry, settings->registry);
            o->where.kms_app_id = survey.last_set.kms_app_id;
            o->where.chain_id = survey.last_set.chain_id;
        }
    }
    const struct ctl_cluster cluster = ctl_cluster_of_options(o);
    if (cluster.kms_app_id == 0) {
        ctl_complain("set your anchor first, with `novakmsctl anchor add`. If you have anchors for "
                     "several clusters, add --registry 0x... and --kms-app-id N.");
        return CTL_USAGE;
    }
    return name_file(settings, o, &cluster);
}

static const char *saved_text(const struct ctl_settings *settings, const char *name) {
    return json_string_value(json_object_get(settings->saved, name));
}

static bool read_file(struct ctl_settings *settings) {
    uint8_t bytes[FILE_BYTES_MAX];
    char error[JSON_ERROR_BYTES];
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    struct span text = SPAN_EMPTY;
    struct status why = { 0 };
    struct stat info;
    if (lstat(settings->path, &info) != 0 && errno == ENOENT) {
        return true;
    }
    if (file_read_text(settings->path, &buffer, &text, &why).err != E_OK ||
        json_parse(text, sizeof(bytes), &settings->saved, error).err != E_OK ||
        saved_text(settings, "identity") == NULL || saved_text(settings, "out") == NULL ||
        saved_text(settings, "rpc_url") == NULL) {
        ctl_complain("your settings %s cannot be read. Move that file away, and give --identity, "
                     "--out and --rpc-url again.",
                     settings->path);
        return false;
    }
    settings->latest = json_incref(settings->saved);
    return true;
}

/* A later run may start in another directory. Symbolic links stay as they are. */
static json_t *absolute(const char *text) {
    char buffer[PATH_MAX];
    char dir[PATH_MAX];
    const char *path = ctl_path(text, buffer);
    if (path[0] == '/') {
        return json_string(path);
    }
    return getcwd(dir, sizeof(dir)) == NULL ? NULL : json_sprintf("%s/%s", dir, path);
}

struct search {
    uint8_t hash[GENERATION_HASH_BYTES];
    bool has_hash; /* Settings of 0.4.0 have none. */
    bool is_found;
    uint32_t generation; /* Of the newest share that was found. */
    char *path;          /* If not NULL, receives that share's path. PATH_MAX bytes. */
};

static void search_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct search *search = ctx;
    const struct custody_share share = ctl_share_describe(&file->fields, &file->lineage);
    if ((search->has_hash && !custody_yields(&share, search->hash)) ||
        (search->is_found && share.generation < search->generation)) {
        return;
    }
    search->is_found = true;
    search->generation = share.generation;
    if (search->path != NULL) {
        text_copy(share_path, search->path, PATH_MAX);
    }
}

static struct search search_for_remembered(const struct ctl_settings *settings) {
    const char *hex = json_string_value(json_object_get(settings->latest, "generation_hash"));
    struct search search = { 0 };
    search.has_hash =
        hex != NULL && hex_decode(span_str(hex), search.hash, sizeof(search.hash)).err == E_OK;
    return search;
}

bool ctl_settings_read_generation(const struct ctl_options *o,
                                  uint8_t hash[static GENERATION_HASH_BYTES], bool *has_hash) {
    AUTO(ctl_settings_close) struct ctl_settings settings = { 0 };
    if (name_file(&settings, o, &o->trust->cluster) != CTL_DONE || !read_file(&settings)) {
        return false;
    }
    const struct search last = search_for_remembered(&settings);
    memcpy(hash, last.hash, sizeof(last.hash));
    *has_hash = last.has_hash;
    return true;
}

bool ctl_settings_check_descent(const struct ctl_settings *settings, const char *dir) {
    char buffer[PATH_MAX];
    char hex[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
    struct search search = search_for_remembered(settings);
    if (!search.has_hash ||
        (ctl_share_folder_walk(ctl_path(dir, buffer), &search, search_cb) && search.is_found)) {
        return true;
    }
    hex_encode((struct span){ search.hash, sizeof(search.hash) }, hex);
    ctl_warn("warning: no share in %s descends from the generation of your last sync, 0x%s. If you "
             "have left that generation on purpose, sync again. Otherwise give no share of this "
             "folder.",
             dir, hex);
    return false;
}

bool ctl_settings_check_folder(const struct ctl_settings *settings, const char *named) {
    const json_t *remembered = json_object_get(settings->latest, "out");
    const char *dir = json_string_value(remembered);
    json_auto_t *path = named == NULL ? NULL : absolute(named);
    struct search search = search_for_remembered(settings);
    if (dir == NULL || (named != NULL && !json_equal(path, remembered))) {
        return true;
    }
    if (!ctl_share_folder_walk(dir, &search, search_cb)) {
        return false;
    }
    const char *state = ctl_share_is_folder(dir)
                            ? "has lost its shares, or the newest one or its text"
                            : "is missing";
    if (!search.is_found && named == NULL) {
        ctl_complain(
            "your folder %s %s. Mount its medium, or restore it from your second copy. "
            "Otherwise fetch your share again now: name this folder or a new one with --out. "
            "If you cannot, tell the operator at once, because the cluster still counts your "
            "share, and others may destroy their older ones.",
            dir, state);
        return false;
    }
    if (!search.is_found) {
        ctl_warn(
            "warning: your folder %s %s. If its medium is not mounted, mount it and sync again.",
            dir, state);
    }
    return true;
}

bool ctl_settings_find_text(const struct ctl_settings *settings, char path[static PATH_MAX]) {
    const char *dir = saved_text(settings, "out");
    struct search search = search_for_remembered(settings);
    search.path = path;
    if (dir == NULL || !ctl_share_folder_walk(dir, &search, search_cb) || !search.is_found) {
        ctl_complain(
            "no share of an earlier sync was found. Run `novakmsctl custodian sync` first.");
        return false;
    }
    memcpy(path + strlen(path) - strlen("age"), "txt", sizeof("txt"));
    return true;
}

enum ctl_exit ctl_settings_apply(struct ctl_settings *settings, struct ctl_options *o) {
    CTL_TRY(find_cluster(settings, o));
    if (!read_file(settings)) {
        return CTL_OTHER;
    }
    if (o->where.identity == NULL) {
        o->where.identity = saved_text(settings, "identity");
        o->recipient = o->recipient != NULL ? o->recipient : saved_text(settings, "recipient");
    }
    if (o->where.rpc_url == NULL || o->cluster.names_rpc_url) {
        o->where.rpc_url = saved_text(settings, "rpc_url");
        o->cluster.names_rpc_url = false;
    }
    if (!ctl_settings_check_folder(settings, o->out)) {
        return CTL_OTHER;
    }
    o->out = o->out != NULL ? o->out : saved_text(settings, "out");
    if (o->where.identity == NULL || o->out == NULL || o->where.rpc_url == NULL) {
        ctl_complain("until it has succeeded once, custodian sync needs --identity KEY, --out DIR, "
                     "and --rpc-url with a server of your own choice.");
        return CTL_USAGE;
    }
    char buffer[PATH_MAX];
    struct stat info;
    if (stat(ctl_path(o->where.identity, buffer), &info) == 0 && !S_ISREG(info.st_mode)) {
        ctl_complain("custodian sync reads your key several times, and remembers its path: give "
                     "--identity a regular file.");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

enum ctl_share_news ctl_settings_compare(const struct ctl_settings *settings,
                                         const struct ctl_saved_share *share) {
    const json_t *ids = json_object_get(settings->latest, "shares");
    if (share->id[0] == '\0') {
        return CTL_SHARE_UNCHANGED;
    }
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        if (id != NULL && strcmp(id, share->id) == 0) {
            return share->is_new ? CTL_SHARE_LOST : CTL_SHARE_UNCHANGED;
        }
    }
    /* Settings of 0.4.0 list no shares. */
    return ids != NULL || share->is_new ? CTL_SHARE_NEW : CTL_SHARE_UNCHANGED;
}

bool ctl_settings_has_rotated(const struct ctl_settings *settings,
                              const struct ctl_receipt *receipt) {
    const struct search last = search_for_remembered(settings);
    const bool has_baseline =
        last.has_hash && json_is_true(json_object_get(settings->latest, "drops_superseded"));
    return receipt->pending.id[0] != '\0' ||
           (receipt->current.id[0] != '\0' &&
            (has_baseline ? !generation_hash_equal(last.hash, receipt->current.hash)
                          : receipt->current.generation != 0));
}

struct newest {
    struct search remembered;
    const uint8_t *fetched;
};

/* Looks for a share whose lineage has the fetched generation before the remembered one. */
static void newest_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct newest *newest = ctx;
    bool has_fetched = false;
    (void)share_path;
    for (size_t i = 0; newest->remembered.has_hash && i < file->lineage.count; i++) {
        const struct generation_entry *entry = &file->lineage.at[i];
        has_fetched = has_fetched || generation_hash_equal(entry->parent_hash, newest->fetched);
        if (has_fetched && generation_hash_equal(entry->hash, newest->remembered.hash)) {
            newest->remembered.is_found = true;
        }
    }
}

bool ctl_settings_save(struct ctl_settings *settings, const struct ctl_options *o,
                       const struct ctl_receipt *receipt) {
    char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
    char buffer[PATH_MAX];
    /* A node that has missed a rotation must not make the settings forget it. */
    struct newest newest = { search_for_remembered(settings), receipt->hash };
    if (!ctl_share_folder_walk(ctl_path(o->out, buffer), &newest, newest_cb)) {
        return false;
    }
    const uint8_t *kept = newest.remembered.is_found ? newest.remembered.hash : receipt->hash;
    hex_encode((struct span){ kept, GENERATION_HASH_BYTES }, hash);
    json_auto_t *now =
        json_pack("{s:o,s:s*,s:o,s:s,s:[s,s],s:s,s:I,s:b}", "identity", absolute(o->where.identity),
                  "recipient", o->recipient, "out", absolute(o->out), "rpc_url", o->where.rpc_url,
                  "shares", receipt->current.id, receipt->pending.id, "generation_hash", hash,
                  "version", (json_int_t)receipt->version_id, "drops_superseded", 1);
    if (json_equal(now, settings->latest)) {
        return true;
    }
    if (settings->saved != NULL &&
        !json_equal(json_object_get(now, "out"), json_object_get(settings->latest, "out"))) {
        ctl_warn("warning: your folder was %s, and its shares stay there. Later shares go to %s.",
                 saved_text(settings, "out"), o->out);
    }
    const json_t *version = json_object_get(settings->latest, "version");
    if (version != NULL && !json_equal(version, json_object_get(now, "version"))) {
        ctl_warn("the cluster has a new version. Update your second copy of the folder and the "
                 "anchor, or a recovery from it will need the measurement from your records.");
    }
    char *text = now == NULL ? NULL : json_dumps(now, JSON_INDENT(1));
    const bool is_saved = text != NULL && file_replace(settings->path, span_str(text)).err == E_OK;
    if (!is_saved) {
        ctl_complain("your settings could not be written to %s: %s.", settings->path,
                     text == NULL ? "a path is not valid UTF-8" : strerror(errno));
    } else {
        json_decref(settings->latest);
        settings->latest = json_incref(now);
    }
    ctl_free(text);
    return is_saved;
}

void ctl_settings_close(struct ctl_settings *settings) {
    json_decref(settings->saved);
    json_decref(settings->latest);
    settings->saved = NULL;
    settings->latest = NULL;
}
