/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the application file (app_file.h), which has the syntax of a .env file. */
#include "libnovakms/app/app_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/text.h"
#include "formats/env_settings.h"
#include "libnovakms/app/app_notes.h"

#define DIGITS "0123456789"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define ACCOUNT_DIGIT_COUNT 12u

/* ---- Nodes and hosts ---- */

bool app_nodes_parse(struct span value, struct app_nodes *out) {
    const size_t prefix_len = strlen("vsock:");
    *out = (struct app_nodes){ 0 };
    for (struct span item = SPAN_EMPTY; text_next(&value, &item);) {
        uint64_t port = 0;
        if (out->count == APP_NODE_COUNT_MAX || item.len < prefix_len ||
            !text_is((struct span){ item.ptr, prefix_len }, "vsock:")) {
            return false;
        }
        const struct span digits = { item.ptr + prefix_len, item.len - prefix_len };
        bool is_new = bytes_parse_decimal(digits, UINT16_MAX, &port).err == E_OK && port != 0;
        for (size_t i = 0; i < out->count; i++) {
            is_new = is_new && out->ports[i] != port;
        }
        if (!is_new) {
            return false;
        }
        out->ports[out->count++] = (uint16_t)port;
    }
    return out->count > 0;
}

/* Advances *at past `word`, if the text begins with it. */
static bool skip(const char **at, const char *word) {
    const bool has_word = strncmp(*at, word, strlen(word)) == 0;
    *at += has_word ? strlen(word) : 0;
    return has_word;
}

/* PCR3 hashes the ARN as AWS writes it, so no other spelling can be accepted. A path may have only the characters of
 * a name, none of which needs quoting. */
