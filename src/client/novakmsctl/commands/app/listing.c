/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a listing into the keys of a new application file (listing.h). */
#include "novakmsctl/commands/app/listing.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/text.h"
#include "formats/created_id.h"
#include "formats/env_settings.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"

struct header {
    uint64_t app_id;
    uint64_t key_count;
    size_t imported_count; /* Keys that were left out. */
};

static bool read_count(struct span value, void *field) {
    return bytes_parse_decimal(value, UINT64_MAX, field).err == E_OK;
}

static const struct env_setting rows[] = {
    { "app_id", offsetof(struct header, app_id), env_read_number, "a positive number", false },
    { "key_count", offsetof(struct header, key_count), read_count, "a number", false },
};
#define ROW_COUNT (sizeof(rows) / sizeof(rows[0]))

static RC take_key(const struct env_entry *entry, struct header *header, struct ctl_document *doc,
                   struct status *why) {
    struct app_key key;
    if (app_key_parse(entry->value, &key, why).err != E_OK) {
        status_lead(why, "line %zu: ", entry->line);
        return ERR(MALFORMED);
    }
    if (named_key_is_imported(span_str(key.name))) {
        ctl_warn(
            "warning: %s is left out, because the cluster does not hold an imported key. Copy its "
            "line and note from the former application file.",
            key.name);
        header->imported_count++;
        return OK;
    }
    if (!key.has_generations || app_file_find(&doc->file, span_str(key.name)) != NULL) {
        return FAIL(why, MALFORMED, "line %zu %s", entry->line,
                    key.has_generations ? "repeats a key" : "lacks the versions' generations");
    }
    /* A record does not hold this word, and the guard needs it to refuse other spellings of a created id. */
    key.is_per_user = key.is_per_user || created_id_is_parent(span_str(key.name), key.type);
    if (ctl_document_add(doc, &key) != CTL_DONE) {
        return FAIL(why, TOO_BIG, "the key of line %zu does not fit", entry->line);
    }
    return OK;
}

static RC read_entries(struct env_file *text, struct header *header, struct ctl_document *doc,
                       struct status *why) {
    size_t lines[ROW_COUNT] = { 0 };
    const struct env_settings settings = { rows, ROW_COUNT, lines, header };
    for (;;) {
        struct env_entry entry;
        struct rc rc = env_settings_next(text, &entry, why);
        if (rc.err == E_NOT_FOUND) {
            break;
        }
        TRY(rc);
        rc = text_is(entry.name, "key") ? take_key(&entry, header, doc, why)
                                        : env_settings_set(&settings, &entry, why);
        if (rc.err == E_NOT_FOUND) {
            return FAIL(why, MALFORMED, "line %zu has an unknown name", entry.line);
        }
        TRY(rc);
    }
    TRY(env_settings_require(&settings, ROW_COUNT, why));
    const size_t count = doc->file.key_count + header->imported_count;
    if (header->key_count != count) {
        return FAIL(why, MALFORMED, "key_count is %" PRIu64 ", but the number of keys is %zu",
                    header->key_count, count);
    }
    return OK;
}

static RC parse(struct span bytes, struct header *header, struct ctl_document *doc,
                struct status *why) {
    struct env_file text = { .line = 1 };
    const char *fault = NULL;
    if (text_read_document(bytes, &text.rest, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "it %s", fault);
    }
    uint8_t *values = malloc(bytes.len + 1);
    if (values == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    text.values = (struct writer){ values, 0, bytes.len };
    const struct rc rc = read_entries(&text, header, doc, why);
    free(values);
    return rc;
}

/* Applies one NAME=VERSION. Returns false after an error message. */
static bool choose(struct app_file *file, struct span item, bool *is_chosen) {
    const struct span rest = text_find(item, "=");
    const struct app_key *key = app_file_find(file, (struct span){ item.ptr, item.len - rest.len });
    uint64_t version = 0;
    if (key == NULL || rest.len == 0 ||
        bytes_parse_decimal((struct span){ rest.ptr + 1, rest.len - 1 }, key->newest_version,
                            &version)
                .err != E_OK ||
        version <= key->retired_version) {
        ctl_complain("--current %.*s must be NAME=VERSION, for an enabled version in the listing.",
                     (int)item.len, (const char *)item.ptr);
        return false;
    }
    const size_t idx = (size_t)(key - file->keys);
    if (is_chosen[idx]) {
        ctl_complain("--current names %s twice.", key->name);
        return false;
    }
    is_chosen[idx] = true;
    file->keys[idx].current_version = (uint32_t)version;
    return true;
}

static bool choose_all(const struct ctl_options *o, struct app_file *file) {
    bool is_chosen[APP_KEY_COUNT_MAX] = { false };
    for (size_t i = 0; i < CTL_APP_CURRENT_COUNT_MAX && o->app.current[i] != NULL; i++) {
        struct span list = text_setting(o->app.current[i]);
        struct span item = SPAN_EMPTY;
        while (text_next(&list, &item)) {
            if (!choose(file, item, is_chosen)) {
                return false;
            }
        }
    }
    for (size_t i = 0; i < file->key_count; i++) {
        const struct app_key *key = &file->keys[i];
        const bool decrypts = key->type == NAMED_KEY_XAES_256_GCM || key->type == NAMED_KEY_AGE;
        if (!decrypts && !is_chosen[i] && key->newest_version > key->retired_version + 1) {
            ctl_complain(
                "%s has the enabled versions %" PRIu32 " to %" PRIu32
                ", each with its own %s. Name the one in use with --current "
                "%s=VERSION. SDK calls without a version used the newest, but the AWS port "
                "used version 1.",
                key->name, key->retired_version + 1, key->newest_version,
                key->type == NAMED_KEY_HMAC_SHA256 ? "MACs" : "address", key->name);
            return false;
        }
    }
    return true;
}

enum ctl_exit ctl_listing_adopt(const struct ctl_options *o, struct ctl_document *doc) {
    AUTO(ctl_input_close) struct ctl_input in = { 0 };
    struct header header = { 0 };
    struct status why = { 0 };
    if (!ctl_input_init(&in, o->app.from, "a listing", APP_FILE_BYTES_MAX)) {
        return CTL_USAGE;
    }
    if (parse((struct span){ in.bytes, in.len }, &header, doc, &why).err != E_OK) {
        ctl_complain(
            "the listing is invalid or cut off: %s. Use the whole output of `novakmsctl key "
            "list --listing` or `novakms-agent --list-keys`.",
            why.text);
        return CTL_USAGE;
    }
    if (header.app_id != o->app_id) {
        ctl_complain("the listing is of application %" PRIu64 ", unlike --app-id.", header.app_id);
        return CTL_USAGE;
    }
    return choose_all(o, &doc->file) ? CTL_DONE : CTL_USAGE;
}
