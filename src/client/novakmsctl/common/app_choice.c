/* SPDX-License-Identifier: Apache-2.0 */
/* Finds application files near the working directory (app_choice.h). */
#include "novakmsctl/common/app_choice.h"

#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

#include "base/file.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"

#define PARENTS "../../../../../../../../"
#define PATH_BYTES (sizeof(PARENTS) + NAME_MAX)

/* ---- The default file ---- */

/* Returns the path of a name in the directory that is `depth` levels up, in static memory. */
static const char *path_above(size_t depth, const char *name) {
    static char path[sizeof(PARENTS CTL_APP_DEFAULT_PATH)];
    const size_t len = depth * strlen("../");
    memcpy(path, PARENTS, sizeof(PARENTS));
    text_copy(name, path + len, sizeof(path) - len);
    return path;
}

static bool is_file(const char *path) {
    struct stat info;
    return stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

/* Sets *out to how many levels up the nearest one is. Returns false if there is none. */
static bool find_default(size_t *out) {
    struct stat info;
    for (size_t depth = 0; depth <= strlen(PARENTS) / strlen("../"); depth++) {
        /* A file in a shared directory, such as /tmp, is not this project's. */
        if (depth > 0 &&
            (stat(path_above(depth, "."), &info) != 0 || (info.st_mode & S_IWOTH) != 0)) {
            break;
        }
        if (is_file(path_above(depth, CTL_APP_DEFAULT_PATH))) {
            *out = depth;
            return true;
        }
        if (stat(path_above(depth, ".git"), &info) == 0) {
            break;
        }
    }
    return false;
}

const char *ctl_nearby_read(struct app_file *out) {
    struct status why = { 0 };
    size_t depth = 0;
    *out = (struct app_file){ 0 };
    const char *path = find_default(&depth) ? path_above(depth, CTL_APP_DEFAULT_PATH) : NULL;
    return path != NULL && app_file_read(path, out, &why).err == E_OK ? path : NULL;
}

const char *ctl_nearby_declaring(const char *name) {
    AUTO(app_file_close) struct app_file file = { 0 };
    const char *path = ctl_nearby_read(&file);
    const struct span parent = { (const uint8_t *)name, strcspn(name, "@#") };
    return path != NULL && app_file_find(&file, parent) != NULL ? path : NULL;
}

/* ---- The choice ---- */

struct candidate {
    char path[PATH_BYTES]; /* Empty: there is none. */
    bool is_valid;
    uint64_t app_id;
    struct ctl_cluster_file cluster;
};

/* Returns false if the file is for development, or the options name another application. A damaged file, as
 * during a merge, may be of any application. */
static bool read_candidate(const struct ctl_options *o, const char *path, struct candidate *out) {
    AUTO(app_file_close) struct app_file file = { 0 };
    struct status why = { 0 };
    *out = (struct candidate){ .is_valid = app_file_read(path, &file, &why).err == E_OK };
    text_copy(path, out->path, sizeof(out->path));
    out->app_id = file.app_id;
    out->cluster = (struct ctl_cluster_file){ .chain_id = file.chain_id,
                                              .app_registry = file.app_registry,
                                              .kms_app_id = file.kms_app_id };
    return o->app_id != 0 ? out->is_valid && file.app_id == o->app_id
                          : !out->is_valid || file.is_bound;
}

static bool is_same_app(const struct candidate *a, const struct candidate *b) {
    return a->app_id == b->app_id && a->cluster.chain_id == b->cluster.chain_id &&
           a->cluster.kms_app_id == b->cluster.kms_app_id &&
           wallet_equal(&a->cluster.app_registry, &b->cluster.app_registry);
}

/* Two clusters may each have an application with the id. */
static bool is_of_other_cluster(const struct ctl_options *o, const struct candidate *file) {
    struct status why = { 0 };
    return o->app_id != 0 && ctl_cluster_file_compare(&file->cluster, &o->where, &why).err != E_OK;
}

static bool is_model(const struct ctl_options *o, const char *path) {
    struct stat model;
    struct stat own;
    return o->app.like != NULL && stat(o->app.like, &model) == 0 && stat(path, &own) == 0 &&
           model.st_dev == own.st_dev && model.st_ino == own.st_ino;
}

static enum ctl_exit consider(const struct ctl_options *o, const char *path,
                              struct candidate *chosen) {
    struct candidate other;
    char shown[2][FILE_SHOWN_BYTES];
    if (!is_file(path) || is_model(o, path) || !read_candidate(o, path, &other) ||
        is_of_other_cluster(o, &other)) {
        return CTL_DONE;
    }
    if (chosen->path[0] == '\0' || is_of_other_cluster(o, chosen)) {
        *chosen = other;
    } else if (!is_same_app(chosen, &other)) {
        ctl_complain("%s and %s %s different applications. Name one with --app FILE.",
                     file_shown(chosen->path, shown[0]), file_shown(path, shown[1]),
                     other.is_valid ? "are of" : "may be of");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

static enum ctl_exit consider_directory(const struct ctl_options *o, size_t depth,
                                        struct candidate *chosen) {
    AUTO(globfree) glob_t found = { 0 };
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the pattern has no tilde. */
    const int result = glob(path_above(depth, "*.app"), GLOB_ERR, NULL, &found);
    if (result != 0 && result != GLOB_NOMATCH && chosen->path[0] != '\0') {
        ctl_complain("the directory cannot be searched for other application files. Name yours "
                     "with --app FILE.");
        return CTL_USAGE;
    }
    for (size_t i = 0; result == 0 && i < found.gl_pathc; i++) {
        CTL_TRY(consider(o, found.gl_pathv[i], chosen));
    }
    return CTL_DONE;
}

enum ctl_exit ctl_app_choose(const struct ctl_options *o, enum ctl_app_access access,
                             const char **path) {
    static struct candidate chosen;
    size_t depth = 0;
    *path = o->app.path;
    if (*path != NULL) {
        return CTL_DONE;
    }
    const bool has_default = find_default(&depth);
    if (!has_default || !read_candidate(o, path_above(depth, CTL_APP_DEFAULT_PATH), &chosen) ||
        !chosen.is_valid) {
        const bool is_here = has_default && depth == 0;
        *path = is_here && (chosen.app_id == 0 || !chosen.is_valid) ? CTL_APP_DEFAULT_PATH : NULL;
        chosen.path[0] = '\0';
        if (o->app_id == 0) {
            return CTL_DONE;
        }
    }
    for (size_t i = 0; i <= depth; i++) {
        CTL_TRY(consider_directory(o, i, &chosen));
    }
    if (depth > 0 && access == CTL_APP_WRITES && o->app_id == 0) {
        ctl_complain("%s does not use a parent directory's application file unasked. To change "
                     "application %" PRIu64 ", add --app %s",
                     o->command->name, chosen.app_id, chosen.path);
        return CTL_USAGE;
    }
    *path = chosen.path[0] != '\0' ? chosen.path : *path;
    return CTL_DONE;
}

void ctl_app_announce(const char *path, uint64_t app_id) {
    char shown[FILE_SHOWN_BYTES];
    ctl_warn("for application %" PRIu64 ", from %s.", app_id,
             path == NULL ? "--app-id" : file_shown(path, shown));
}
