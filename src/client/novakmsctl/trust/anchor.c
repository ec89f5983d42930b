/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and changes a user's anchor files (anchor.h). A writer locks the directory and replaces the file
 * atomically, so readers need no lock. */
#include "novakmsctl/trust/anchor.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

#define FILE_BYTES_MAX (4096 + CLIENT_MEASUREMENT_COUNT_MAX * (8 + CTL_RULE_TEXT_BYTES))
#define NAME_BYTES 96
#define FIRST_LINE "novakms-anchor 1"
/* A file that was cut short must not read as one without an anchor. */
#define LAST_LINE "end"
#define TILDE_ADVICE "Your shell has not expanded the ~: write $HOME instead."
#define SET_LINE "anchor set"
#define APPROVAL_LINE "approval seen"
#define STRICT_LINE "strict seen"
#define RULE_WORD " strict "

/* ---- Clusters and their files ---- */

struct ctl_cluster ctl_cluster_of_options(const struct ctl_options *o) {
    const struct cli_where *where = &o->where;
    struct ctl_cluster cluster = { .chain_id = where->chain_id != 0 ? where->chain_id
                                                                    : NOVAKMS_CHAIN_ID_DEFAULT };
    if (where->registry != NULL &&
        text_read_wallet(text_setting(where->registry), &cluster.app_registry).err == E_OK) {
        cluster.kms_app_id = where->kms_app_id;
    }
    return cluster;
}

bool ctl_clusters_differ(const struct ctl_cluster *a, const struct ctl_cluster *b) {
    return a->kms_app_id != 0 && b->kms_app_id != 0 &&
           (a->kms_app_id != b->kms_app_id || a->chain_id != b->chain_id ||
            !wallet_equal(&a->app_registry, &b->app_registry));
}

/* Writes "" if the user has no home directory. Leaves space for a file's name. */
static bool find_directory(const struct ctl_options *o, char dir[static PATH_MAX]) {
    const char *base = o->anchor_dir != NULL ? o->anchor_dir : text_variable("HOME");
    const struct span start = text_path(base == NULL ? "" : base);
    const char *end = base == NULL || o->anchor_dir != NULL ? "" : "/.novakms/anchors";
    struct writer w = { (uint8_t *)dir, 0, PATH_MAX - NAME_BYTES };
    if (write_span(&w, start).err != E_OK || write_span(&w, span_str(end)).err != E_OK) {
        ctl_complain("the path of the anchors' directory is too long: give another --anchor-dir.");
        return false;
    }
    dir[w.len] = '\0';
    return true;
}

bool ctl_anchor_path(const struct ctl_options *o, const struct ctl_cluster *cluster,
                     char path[static PATH_MAX]) {
    char registry[HEX_TEXT_BYTES(WALLET_BYTES)];
    if (!find_directory(o, path)) {
        return false;
    }
    hex_encode(wallet_span(&cluster->app_registry), registry);
    if (path[0] != '\0') {
        (void)snprintf(path + strlen(path), NAME_BYTES, "/%" PRIu64 "-0x%s-%" PRIu64,
                       cluster->chain_id, registry, cluster->kms_app_id);
    }
    return true;
}

static RC read_name(const char *name, struct ctl_cluster *out) {
    const char *first = strchr(name, '-');
    const char *last = strrchr(name, '-');
    ENSURE(first != NULL && last != NULL && first != last, MALFORMED);
    TRY(bytes_parse_decimal((struct span){ (const uint8_t *)name, (size_t)(first - name) },
                            UINT64_MAX, &out->chain_id));
    TRY(text_read_wallet((struct span){ (const uint8_t *)first + 1, (size_t)(last - first) - 1 },
                         &out->app_registry));
    return bytes_parse_decimal(span_str(last + 1), UINT64_MAX, &out->kms_app_id);
}

/* ---- Reading ---- */

size_t ctl_anchor_find(const struct ctl_anchor *anchor, const uint8_t *measurement) {
    size_t idx = 0;
    while (idx < anchor->accepted.count &&
           !span_equal((struct span){ anchor->accepted.at[idx], ATTESTATION_MEASUREMENT_BYTES },
                       (struct span){ measurement, ATTESTATION_MEASUREMENT_BYTES })) {
        idx++;
    }
    return idx;
}

static size_t count_rules(const struct ctl_anchor *anchor) {
    size_t count = 0;
    for (size_t i = 0; i < anchor->accepted.count; i++) {
        count += anchor->rules[i] != NULL ? 1 : 0;
    }
    return count;
}

