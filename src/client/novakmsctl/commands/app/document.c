/* SPDX-License-Identifier: Apache-2.0 */
/* Reads, locks and rewrites an application file (document.h). */
#include "novakmsctl/commands/app/document.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/text.h"
#include "libnovakms/app/app_notes.h"
#include "novakmsctl/common/output.h"

#define FIRST_TEXT                                                                                \
    "# A Nova KMS application file. It holds no secret: commit it, and copy it into the image.\n" \
    "# Change it with novakmsctl app.\n"                                                          \
    "format=1\nderive_kdf=nova-v2\n"
#define OWNER_START "#novakms-owner:"
#define REVIEWED_START "reviewed="
#define ENTRY_BYTES (APP_KEY_LINE_BYTES + APP_LIST_TEXT_BYTES) /* Holds a line of either kind. */
/* Each further attempt means that another command has saved its edit. */
#define LOCK_ATTEMPT_COUNT_MAX 10000u

static enum ctl_exit no_memory(void) {
    ctl_complain("out of memory.");
    return CTL_OTHER;
}

/* ---- Reading ---- */

static const char *path_of(const struct ctl_options *o) {
    static char buffer[PATH_MAX];
    return o->app.path == NULL ? CTL_APP_DEFAULT_PATH : ctl_path(o->app.path, buffer);
}

static bool is_owner_note(struct span line) {
    return span_has_prefix(text_trim(line), SPAN_LIT(OWNER_START));
}

static RC parse_owner_note(struct span line, struct ctl_owner_note *out) {
    struct span words = { line.ptr + strlen(OWNER_START), line.len - strlen(OWNER_START) };
    struct span word = SPAN_EMPTY;
    const size_t len = strlen(REVIEWED_START);
    ENSURE(wallet_is_zero(&out->owner) && text_next(&words, &word), MALFORMED);
    TRY(text_read_wallet(word, &out->owner));
    ENSURE(!wallet_is_zero(&out->owner) && text_next(&words, &word) &&
               span_has_prefix(word, SPAN_LIT(REVIEWED_START)),
           MALFORMED);
    return bytes_parse_decimal((struct span){ word.ptr + len, word.len - len }, UINT64_MAX,
                               &out->reviewed_number);
}

static RC read_owner_note(struct span text, struct ctl_owner_note *out, struct status *why) {
    struct span line = SPAN_EMPTY;
    for (size_t at = 1; text_next_line(&text, &line); at++) {
        if (is_owner_note(line) && parse_owner_note(text_trim(line), out).err != E_OK) {
            return FAIL(why, MALFORMED,
                        "line %zu is a damaged or repeated note of the owner. Delete it, and run "
                        "novakmsctl app pin with --owner",
                        at);
        }
    }
    return OK;
}

static enum ctl_exit load(struct ctl_document *doc) {
    struct status why = { 0 };
    char shown[FILE_SHOWN_BYTES];
    doc->bytes = (struct writer){ malloc(APP_FILE_BYTES_MAX), 0, APP_FILE_BYTES_MAX };
    if (doc->bytes.ptr == NULL) {
        return no_memory();
    }
    struct rc rc = file_read_text(doc->path, &doc->bytes, &doc->text, &why);
    const bool is_read = rc.err == E_OK;
    rc = is_read ? app_file_parse(doc->text, &doc->file, &why) : rc;
    rc = rc.err == E_OK ? read_owner_note(doc->text, &doc->note, &why) : rc;
    if (rc.err == E_OK) {
        return CTL_DONE;
    }
    ctl_complain("the application file %s %s%s.%s", file_shown(doc->path, shown),
                 is_read ? "is invalid: " : "", why.text,
                 rc.err == E_NOT_FOUND
                     ? " Name it with --app FILE, or create it with `novakmsctl app init`."
                     : "");
    return CTL_USAGE;
}

enum ctl_exit ctl_document_read(const struct ctl_options *o, struct ctl_document *out) {
    *out = (struct ctl_document){ .path = path_of(o) };
    return load(out);
}

/* Locks the file and not its directory, on which a development node may hold a lock for as long as it runs.
 * Returns false if the previous holder has replaced the file, so that the lock is on the old one. */
