/* SPDX-License-Identifier: Apache-2.0 */
/* Parses, writes and compares the declaration of a key (app_key.h). */
#include "libnovakms/app/app_key.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/text.h"

#define VERSIONS_RULE                                                                   \
    "versions must count up from 1 without a gap, as in versions=1-2@0,3@1, and their " \
    "generations must not decrease"

/* ---- Versions ---- */

uint32_t app_key_generation(const struct app_key *key, uint32_t version) {
    size_t idx = key->run_count - 1;
    while (idx > 0 && key->runs[idx].first_version > version) {
        idx--;
    }
    return key->runs[idx].generation;
}

/* Adds the versions up to `last`. */
static RC add_versions(struct app_key *key, uint32_t last, uint32_t generation) {
    ENSURE(last <= NAMED_KEY_VERSION_MAX && generation <= GENERATION_MAX, TOO_BIG);
    if (key->run_count == 0 || generation > key->runs[key->run_count - 1].generation) {
        key->runs[key->run_count++] = (struct app_run){ key->newest_version + 1, generation };
    }
    key->newest_version = last;
    return OK;
}

RC app_key_add_version(struct app_key *key, uint32_t generation) {
    return add_versions(key, key->newest_version + 1, generation);
}

/* Like add_versions, for versions that somebody else has listed. */
static RC take_versions(struct app_key *key, struct app_run run, uint32_t last) {
    ENSURE(run.first_version == key->newest_version + 1 && last >= run.first_version, MALFORMED);
    ENSURE(key->run_count == 0 || run.generation >= app_key_generation(key, last), MALFORMED);
    return add_versions(key, last, run.generation);
}

/* ---- Text ---- */

/* Removes and returns the text up to the first separator. *has_more says whether there was one. */
static struct span cut(struct span *text, char separator, bool *has_more) {
    const uint8_t *at = text->len == 0 ? NULL : memchr(text->ptr, separator, text->len);
    const struct span head = { text->ptr, at == NULL ? text->len : (size_t)(at - text->ptr) };
    *has_more = at != NULL;
    *text = at == NULL ? SPAN_EMPTY : (struct span){ at + 1, text->len - head.len - 1 };
    return head;
}

static RC read_number(struct span text, uint32_t max, uint32_t *out) {
    uint64_t number = 0;
    TRY(bytes_parse_decimal(text, max, &number));
    *out = (uint32_t)number;
    return OK;
}

/* Reads N or FIRST-LAST. */
static RC read_range(struct span text, uint32_t *first, uint32_t *last) {
    bool has_last = false;
    const struct span head = cut(&text, '-', &has_last);
    TRY(read_number(head, NAMED_KEY_VERSION_MAX, first));
    TRY(read_number(has_last ? text : head, NAMED_KEY_VERSION_MAX, last));
    ENSURE(*first != 0 && *first <= *last, MALFORMED);
    return OK;
}

static RC read_versions(struct span list, struct app_key *key) {
    for (bool has_more = true; has_more;) {
        struct span item = cut(&list, ',', &has_more);
        struct app_run run = { 0 };
        uint32_t last = 0;
        bool has_generation = false;
        TRY(read_range(cut(&item, '@', &has_generation), &run.first_version, &last));
        TRY(has_generation ? read_number(item, GENERATION_MAX, &run.generation) : OK);
        ENSURE(key->run_count == 0 || has_generation == key->has_generations, MALFORMED);
        key->has_generations = has_generation;
        TRY(take_versions(key, run, last));
    }
    return OK;
}

/* Returns NULL, or what is wrong. */
static const char *read_attribute(struct span word, struct app_key *key) {
    bool has_value = false;
    const struct span name = cut(&word, '=', &has_value);
    uint32_t first = 0;
    if (!has_value && text_is(name, "per-user") && !key->is_per_user) {
        key->is_per_user = true;
        return NULL;
    }
    if (!has_value && text_is(name, "public") && !key->is_public) {
        key->is_public = true;
        return named_key_public_len(key->type) > 0 ? NULL : "a key of this type cannot be public";
    }
    if (text_is(name, "versions") && key->run_count == 0) {
        return read_versions(word, key).err == E_OK ? NULL : VERSIONS_RULE;
    }
    if (text_is(name, "current") && key->current_version == 0) {
        const bool ok = read_number(word, NAMED_KEY_VERSION_MAX, &key->current_version).err == E_OK;
        return ok && key->current_version != 0 ? NULL : "current must be a version";
    }
    if (text_is(name, "retired") && key->retired_version == 0) {
        const bool ok = read_range(word, &first, &key->retired_version).err == E_OK;
        return ok && first == 1 ? NULL : "retired must be 1, or a range from 1 such as 1-3";
    }
    return "after its type, a key has only per-user, public, versions, current and retired, each "
           "once";
}