bool ctl_anchor_needs_rule(const struct ctl_anchor *anchor, const uint8_t *measurement) {
    return (anchor->has_seen_strict || count_rules(anchor) > 0) &&
           ctl_anchor_find(anchor, measurement) == anchor->accepted.count;
}

const struct custody_rule *ctl_anchor_rule(const struct ctl_anchor *anchor) {
    const size_t count = anchor->accepted.count;
    return count > 0 && count_rules(anchor) == count ? anchor->rules[count - 1] : NULL;
}

/* Parses "0xMEASUREMENT [until UNIX-SECONDS] [strict RULE]". */
static RC read_entry(struct span line, struct ctl_anchor *out) {
    const size_t idx = out->accepted.count;
    struct span word = SPAN_EMPTY;
    uint64_t until_unix_s = 0;
    const struct custody_rule *rule = NULL;
    const struct span rest = text_find(line, RULE_WORD);
    if (rest.len > 0) {
        TRY(ctl_rule_read(
            (struct span){ rest.ptr + strlen(RULE_WORD), rest.len - strlen(RULE_WORD) }, &rule));
        line.len -= rest.len;
    }
    ENSURE(out->is_set && idx < CLIENT_MEASUREMENT_COUNT_MAX && text_next(&line, &word), MALFORMED);
    TRY(hex_decode(word, out->accepted.at[idx], ATTESTATION_MEASUREMENT_BYTES));
    ENSURE(ctl_anchor_find(out, out->accepted.at[idx]) == idx, MALFORMED);
    if (text_next(&line, &word)) {
        ENSURE(text_is(word, "until"), MALFORMED);
        TRY(bytes_parse_decimal(text_trim(line), UINT64_MAX, &until_unix_s));
        if (until_unix_s <= clock_unix_ms() / 1000) {
            return OK;
        }
    }
    out->rules[idx] = rule;
    out->until_unix_s[out->accepted.count++] = until_unix_s;
    return OK;
}

/* *number is the last line that was read. TRUNCATED if the last line is missing. */
static RC parse(struct span text, struct ctl_anchor *out, size_t *number) {
    bool has_begun = false;
    bool has_ended = false;
    for (struct span line = SPAN_EMPTY; text_next_line(&text, &line);) {
        ++*number;
        if (line.len == 0) {
            continue;
        }
        ENSURE(!has_ended && has_begun != text_is(line, FIRST_LINE), MALFORMED);
        if (!has_begun) {
            has_begun = true;
        } else if (text_is(line, LAST_LINE)) {
            has_ended = true;
        } else if (text_is(line, SET_LINE)) {
            out->is_set = true;
        } else if (text_is(line, APPROVAL_LINE)) {
            out->has_seen_approval = true;
        } else if (text_is(line, STRICT_LINE)) {
            out->has_seen_strict = true;
        } else {
            ENSURE(read_entry(line, out).err == E_OK, MALFORMED);
        }
    }
    return has_ended ? OK : ERR(TRUNCATED);
}