static bool lock(struct ctl_document *doc) {
    struct stat held;
    struct stat named;
    doc->lock = fopen(doc->path, "r+e"); /* NFS locks only a file that is open for writing. */
    doc->lock = doc->lock != NULL ? doc->lock : fopen(doc->path, "re");
    if (doc->lock == NULL) {
        return true; /* Reading reports the cause. */
    }
    if (flock(fileno(doc->lock), LOCK_EX) != 0) {
        ctl_warn("warning: the file cannot be locked (%s), so run one command at a time.",
                 strerror(errno));
        return true;
    }
    if (fstat(fileno(doc->lock), &held) == 0 && stat(doc->path, &named) == 0 &&
        held.st_dev == named.st_dev && held.st_ino == named.st_ino) {
        return true;
    }
    (void)fclose(doc->lock);
    doc->lock = NULL;
    return false;
}

enum ctl_exit ctl_document_edit(const struct ctl_options *o, struct ctl_document *out) {
    struct stat info;
    struct ctl_options chosen = *o;
    *out = (struct ctl_document){ 0 };
    CTL_TRY(ctl_app_choose(o, CTL_APP_WRITES, &chosen.app.path));
    out->path = path_of(&chosen);
    if (stat(out->path, &info) == 0 && !S_ISREG(info.st_mode)) {
        ctl_complain("%s is not a regular file.", out->path);
        return CTL_USAGE;
    }
    for (unsigned i = 0; i < LOCK_ATTEMPT_COUNT_MAX; i++) {
        if (lock(out)) {
            return load(out);
        }
    }
    ctl_complain("another program keeps replacing %s; nothing was changed.", out->path);
    return CTL_OTHER;
}

static enum ctl_exit refuse_existing(const char *path) {
    ctl_complain("%s exists, and app init never replaces a file: it may be the only record of the "
                 "application's keys. See `novakmsctl app show` and `novakmsctl app pin`.",
                 path);
    return CTL_OTHER;
}

enum ctl_exit ctl_document_start(const struct ctl_options *o, struct ctl_document *out) {
    struct stat info;
    struct status why = { 0 };
    *out =
        (struct ctl_document){ .path = path_of(o), .text = span_str(FIRST_TEXT), .is_new = true };
    if (lstat(out->path, &info) == 0) {
        return refuse_existing(out->path);
    }
    return app_file_parse(out->text, &out->file, &why).err == E_OK ? CTL_DONE : no_memory();
}

enum ctl_exit ctl_document_add(struct ctl_document *doc, const struct app_key *key) {
    struct app_file *file = &doc->file;
    if (file->key_count == APP_KEY_COUNT_MAX) {
        ctl_complain("a file has at most %u keys; use a per-user key.", APP_KEY_COUNT_MAX);
        return CTL_OTHER;
    }
    struct app_key *keys = realloc(file->keys, (file->key_count + 1) * sizeof(*keys));
    if (keys == NULL) {
        return no_memory();
    }
    file->keys = keys;
    size_t idx = file->key_count++;
    for (; idx > 0 && strcmp(keys[idx - 1].name, key->name) > 0; idx--) {
        keys[idx] = keys[idx - 1];
    }
    keys[idx] = *key;
    keys[idx].line = 0;
    return CTL_DONE;
}

void ctl_document_date(const struct app_file *file, struct app_key *key) {
    key->note.added_unix_ms = clock_unix_ms();
    key->note.first_version = key->current_version;
    app_notes_renew(file, key);
}

void ctl_document_close(struct ctl_document *doc) {
    if (doc->lock != NULL) {
        (void)fclose(doc->lock);
    }
    app_file_close(&doc->file);
    free(doc->bytes.ptr);
    *doc = (struct ctl_document){ 0 };
}

/* ---- What has changed ---- */

#define NO_ENTRY SIZE_MAX

/* Entries are numbered: the settings, and then the keys. */
struct change {
    size_t line;
    bool is_replacement; /* Otherwise the entry is inserted before the line. */
    size_t entry;        /* NO_ENTRY removes the line. */
};

static const char *number_text(uint64_t number, char text[static WALLET_TEXT_BYTES]) {
    (void)snprintf(text, WALLET_TEXT_BYTES, "%" PRIu64, number);
    return text;
}