static struct span next_word(struct span *text) {
    const struct span all = text_trim(*text);
    size_t len = 0;
    while (len < all.len && all.ptr[len] != ' ' && all.ptr[len] != '\t') {
        len++;
    }
    *text = len == 0 ? SPAN_EMPTY : (struct span){ all.ptr + len, all.len - len };
    return (struct span){ all.ptr, len };
}

/* Such a character is often invisible, so the rule that it breaks would not explain the error. */
static bool has_odd_character(struct span text) {
    size_t i = 0;
    while (i < text.len && (text.ptr[i] == '\t' || (text.ptr[i] >= ' ' && text.ptr[i] <= '~'))) {
        i++;
    }
    return i < text.len;
}

struct span app_key_public(const struct app_key *key) {
    return (struct span){ key->public_key,
                          key->wrapped.len > 0 ? named_key_public_len(key->type) : 0 };
}

const char *app_key_problem(const struct app_key *key) {
    const struct span name = span_str(key->name);
    if (named_key_is_imported(name) && (key->is_per_user || key->newest_version > 1)) {
        return "an imported key is a single key, without users or further versions";
    }
    if (!named_key_is_imported(name) && key->wrapped.len > 0) {
        return "only a key under .import/ has public-key and wrapped";
    }
    return named_key_prefix_problem(name, key->type, key->is_public);
}

/* Reads the words public-key=HEX and wrapped=BASE64. */
static const char *read_import(struct span public_key, struct span wrapped, struct app_key *key) {
    struct writer w = { key->wrapped.bytes, 0, sizeof(key->wrapped.bytes) };
    const char *why = "";
    bool has_value = false;
    (void)cut(&public_key, '=', &has_value);
    if (key->wrapped.len > 0 || !text_is(cut(&wrapped, '=', &has_value), "wrapped") ||
        hex_decode(public_key, key->public_key, named_key_public_len(key->type)).err != E_OK ||
        text_read_base64(wrapped, &w, &why).err != E_OK || w.len == 0) {
        return "an imported key has public-key=HEX and then wrapped=BASE64, once; restore the line "
               "that novakmsctl app key import wrote";
    }
    key->wrapped.len = w.len;
    return NULL;
}

static const char *read_key(struct span text, struct app_key *key) {
    const struct span name = next_word(&text);
    if (!named_key_is_name(name)) {
        return "a key's name must have " NAMED_KEY_NAME_RULE;
    }
    memcpy(key->name, name.ptr, name.len);
    if (named_key_type_parse(next_word(&text), &key->type).err != E_OK) {
        return "a key's name must be followed by its type: " NAMED_KEY_TYPE_NAMES;
    }
    for (struct span word = next_word(&text); word.len > 0; word = next_word(&text)) {
        const char *problem = span_has_prefix(word, SPAN_LIT("public-key="))
                                  ? read_import(word, next_word(&text), key)
                                  : read_attribute(word, key);
        if (problem != NULL) {
            return problem;
        }
    }
    if (key->run_count == 0) {
        return "the key lacks versions=";
    }
    const bool is_current_valid = key->current_version == 0
                                      ? key->retired_version == key->newest_version
                                      : key->current_version > key->retired_version &&
                                            key->current_version <= key->newest_version;
    return is_current_valid ? app_key_problem(key)
                            : "current must be one of the key's versions that is not retired";
}

RC app_key_parse(struct span text, struct app_key *out, struct status *why) {
    *out = (struct app_key){ 0 };
    const char *problem = read_key(text, out);
    if (problem != NULL && has_odd_character(text_trim(text))) {
        problem = "the key has a character other than printable ASCII, such as a non-breaking "
                  "space, or a typographic dash or quote; type the line again";
    }
    return problem == NULL ? OK : FAIL(why, MALFORMED, "%s", problem);
}

static void put_text(struct writer *w, const char *text) {
    ASSERT(write_span(w, span_str(text)).err == E_OK); /* APP_KEY_LINE_BYTES holds any key. */
}

static void put_number(struct writer *w, const char *lead, uint32_t number) {
    char text[sizeof("4294967295")];
    (void)snprintf(text, sizeof(text), "%" PRIu32, number);
    put_text(w, lead);
    put_text(w, text);
}

static void put_range(struct writer *w, const char *lead, uint32_t first, uint32_t last) {
    put_number(w, lead, first);
    if (last > first) {
        put_number(w, "-", last);
    }
}