/* A dangling link is not absent: its target may be on a medium that is not mounted. */
static bool is_absent(const char *path) {
    struct stat info;
    return lstat(path, &info) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

static bool read_file(const char *path, struct ctl_anchor *out) {
    static uint8_t bytes[FILE_BYTES_MAX]; /* Too large for the stack. */
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    struct span text = SPAN_EMPTY;
    struct status why = { 0 };
    *out = (struct ctl_anchor){ 0 };
    if (is_absent(path)) {
        return true;
    }
    if (file_read_text(path, &buffer, &text, &why).err != E_OK) {
        ctl_complain("your anchor %s %s. Make it readable, or give another --anchor-dir.", path,
                     why.text);
        return false;
    }
    size_t number = 0;
    const enum err err = parse(text, out, &number).err;
    if (err != E_OK) {
        ctl_complain(
            "your anchor %s is damaged, or of a newer release: line %zu %s. Correct it, or "
            "move the file out of its directory and set the anchor again from your own "
            "records with `novakmsctl anchor add`.",
            path, err == E_TRUNCATED ? number + 1 : number,
            err == E_TRUNCATED ? "should be \"" LAST_LINE "\""
                               : "is unknown or repeated, and notes are not allowed");
    }
    return err == E_OK;
}

/* A program that runs as another user often inherits a HOME that it cannot enter. That user has no anchors. */
static bool has_foreign_home(const struct ctl_options *o) {
    const char *home = text_variable("HOME");
    struct stat info;
    return o->anchor_dir == NULL && home != NULL && access(home, X_OK) != 0 &&
           (stat(home, &info) != 0 || info.st_uid != geteuid());
}

static bool has_dangling_link(char *dir) {
    bool is_dangling = false;
    for (size_t len = strlen(dir); len > 0 && !is_dangling; len--) {
        const char cut = dir[len];
        struct stat info;
        if (cut == '/' || cut == '\0') {
            dir[len] = '\0';
            is_dangling = lstat(dir, &info) == 0 && stat(dir, &info) != 0 && errno != EACCES;
            dir[len] = cut;
        }
    }
    return is_dangling;
}

static bool is_unreachable(const struct ctl_options *o, char *dir) {
    struct stat info;
    return has_dangling_link(dir) ||
           (o->anchor_dir != NULL && (stat(dir, &info) != 0 || !S_ISDIR(info.st_mode)));
}

/* Like find_directory, but the user may have configured a directory that is not there, whose anchors would stop
 * applying. A command that needs them then fails; any other gets a warning, and an empty `dir`. The default directory
 * may be absent, and --measurement replaces any anchor. */
static bool reach_directory(const struct ctl_options *o, char dir[static PATH_MAX]) {
    static bool has_warned = false;
    const struct ctl_command *c = o->command;
    if (!find_directory(o, dir)) {
        return false;
    }
    if (ctl_trust_replaces_anchor(o) || !is_unreachable(o, dir)) {
        return true;
    }
    const char *cause = "the path of --anchor-dir or NOVAKMS_ANCHOR_DIR is not a directory";
    const char *advice =
        dir[0] == '~' ? TILDE_ADVICE
                      : "Correct the path, or create the directory if you have no anchors yet.";
    if (has_dangling_link(dir)) {
        cause = "a link in that path leads nowhere";
        advice = "Mount its target, or give another --anchor-dir.";
    }
    if (c->is_custodian || (c->needs_anchors != NULL && c->needs_anchors(o))) {
        ctl_complain("your anchors in %s cannot be read, because %s. %s", dir, cause, advice);
        return false;
    }
    if (!has_warned) {
        ctl_warn("warning: no anchor applies: %s cannot be read, because %s. %s", dir, cause,
                 advice);
    }
    has_warned = true;
    dir[0] = '\0';
    return true;
}

/* Counts the visible files other than `name`. Writes one that looks like a renamed copy of it to `copy`. */
static size_t count_others(const char *dir, const char *name, char copy[static NAME_MAX + 1]) {
    struct dirent **entries = NULL;
    const int count = scandir(dir, &entries, NULL, NULL);
    size_t other_count = 0;
    copy[0] = '\0';
    for (int i = 0; i < count; i++) {
        const char *other = entries[i]->d_name;
        if (other[0] != '.' && strcmp(other, name) != 0) {
            other_count++;
            if (strncasecmp(other, name, strlen(name)) == 0 &&
                !isdigit((unsigned char)other[strlen(name)])) {
                text_copy(other, copy, NAME_MAX + 1);
            }
        }
        free(entries[i]);
    }
    free(entries);
    return other_count;
}

bool ctl_anchor_read(const struct ctl_options *o, const struct ctl_cluster *cluster,
                     struct ctl_anchor *out) {
    char dir[PATH_MAX];
    char path[PATH_MAX];
    char copy[NAME_MAX + 1] = "";
    *out = (struct ctl_anchor){ 0 };
    if (!reach_directory(o, dir) || !ctl_anchor_path(o, cluster, path)) {
        return false;
    }
    if (dir[0] == '\0' || has_foreign_home(o)) {
        return true;
    }
    if (!ctl_trust_replaces_anchor(o) && is_absent(path)) {
        (void)count_others(dir, path + strlen(dir) + 1, copy);
    }
    if (copy[0] != '\0') {
        ctl_complain("%s looks like your anchor for this cluster, but only %s is read. Rename the "
                     "file, or move it out of that directory.",
                     copy, path);
        return false;
    }
    return read_file(path, out);
}

void ctl_anchor_warn_if_missed(const struct ctl_options *o, const struct ctl_cluster *cluster) {
    char dir[PATH_MAX];
    char path[PATH_MAX];
    char copy[NAME_MAX + 1];
    if (!find_directory(o, dir) || !ctl_anchor_path(o, cluster, path)) {
        return;
    }
    if (dir[0] == '\0' || has_foreign_home(o)) {
        ctl_warn("warning: no anchor applies, because HOME is not set or cannot be entered. Give "
                 "--anchor-dir DIR, which may be empty.");
    } else if (count_others(dir, path + strlen(dir) + 1, copy) > 0) {
        ctl_warn("warning: no anchor applies. %s has files, but no anchor for app %" PRIu64
                 " of this registry on chain %" PRIu64 ". See `novakmsctl anchor --help`.",
                 dir, cluster->kms_app_id, cluster->chain_id);
    }
}

bool ctl_anchor_survey(const struct ctl_options *o, struct ctl_anchor_survey *out) {
    char dir[PATH_MAX];
    struct dirent **entries = NULL;
    *out = (struct ctl_anchor_survey){ 0 };
    if (!reach_directory(o, dir)) {
        return false;
    }
    const int count =
        has_foreign_home(o) || is_absent(dir) ? 0 : scandir(dir, &entries, NULL, NULL);
    bool ok = count >= 0;
    if (!ok) {
        ctl_complain("your anchors in %s cannot be read: %s.", dir, strerror(errno));
    }
    for (int i = 0; i < count; i++) {
        struct ctl_cluster cluster = { 0 };
        struct ctl_anchor anchor = { 0 };
        if (ok && read_name(entries[i]->d_name, &cluster).err == E_OK) {
            ok = ctl_anchor_read(o, &cluster, &anchor);
            out->file_count++;
        }
        if (anchor.is_set) {
            out->set_count++;
            out->last_set = cluster;
        }
        free(entries[i]);
    }
    free(entries);
    return ok;
}

/* ---- Changing ---- */

static bool add_entry(struct ctl_anchor *anchor, const uint8_t *measurement, uint64_t until_unix_s,
                      struct ctl_strict strict) {
    const size_t idx = ctl_anchor_find(anchor, measurement);
    if (!strict.is_given && ctl_anchor_needs_rule(anchor, measurement)) {
        ctl_complain("your anchor is of a strict cluster, and was not changed. " CTL_RULE_ADVICE);
        return false;
    }
    if (idx == CLIENT_MEASUREMENT_COUNT_MAX) {
        ctl_complain("an anchor holds at most %u measurements: remove those of retired versions "
                     "with `novakmsctl anchor remove`.",
                     CLIENT_MEASUREMENT_COUNT_MAX);
        return false;
    }
    uint64_t *until = &anchor->until_unix_s[idx];
    if (strict.is_given || idx == anchor->accepted.count) {
        anchor->rules[idx] = strict.rule;
    }
    if (idx == anchor->accepted.count) {
        memcpy(anchor->accepted.at[anchor->accepted.count++], measurement,
               ATTESTATION_MEASUREMENT_BYTES);
        *until = until_unix_s;
    } else if (until_unix_s == 0 || (*until != 0 && until_unix_s > *until)) {
        *until = until_unix_s;
    }
    if (until_unix_s == 0 && (strict.is_given || anchor->rules[idx] != NULL)) {
        anchor->has_seen_strict = anchor->rules[idx] != NULL;
    }
    return true;
}

static bool remove_entry(struct ctl_anchor *anchor, const uint8_t *measurement) {
    const size_t idx = ctl_anchor_find(anchor, measurement);
    if (idx == anchor->accepted.count) {
        char hex[HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)];
        hex_encode((struct span){ measurement, ATTESTATION_MEASUREMENT_BYTES }, hex);
        ctl_complain("0x%s is not in your anchor, so nothing was removed. `novakmsctl anchor` "
                     "lists its entries.",
                     hex);
        return false;
    }
    anchor->accepted.count--;
    for (size_t i = idx; i < anchor->accepted.count; i++) {
        memcpy(anchor->accepted.at[i], anchor->accepted.at[i + 1], ATTESTATION_MEASUREMENT_BYTES);
        anchor->until_unix_s[i] = anchor->until_unix_s[i + 1];
        anchor->rules[i] = anchor->rules[i + 1];
    }
    return true;
}