/* Returns NULL for a setting that the file does not have. */
static const char *setting_value(const struct app_file *file, enum app_setting setting,
                                 char text[static APP_LIST_TEXT_BYTES]) {
    if (!file->is_bound && setting >= APP_SETTING_APP_ID &&
        setting <= APP_SETTING_DERIVE_GENERATION) {
        return NULL;
    }
    switch (setting) {
    case APP_SETTING_FORMAT:
        return number_text(file->format, text);
    case APP_SETTING_APP_ID:
        return number_text(file->app_id, text);
    case APP_SETTING_CHAIN_ID:
        return number_text(file->chain_id, text);
    case APP_SETTING_APP_REGISTRY:
        return wallet_format(&file->app_registry, text);
    case APP_SETTING_KMS_APP_ID:
        return number_text(file->kms_app_id, text);
    case APP_SETTING_KMS_REGISTRY:
        return wallet_format(&file->kms_registry, text);
    case APP_SETTING_KMS_GENERATIONS:
        return wallet_is_zero(&file->kms_generations) ? NULL
                                                      : wallet_format(&file->kms_generations, text);
    case APP_SETTING_SIGNER:
        return wallet_format(&file->signer, text);
    case APP_SETTING_SIGNER_GENERATION:
        return number_text(file->signer_generation, text);
    case APP_SETTING_DERIVE_GENERATION:
        return number_text(file->derive_generation, text);
    case APP_SETTING_DERIVE_KDF:
        return file->derive_kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2 ? "nova-v2" : "nova-v1";
    case APP_SETTING_NODES:
        return app_nodes_format(&file->nodes, text);
    case APP_SETTING_HOSTS:
        return app_hosts_format(&file->hosts, text);
    case APP_SETTING_COUNT:
        break;
    }
    return NULL;
}

/* Returns NAME=VALUE, or "" for a setting that the file does not have. */
static const char *entry_text(const struct app_file *file, size_t entry,
                              char text[static ENTRY_BYTES]) {
#define NAME(upper, lower) #lower,
    static const char *const names[] = { APP_SETTING_MAP(NAME) };
#undef NAME
    if (entry >= APP_SETTING_COUNT) {
        return app_key_format(&file->keys[entry - APP_SETTING_COUNT], text);
    }
    char buffer[APP_LIST_TEXT_BYTES];
    const char *value = setting_value(file, (enum app_setting)entry, buffer);
    if (value == NULL) {
        return "";
    }
    (void)snprintf(text, ENTRY_BYTES, "%s=%s", names[entry], value);
    return text;
}

/* Returns the line before which a new key goes: after its predecessor, or else above its successor and that
 * key's comment, or else at the end. */
static size_t place_key(const struct ctl_document *doc, size_t idx) {
    const struct app_key *keys = doc->file.keys;
    if (idx > 0 && keys[idx - 1].line != 0) {
        return keys[idx - 1].line + 1;
    }
    if (idx + 1 == doc->file.key_count || keys[idx + 1].line == 0) {
        return SIZE_MAX;
    }
    struct span rest = doc->text;
    struct span line = SPAN_EMPTY;
    size_t place = 1;
    for (size_t at = 1; at < keys[idx + 1].line && text_next_line(&rest, &line); at++) {
        place = span_has_prefix(line, SPAN_LIT("#")) ? place : at + 1;
    }
    return place;
}

static int compare_changes(const void *left, const void *right) {
    const struct change *a = left;
    const struct change *b = right;
    if (a->line != b->line) {
        return a->line < b->line ? -1 : 1;
    }
    if (a->is_replacement != b->is_replacement) {
        return a->is_replacement ? 1 : -1;
    }
    return (a->entry > b->entry) - (a->entry < b->entry);
}

/* Fills `out` in the order of the lines, and returns the count. */
static size_t find_changes(const struct ctl_document *doc, const struct app_file *old,
                           struct change *out) {
    const struct app_file *file = &doc->file;
    static char texts[2][ENTRY_BYTES];
    size_t count = 0;
    for (size_t i = 0; i < APP_SETTING_COUNT; i++) {
        if (strcmp(entry_text(file, i, texts[0]), entry_text(old, i, texts[1])) != 0) {
            const bool exists = old->lines[i] != 0;
            const size_t line = exists ? old->lines[i] : old->lines[APP_SETTING_FORMAT] + 1;
            out[count++] = (struct change){ line, exists, i };
        }
    }
    for (size_t i = 0; i < file->key_count; i++) {
        const struct app_key *was = app_file_find(old, span_str(file->keys[i].name));
        if (was == NULL) {
            out[count++] = (struct change){ place_key(doc, i), false, APP_SETTING_COUNT + i };
        } else if (strcmp(app_key_format(&file->keys[i], texts[0]),
                          app_key_format(was, texts[1])) != 0) {
            out[count++] = (struct change){ was->line, true, APP_SETTING_COUNT + i };
        }
    }
    for (size_t i = 0; i < old->key_count; i++) {
        if (app_file_find(file, span_str(old->keys[i].name)) == NULL) {
            out[count++] = (struct change){ old->keys[i].line, true, NO_ENTRY };
        }
    }
    qsort(out, count, sizeof(*out), compare_changes);
    return count;
}