const char *app_key_format(const struct app_key *key, char text[static APP_KEY_LINE_BYTES]) {
    struct writer w = { (uint8_t *)text, 0, APP_KEY_LINE_BYTES - 1 };
    put_text(&w, "key='");
    put_text(&w, key->name);
    put_text(&w, " ");
    put_text(&w, named_key_type_name(key->type));
    put_text(&w, key->is_per_user ? " per-user" : "");
    put_text(&w, key->is_public ? " public" : "");
    for (size_t i = 0; i < key->run_count; i++) {
        const bool is_last = i + 1 == key->run_count;
        put_range(&w, i == 0 ? " versions=" : ",", key->runs[i].first_version,
                  is_last ? key->newest_version : key->runs[i + 1].first_version - 1);
        if (key->has_generations) {
            put_number(&w, "@", key->runs[i].generation);
        }
    }
    if (key->current_version != 0) {
        put_number(&w, " current=", key->current_version);
    }
    if (key->retired_version != 0) {
        put_range(&w, " retired=", 1, key->retired_version);
    }
    if (key->wrapped.len > 0) {
        char encoded[BASE64_TEXT_BYTES(WRAPPED_KEY_BYTES_MAX)];
        hex_encode(app_key_public(key), encoded);
        put_text(&w, " public-key=0x");
        put_text(&w, encoded);
        base64_encode((struct span){ key->wrapped.bytes, key->wrapped.len }, encoded);
        put_text(&w, " wrapped=");
        put_text(&w, encoded);
    }
    put_text(&w, "'");
    text[w.len] = '\0';
    return text;
}

/* ---- A node's record ---- */

static RC take_record(const Novakms__V1__KeyInfo *record, struct app_key *out) {
    ENSURE(record != NULL && named_key_is_name(span_str(record->name)), MALFORMED);
    ENSURE(named_key_is_type(record->type), MALFORMED);
    ENSURE(record->lowest_enabled_version - 1 <= record->newest_version, MALFORMED);
    *out = (struct app_key){ .type = (enum named_key_type)record->type,
                             .is_public = record->is_public != 0,
                             .has_generations = true,
                             .retired_version = record->lowest_enabled_version - 1 };
    text_copy(record->name, out->name, sizeof(out->name));
    out->current_version =
        out->retired_version < record->newest_version ? record->newest_version : 0;
    if (record->n_runs == 0) { /* No version has a later generation than the newest. */
        ENSURE(record->newest_version == 1 || record->generation == 0, UNAVAILABLE);
        return take_versions(out, (struct app_run){ 1, record->generation },
                             record->newest_version);
    }
    for (size_t i = 0; i < record->n_runs; i++) {
        const struct app_run run = { record->runs[i]->first_version, record->runs[i]->generation };
        TRY(take_versions(out, run,
                          i + 1 == record->n_runs ? record->newest_version
                                                  : record->runs[i + 1]->first_version - 1));
    }
    return OK;
}

RC app_key_of_record(const Novakms__V1__KeyInfo *record, struct app_key *out, struct status *why) {
    const struct rc rc = take_record(record, out);
    if (rc.err == E_UNAVAILABLE) {
        return FAIL(why, UNAVAILABLE,
                    "the node is too old to report each version's generation; upgrade every node");
    }
    if (rc.err != E_OK) {
        status_set(why, STATUS_INTERNAL,
                   "the node's record of a key is malformed, or is of a later release");
        return ERR(MALFORMED);
    }
    return OK;
}

uint32_t app_key_find_conflict(const struct app_key *key, const struct app_key *record,
                               uint32_t ignored) {
    for (uint32_t version = ignored + 1; version <= key->newest_version; version++) {
        const uint32_t declared = app_key_generation(key, version);
        const uint32_t recorded = app_key_generation(record, version);
        if (key->type != record->type ||
            (version <= record->newest_version ? declared != recorded : declared < recorded)) {
            return version;
        }
    }
    return 0;
}

bool app_key_replaces(const struct app_key *key, const struct app_key *record,
                      const Novakms__V1__KeyInfo *info) {
    if (info->created_unix_ms >= key->note.added_unix_ms || key->current_version == 0 ||
        key->note.is_kept) {
        return false;
    }
    /* A later change may be the work of a later file, from which this image is a rollback. */
    const bool was_rotated = info->changed_unix_ms < key->note.added_unix_ms &&
                             record->newest_version > key->current_version;
    /* A declaration that comes from another deployment brings that deployment's rotations. */
    const bool would_rotate = record->newest_version < key->note.first_version;
    return was_rotated || would_rotate ||
           app_key_find_conflict(key, record, key->retired_version) != 0;
}

void app_key_correct(const struct app_key *key, const struct app_key *record, struct app_key *out) {
    *out = *record;
    out->is_per_user = key->is_per_user;
    out->has_generations = key->has_generations;
    out->current_version = key->current_version;
    out->retired_version = key->retired_version;
    while (out->newest_version < key->newest_version) {
        const uint32_t generation = app_key_generation(key, out->newest_version + 1);
        ASSERT(app_key_add_version(out, generation).err == E_OK); /* The key has that version. */
    }
    if (out->current_version == 0 && out->retired_version < out->newest_version) {
        out->current_version = out->newest_version;
    }
}