static bool change_entry(struct ctl_anchor *anchor, const struct ctl_anchor_change *change,
                         const uint8_t *measurement) {
    const size_t idx = ctl_anchor_find(anchor, measurement);
    const bool lapses = idx < anchor->accepted.count && anchor->until_unix_s[idx] != 0;
    switch (change->kind) {
    case CTL_ANCHOR_ADD:
        anchor->is_set = true;
        return add_entry(anchor, measurement, 0, change->strict);
    case CTL_ANCHOR_REMOVE:
        return remove_entry(anchor, measurement);
    case CTL_ANCHOR_APPROVE:
        return !anchor->is_set ||
               add_entry(anchor, measurement, change->until_unix_s, change->strict);
    case CTL_ANCHOR_WITHDRAW:
        return !lapses || remove_entry(anchor, measurement);
    case CTL_ANCHOR_CONFIRM:
        return !lapses || add_entry(anchor, measurement, 0, change->strict);
    case CTL_ANCHOR_SEE_APPROVAL:
    case CTL_ANCHOR_SEE_STRICT:
        break;
    }
    return true;
}

static RC write_entry(struct writer *w, const struct ctl_anchor *anchor, size_t idx) {
    char text[CTL_RULE_TEXT_BYTES];
    const struct span measurement = { anchor->accepted.at[idx], ATTESTATION_MEASUREMENT_BYTES };
    TRY(write_span(w, span_str(ctl_hex_text(measurement, text))));
    if (anchor->until_unix_s[idx] != 0) {
        (void)snprintf(text, sizeof(text), " until %" PRIu64, anchor->until_unix_s[idx]);
        TRY(write_span(w, span_str(text)));
    }
    if (anchor->rules[idx] != NULL) {
        TRY(write_span(w, SPAN_LIT(RULE_WORD)));
        TRY(write_span(w, span_str(ctl_rule_text(anchor->rules[idx], text))));
    }
    return write_span(w, SPAN_LIT("\n"));
}