/* ---- Writing ---- */

struct raw_line {
    struct span content;
    struct span end; /* Empty for a last line without one. */
};

static struct raw_line take_line(struct span *rest) {
    const struct span all = *rest;
    struct span trimmed = SPAN_EMPTY;
    (void)text_next_line(rest, &trimmed);
    const size_t whole_len = all.len - rest->len;
    size_t len = whole_len;
    while (len > 0 && (all.ptr[len - 1] == '\n' || all.ptr[len - 1] == '\r')) {
        len--;
    }
    return (struct raw_line){ { all.ptr, len }, { all.ptr + len, whole_len - len } };
}

/* Keeps what precedes the value, and the comment after it. No valid value contains a #. */
static RC replace_value(struct writer *w, struct span line, const char *entry) {
    const size_t name_len = line.len - text_find(line, "=").len;
    size_t end = line.len - text_find(line, "#").len;
    while (end > name_len && (line.ptr[end - 1] == ' ' || line.ptr[end - 1] == '\t')) {
        end--;
    }
    TRY(write_span(w, (struct span){ line.ptr, name_len }));
    TRY(write_span(w, text_find(span_str(entry), "=")));
    return write_span(w, (struct span){ line.ptr + end, line.len - end });
}

static RC insert_line(struct writer *w, const char *entry, struct span line_end) {
    if (w->len > 0 && w->ptr[w->len - 1] != '\n' && w->ptr[w->len - 1] != '\r') {
        TRY(write_span(w, line_end));
    }
    TRY(write_span(w, span_str(entry)));
    return write_span(w, line_end);
}

static RC render(const struct ctl_document *doc, const struct change *changes, size_t count,
                 struct writer *w) {
    static char buffer[ENTRY_BYTES];
    struct span rest = doc->text;
    const struct span line_end = take_line(&rest).end; /* A valid file has two lines at least. */
    size_t at = 1;
    rest = doc->text;
    for (size_t i = 0; i < count; i++) {
        const struct span before = rest;
        for (; at < changes[i].line && rest.len > 0; at++) {
            (void)take_line(&rest);
        }
        TRY(write_span(w, (struct span){ before.ptr, before.len - rest.len }));
        if (changes[i].entry == NO_ENTRY) {
            (void)take_line(&rest);
            at++;
            continue;
        }
        const char *entry = entry_text(&doc->file, changes[i].entry, buffer);
        if (changes[i].is_replacement) {
            const struct raw_line line = take_line(&rest);
            at++;
            TRY(replace_value(w, line.content, entry));
            TRY(write_span(w, line.end));
        } else {
            TRY(insert_line(w, entry, line_end));
        }
    }
    return write_span(w, rest);
}

/* Removes the notes, in place. */
static void drop_notes(struct writer *w) {
    struct span rest = writer_span(w);
    for (w->len = 0; rest.len > 0;) {
        const struct raw_line line = take_line(&rest);
        if (!app_notes_is_note(line.content) && !is_owner_note(line.content)) {
            memmove(w->ptr + w->len, line.content.ptr, line.content.len + line.end.len);
            w->len += line.content.len + line.end.len;
        }
    }
}

/* Returns text, or NULL if there is no note. */
static const char *format_owner_note(const struct ctl_owner_note *note,
                                     char text[static APP_NOTE_BYTES]) {
    char owner[WALLET_TEXT_BYTES];
    (void)snprintf(text, APP_NOTE_BYTES, OWNER_START " %.42s " REVIEWED_START "%" PRIu64,
                   wallet_format(&note->owner, owner), note->reviewed_number);
    return wallet_is_zero(&note->owner) ? NULL : text;
}