static bool is_role(const char *at) {
    if (!skip(&at, "arn:aws")) {
        return false;
    }
    at += strspn(at, LOWER "-"); /* The partition, such as aws-us-gov. */
    if (!skip(&at, ":iam::") || strspn(at, DIGITS) != ACCOUNT_DIGIT_COUNT) {
        return false;
    }
    at += ACCOUNT_DIGIT_COUNT;
    return skip(&at, ":role/") &&
           at[strspn(at, DIGITS LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ+=,.@_-/")] == '\0' &&
           at[strlen(at) - 1] != '/';
}

/* Like text_next. A role's name may contain commas, so only one before the next ARN or a space separates. */
static bool next_role(struct span *list, struct span *role) {
    if (!text_next(list, role)) {
        return false;
    }
    struct span rest = *list;
    struct span part = SPAN_EMPTY;
    while (text_next(&rest, &part) && part.ptr == role->ptr + role->len + 1 &&
           part.ptr[-1] == ',' && !span_has_prefix(part, SPAN_LIT("arn:"))) {
        role->len += 1 + part.len;
        *list = rest;
    }
    return true;
}

bool app_hosts_parse(struct span value, struct app_hosts *out) {
    *out = (struct app_hosts){ .is_any = text_is(text_trim(value), "any") };
    for (struct span role = SPAN_EMPTY; !out->is_any && next_role(&value, &role); out->count++) {
        if (out->count == APP_ROLE_COUNT_MAX || role.len >= APP_ROLE_BYTES) {
            return false;
        }
        const char *text = memcpy(out->roles[out->count], role.ptr, role.len);
        bool is_new = strlen(text) == role.len && is_role(text);
        for (size_t i = 0; i < out->count; i++) {
            is_new = is_new && strcmp(out->roles[i], text) != 0;
        }
        if (!is_new) {
            return false;
        }
    }
    return out->is_any || out->count > 0;
}

const char *app_nodes_format(const struct app_nodes *nodes, char text[static APP_LIST_TEXT_BYTES]) {
    size_t len = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        len +=
            (size_t)snprintf(text + len, APP_LIST_TEXT_BYTES - len, "%svsock:%u%s",
                             i == 0 ? "'" : " ", nodes->ports[i], i + 1 == nodes->count ? "'" : "");
    }
    return len == 0 ? NULL : text;
}

const char *app_hosts_format(const struct app_hosts *hosts, char text[static APP_LIST_TEXT_BYTES]) {
    size_t len = hosts->is_any ? (size_t)snprintf(text, APP_LIST_TEXT_BYTES, "'any'") : 0;
    for (size_t i = 0; i < hosts->count; i++) {
        len += (size_t)snprintf(text + len, APP_LIST_TEXT_BYTES - len, "%s%s%s", i == 0 ? "'" : " ",
                                hosts->roles[i], i + 1 == hosts->count ? "'" : "");
    }
    return len == 0 ? NULL : text;
}

/* ---- The file ---- */

static bool read_nodes(struct span value, void *field) {
    return app_nodes_parse(value, field);
}

static bool read_hosts(struct span value, void *field) {
    return app_hosts_parse(value, field);
}

static bool read_format(struct span value, void *field) {
    return env_read_number(value, field) && *(const uint64_t *)field <= APP_FILE_FORMAT_ATTESTED;
}

static bool read_generation(struct span value, void *field) {
    uint64_t generation = 0;
    const bool ok = bytes_parse_decimal(value, GENERATION_MAX, &generation).err == E_OK;
    *(uint32_t *)field = (uint32_t)generation;
    return ok;
}

static bool read_kdf(struct span value, void *field) {
    const bool is_v2 = text_is(value, "nova-v2");
    *(Novakms__V1__Kdf *)field =
        is_v2 ? NOVAKMS__V1__KDF__KDF_NOVA_V2 : NOVAKMS__V1__KDF__KDF_NOVA_V1;
    return is_v2 || text_is(value, "nova-v1");
}

#define ROW(upper, lower, ...) \
    [APP_SETTING_##upper] = { #lower, offsetof(struct app_file, lower), __VA_ARGS__ }
#define NUMBER env_read_number, "a positive number"
#define ADDRESS env_read_address, "an address: 0x and 40 hex digits"
#define GENERATION read_generation, "a number from 0 to 128"

static const struct env_setting rows[APP_SETTING_COUNT] = {
    ROW(FORMAT, format, read_format, "1 or 2; a later format needs a later release", false),
    ROW(APP_ID, app_id, NUMBER, false),
    ROW(CHAIN_ID, chain_id, NUMBER, false),
    ROW(APP_REGISTRY, app_registry, ADDRESS, false),
    ROW(KMS_APP_ID, kms_app_id, NUMBER, false),
    ROW(KMS_REGISTRY, kms_registry, ADDRESS, false),
    ROW(KMS_GENERATIONS, kms_generations, ADDRESS, true),
    ROW(SIGNER, signer, ADDRESS, false),
    ROW(SIGNER_GENERATION, signer_generation, GENERATION, false),
    ROW(DERIVE_GENERATION, derive_generation, GENERATION, false),
    ROW(DERIVE_KDF, derive_kdf, read_kdf, "nova-v1 or nova-v2", false),
    ROW(NODES, nodes, read_nodes, APP_NODES_RULE, false),
    ROW(HOSTS, hosts, read_hosts, APP_HOSTS_RULE, false),
};

/* Refuses git's conflict markers, and returns an upper bound of the number of keys. */
static RC scan(struct span text, size_t *line_count, struct status *why) {
    static const char *const markers[] = { "<<<<<<<", "|||||||", "=======", ">>>>>>>" };
    struct span line = SPAN_EMPTY;
    while (text_next_line(&text, &line)) {
        ++*line_count;
        for (size_t i = 0; i < sizeof(markers) / sizeof(markers[0]); i++) {
            if (span_has_prefix(line, span_str(markers[i]))) {
                return FAIL(why, MALFORMED,
                            "line %zu marks a merge conflict. Take the side that is deployed, and "
                            "repeat the other side's novakmsctl app commands",
                            *line_count);
            }
        }
    }
    return OK;
}

static RC add_key(struct app_file *file, const struct env_entry *entry, struct status *why) {
    if (file->key_count == APP_KEY_COUNT_MAX) {
        return FAIL(why, MALFORMED, "line %zu: a file has at most %u keys; use a per-user key",
                    entry->line, APP_KEY_COUNT_MAX);
    }
    struct app_key *key = &file->keys[file->key_count++];
    const struct rc rc = app_key_parse(entry->value, key, why);
    key->line = entry->line;
    if (rc.err != E_OK) {
        status_lead(why, "line %zu: ", entry->line);
    }
    return rc;
}

static RC read_entries(struct env_file *text, const struct env_settings *settings,
                       struct status *why) {
    struct app_file *file = settings->out;
    for (;;) {
        struct env_entry entry;
        struct rc rc = env_settings_next(text, &entry, why);
        if (rc.err != E_OK) {
            return rc.err == E_NOT_FOUND ? OK : rc;
        }
        if (file->format == 0 && !text_is(entry.name, "format")) {
            return FAIL(why, MALFORMED, "line %zu: an application file begins with format=1",
                        entry.line);
        }
        if (memchr(entry.value.ptr, '\n', entry.value.len) != NULL) {
            return FAIL(why, MALFORMED, "line %zu has a quote that it does not close", entry.line);
        }
        rc = text_is(entry.name, "key") ? add_key(file, &entry, why)
                                        : env_settings_set(settings, &entry, why);
        if (rc.err == E_NOT_FOUND) {
            return FAIL(why, MALFORMED, "line %zu has an unknown name", entry.line);
        }
        TRY(rc);
    }
}

static RC check_format(const struct app_file *file, struct status *why) {
    const bool is_attested = file->format == APP_FILE_FORMAT_ATTESTED;
    for (size_t i = APP_SETTING_NODES; i <= APP_SETTING_HOSTS; i++) {
        if (is_attested && file->lines[i] == 0) {
            return FAIL(why, MALFORMED,
                        "%s is missing; a file without nodes and hosts has format=1", rows[i].name);
        }
        if (!is_attested && file->lines[i] != 0) {
            return FAIL(why, MALFORMED, "line %zu: %s needs format=2", file->lines[i],
                        rows[i].name);
        }
    }
    return OK;
}

static RC check_settings(const struct env_settings *settings, struct status *why) {
    struct app_file *file = settings->out;
    for (size_t i = APP_SETTING_APP_ID; i <= APP_SETTING_DERIVE_GENERATION; i++) {
        file->is_bound = file->is_bound || file->lines[i] != 0;
    }
    TRY(env_settings_require(settings, file->is_bound ? APP_SETTING_NODES : 1, why));
    if (file->lines[APP_SETTING_DERIVE_KDF] == 0) {
        return FAIL(why, MALFORMED, "derive_kdf is missing");
    }
    if (file->derive_generation > file->signer_generation) {
        return FAIL(why, MALFORMED, "line %zu: derive_generation is later than signer_generation",
                    file->lines[APP_SETTING_DERIVE_GENERATION]);
    }
    return check_format(file, why);
}

static int compare_keys(const void *left, const void *right) {
    const struct app_key *a = left;
    const struct app_key *b = right;
    const int order = strcmp(a->name, b->name);
    return order != 0 ? order : (a->line > b->line) - (a->line < b->line);
}

static RC check_keys(struct app_file *file, struct status *why) {
    qsort(file->keys, file->key_count, sizeof(file->keys[0]), compare_keys);
    for (size_t i = 0; i < file->key_count; i++) {
        const struct app_key *key = &file->keys[i];
        if (i > 0 && strcmp(key->name, key[-1].name) == 0) {
            return FAIL(why, MALFORMED, "line %zu repeats the key of line %zu", key->line,
                        key[-1].line);
        }
        if (named_key_is_imported(span_str(key->name)) && key->current_version != 0 &&
            (key->wrapped.len > 0) != file->is_bound) {
            return FAIL(why, MALFORMED,
                        "line %zu: only novakmsctl app key import adds a key under .import/, to a "
                        "file that names its cluster",
                        key->line);
        }
        if (key->has_generations != file->is_bound) {
            return FAIL(why, MALFORMED, "line %zu: %s", key->line,
                        file->is_bound ? "the key was added before the file had a cluster. Remove "
                                         "the line, and repeat novakmsctl app key add"
                                       : "the key has generations, but the file names no cluster");
        }
        if (app_key_generation(key, key->newest_version) > file->signer_generation) {
            return FAIL(why, MALFORMED,
                        "line %zu has a later generation than the signer's. Restore the line, and "
                        "run novakmsctl app pin first",
                        key->line);
        }
    }
    return OK;
}

static void free_bytes(struct writer *buffer) {
    free(buffer->ptr);
}

RC app_file_parse(struct span text, struct app_file *out, struct status *why) {
    *out = (struct app_file){ 0 };
    size_t line_count = 0;
    TRY(scan(text, &line_count, why));
    AUTO(free_bytes) struct writer values = { malloc(text.len + 1), 0, text.len };
    out->keys = calloc(line_count < APP_KEY_COUNT_MAX ? line_count + 1 : APP_KEY_COUNT_MAX,
                       sizeof(out->keys[0]));
    if (values.ptr == NULL || out->keys == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    struct env_file entries = { .rest = text, .line = 1, .values = values };
    const struct env_settings settings = { rows, APP_SETTING_COUNT, out->lines, out };
    TRY(read_entries(&entries, &settings, why));
    TRY(check_settings(&settings, why));
    TRY(check_keys(out, why));
    return app_notes_read(text, out, why);
}

RC app_file_read(const char *path, struct app_file *out, struct status *why) {
    AUTO(free_bytes) struct writer buffer = { malloc(APP_FILE_BYTES_MAX), 0, APP_FILE_BYTES_MAX };
    struct span text = SPAN_EMPTY;
    char shown[FILE_SHOWN_BYTES];
    *out = (struct app_file){ 0 };
    if (buffer.ptr == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    struct rc rc = file_read_text(path, &buffer, &text, why);
    const bool is_read = rc.err == E_OK;
    rc = is_read ? app_file_parse(text, out, why) : rc;
    if (rc.err != E_OK) {
        status_lead(why, "the application file %s %s", file_shown(path, shown),
                    is_read ? "is invalid: " : "");
    }
    return rc;
}

void app_file_close(struct app_file *file) {
    free(file->keys);
    *file = (struct app_file){ 0 };
}

static int compare_name(const void *name, const void *key) {
    return span_compare(*(const struct span *)name, span_str(((const struct app_key *)key)->name));
}

const struct app_key *app_file_find(const struct app_file *file, struct span name) {
    return bsearch(&name, file->keys, file->key_count, sizeof(file->keys[0]), compare_name);
}

void app_file_unbind(struct app_file *file) {
    *file = (struct app_file){ .format = APP_FILE_FORMAT,
                               .derive_kdf = file->derive_kdf,
                               .keys = file->keys,
                               .key_count = file->key_count };
    for (size_t i = 0; i < file->key_count; i++) {
        file->keys[i].has_generations = false;
        file->keys[i].note = (struct app_note){ 0 };
        file->keys[i].run_count = 1;
        file->keys[i].runs[0].generation = 0;
    }
}

const char *app_file_options(const struct app_file *file,
                             char text[static APP_FILE_OPTIONS_BYTES]) {
    char registry[WALLET_TEXT_BYTES];
    (void)snprintf(text, APP_FILE_OPTIONS_BYTES,
                   "--app-id %" PRIu64 " --registry %.42s --chain-id %" PRIu64, file->app_id,
                   wallet_format(&file->app_registry, registry), file->chain_id);
    return text;
}