static RC write_file(const char *path, const struct ctl_anchor *anchor) {
    static uint8_t bytes[FILE_BYTES_MAX]; /* Too large for the stack. */
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&w, SPAN_LIT(FIRST_LINE "\n")));
    TRY(write_span(&w, span_str(anchor->has_seen_approval ? APPROVAL_LINE "\n" : "")));
    TRY(write_span(&w, span_str(anchor->has_seen_strict ? STRICT_LINE "\n" : "")));
    TRY(write_span(&w, span_str(anchor->is_set ? SET_LINE "\n" : "")));
    for (size_t i = 0; i < anchor->accepted.count; i++) {
        TRY(write_entry(&w, anchor, i));
    }
    TRY(write_span(&w, SPAN_LIT(LAST_LINE "\n")));
    return file_replace(path, writer_span(&w));
}

static bool change_file(const char *path, const struct ctl_anchor_change *change,
                        struct ctl_anchor *anchor) {
    bool ok = read_file(path, anchor);
    anchor->has_seen_approval =
        anchor->has_seen_approval || change->kind == CTL_ANCHOR_SEE_APPROVAL;
    anchor->has_seen_strict = anchor->has_seen_strict || change->kind == CTL_ANCHOR_SEE_STRICT;
    for (size_t i = 0; ok && i < change->measurements.count; i++) {
        ok = change_entry(anchor, change, change->measurements.at[i]);
    }
    if (ok && write_file(path, anchor).err != E_OK) {
        ctl_complain("%s could not be written: %s.", path, strerror(errno));
        return false;
    }
    return ok;
}

/* Creates the directory with its parents, and locks it. Returns a descriptor, or -1 with errno set. */
static int lock_directory(char *dir) {
    for (char *slash = strchr(dir + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(dir, S_IRWXU); /* A failure shows below. */
        *slash = '/';
    }
    if (mkdir(dir, S_IRWXU) != 0 && errno != EEXIST) {
        return -1;
    }
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)flock(fd, LOCK_EX); /* NFS cannot lock a directory; each write is still atomic. */
    }
    return fd;
}

bool ctl_anchor_change(const struct ctl_options *o, const struct ctl_cluster *cluster,
                       const struct ctl_anchor_change *change, struct ctl_anchor *out) {
    char path[PATH_MAX];
    struct ctl_anchor anchor = { 0 };
    if (!find_directory(o, path)) {
        return false;
    }
    if (path[0] == '\0') {
        ctl_complain("HOME is not set, so there is no place for an anchor: give --anchor-dir DIR.");
        return false;
    }
    if (path[0] == '~' && is_absent(path)) {
        ctl_complain("the anchors' directory %s does not exist. " TILDE_ADVICE, path);
        return false;
    }
    if (change->kind != CTL_ANCHOR_ADD && o->anchor_dir != NULL && is_absent(path)) {
        /* A new directory would hide from later commands that the real one is missing. */
        ctl_complain("the anchors' directory %s does not exist. Correct the path.", path);
        return false;
    }
    const int fd = lock_directory(path);
    if (fd < 0) {
        ctl_complain("the directory %s could not be made: %s. Give another --anchor-dir.", path,
                     strerror(errno));
        return false;
    }
    const bool ok = ctl_anchor_path(o, cluster, path) && change_file(path, change, &anchor);
    (void)close(fd);
    if (ok) {
        *out = anchor;
    }
    return ok;
}