/* Copies a text without notes, and puts each of the file's notes above its entry. `plain` is the parsed text. */
static RC add_notes(const struct ctl_document *doc, const struct app_file *plain, struct span text,
                    struct writer *w) {
    const struct app_file *file = &doc->file;
    char buffer[APP_NOTE_BYTES];
    struct span line_end = SPAN_EMPTY; /* Of the previous line. The first line has no note. */
    for (size_t at = 1; text.len > 0; at++) {
        const struct raw_line line = take_line(&text);
        const char *note = at == plain->lines[APP_SETTING_SIGNER_GENERATION]
                               ? app_notes_format(file, NULL, buffer)
                               : NULL;
        note =
            at == plain->lines[APP_SETTING_APP_ID] ? format_owner_note(&doc->note, buffer) : note;
        for (size_t i = 0; line.content.len > 0 && i < plain->key_count; i++) {
            note =
                plain->keys[i].line == at ? app_notes_format(file, &file->keys[i], buffer) : note;
        }
        TRY(note == NULL ? OK : insert_line(w, note, line_end));
        TRY(write_span(w, (struct span){ line.content.ptr, line.content.len + line.end.len }));
        line_end = line.end;
    }
    return OK;
}

static void free_bytes(struct writer *w) {
    free(w->ptr);
}

/* Writes the file's new bytes, and verifies that they parse. */
static RC compose(struct ctl_document *doc, struct writer *w, struct status *why) {
    static struct change changes[APP_SETTING_COUNT + 2 * APP_KEY_COUNT_MAX];
    AUTO(app_file_close) struct app_file old = { 0 };
    AUTO(app_file_close) struct app_file parsed = { 0 };
    AUTO(app_file_close) struct app_file plain = { 0 };
    AUTO(free_bytes) struct writer entries = { malloc(w->bytes), 0, w->bytes };
    if (entries.ptr == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    struct ctl_owner_note old_note = { 0 };
    TRY(app_file_parse(doc->text, &old, why));
    TRY(read_owner_note(doc->text, &old_note, why));
    const size_t count = find_changes(doc, &old, changes);
    const size_t mark_len = doc->is_new ? 0 : doc->bytes.len - doc->text.len;
    doc->is_changed = count > 0 || doc->is_new ||
                      !wallet_equal(&old_note.owner, &doc->note.owner) ||
                      old_note.reviewed_number != doc->note.reviewed_number;
    TRY(mark_len == 0 ? OK : write_span(w, (struct span){ doc->bytes.ptr, mark_len }));
    const bool fits = render(doc, changes, count, &entries).err == E_OK;
    drop_notes(&entries);
    TRY(fits ? app_file_parse(writer_span(&entries), &plain, why) : OK);
    if (!fits || add_notes(doc, &plain, writer_span(&entries), w).err != E_OK) {
        return FAIL(why, TOO_BIG, "a file has at most %zu bytes", APP_FILE_BYTES_MAX);
    }
    return app_file_parse((struct span){ w->ptr + mark_len, w->len - mark_len }, &parsed, why);
}

static enum ctl_exit store(const struct ctl_document *doc, struct span bytes) {
    const struct rc rc =
        doc->is_new ? file_create(doc->path, bytes) : file_replace(doc->path, bytes);
    if (rc.err == E_EXISTS) {
        return refuse_existing(doc->path);
    }
    if (rc.err != E_OK) {
        ctl_complain("%s could not be written: %s.", doc->path, strerror(errno));
        return CTL_OTHER;
    }
    /* The image may run as another user. */
    if (doc->is_new && chmod(doc->path, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH) != 0) {
        ctl_warn("warning: %s could not be made readable for other users: %s.", doc->path,
                 strerror(errno));
    }
    return CTL_DONE;
}

enum ctl_exit ctl_document_save(struct ctl_document *doc) {
    struct writer w = { malloc(APP_FILE_BYTES_MAX), 0, APP_FILE_BYTES_MAX };
    struct status why = { 0 };
    if (w.ptr == NULL) {
        return no_memory();
    }
    enum ctl_exit code = CTL_DONE;
    if (compose(doc, &w, &why).err != E_OK) {
        ctl_complain("%s was not written, because it would be invalid: %s.", doc->path, why.text);
        code = CTL_OTHER;
    } else if (doc->is_changed) {
        if (doc->file.is_bound && !doc->is_new) {
            ctl_app_announce(doc->path, doc->file.app_id);
        }
        code = store(doc, writer_span(&w));
    }
    free(w.ptr);
    return code;
}
