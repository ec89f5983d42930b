/* SPDX-License-Identifier: Apache-2.0 */
#include "http_api/fields.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"
#include "service/checks.h"
#include "store/store.h"

/* An escape for one byte. */
#define ESCAPED_BYTES 6u
#define FRAME_BYTES 256u
#define NUMBER_BYTES 21u

/* ---- Requests ---- */

/* Copies a string into the arena. False without memory. */
static bool take_text(const struct secret_json_member *member, struct arena *arena,
                      struct span *out) {
    uint8_t *text = arena_take(arena, member->text.len);
    if (text == NULL) {
        return false;
    }
    *out = (struct span){ text, secret_json_text(member, text) };
    return true;
}

static enum nova_fault take_length(const struct secret_json_member *member, uint32_t *out) {
    uint64_t length = 0;
    *out = NOVA_KEY_LENGTH_DEFAULT;
    if (member->kind == SECRET_JSON_ABSENT) {
        return NOVA_FINE;
    }
    if (member->kind == SECRET_JSON_OTHER || member->text.len == 0) {
        return NOVA_FAULT_LENGTH;
    }
    bool is_negative = member->text.ptr[0] == '-';
    struct span digits = { member->text.ptr + is_negative, member->text.len - is_negative };
    struct rc rc = bytes_parse_decimal(digits, NOVA_KEY_LENGTH_MAX, &length);
    if (rc.err == E_MALFORMED) {
        return NOVA_FAULT_LENGTH;
    }
    if (rc.err != E_OK || is_negative || length == 0) {
        return NOVA_FAULT_LENGTH_RANGE;
    }
    *out = (uint32_t)length;
    return NOVA_FINE;
}

static enum nova_fault take_derive(const struct secret_json_member *members, struct arena *arena,
                                   struct nova_fields *out) {
    const struct secret_json_member *path = &members[0];
    const struct secret_json_member *context = &members[1];
    if (path->kind != SECRET_JSON_STRING) {
        return NOVA_FAULT_NO_PATH;
    }
    if (context->kind != SECRET_JSON_ABSENT && context->kind != SECRET_JSON_STRING) {
        return NOVA_FAULT_CONTEXT;
    }
    if (!take_text(path, arena, &out->path) || !take_text(context, arena, &out->context)) {
        return NOVA_FAULT_NO_MEMORY;
    }
    return service_is_blank(out->path) ? NOVA_FAULT_PATH_EMPTY
                                       : take_length(&members[2], &out->length);
}

/* What is longer than the store keeps anything is for ever: applications give such numbers for
 * that. */
static enum nova_fault take_ttl(const struct secret_json_member *member, uint64_t *out) {
    if (member->kind == SECRET_JSON_ABSENT) {
        return NOVA_FINE;
    }
    if (member->kind != SECRET_JSON_NUMBER ||
        bytes_parse_decimal(member->text, UINT64_MAX, out).err != E_OK) {
        return NOVA_FAULT_TTL;
    }
    *out = *out > STORE_TTL_MS_MAX ? 0 : *out;
    return NOVA_FINE;
}

static enum nova_fault take_put(const struct secret_json_member *members, struct arena *arena,
                                struct nova_fields *out) {
    const struct secret_json_member *value = &members[1];
    size_t len = 0;
    if (members[0].kind != SECRET_JSON_STRING) {
        return NOVA_FAULT_NO_KEY;
    }
    if (value->kind != SECRET_JSON_STRING) {
        return NOVA_FAULT_NO_VALUE;
    }
    uint8_t *bytes = arena_take(arena, value->text.len);
    if (bytes == NULL || !take_text(&members[0], arena, &out->key)) {
        return NOVA_FAULT_NO_MEMORY;
    }
    struct span text = { bytes, secret_json_text(value, bytes) }; /* "\/" is allowed for "/". */
    if (base64_decode(text, bytes, &len).err != E_OK) {
        return NOVA_FAULT_BASE64;
    }
    out->value = (struct span){ bytes, len };
    return take_ttl(&members[2], &out->ttl_ms);
}

static enum nova_fault take_delete(const struct secret_json_member *members, struct arena *arena,
                                   struct nova_fields *out) {
    if (members[0].kind != SECRET_JSON_STRING) {
        return NOVA_FAULT_NO_KEY;
    }
    return take_text(&members[0], arena, &out->key) ? NOVA_FINE : NOVA_FAULT_NO_MEMORY;
}

struct form {
    const char *names[3];
    size_t count;
    enum nova_fault (*take)(const struct secret_json_member *members, struct arena *arena,
                            struct nova_fields *out);
};

static enum nova_fault read_form(enum nova_call_kind kind, struct span plain, bool is_runtime,
                                 struct arena *arena, struct nova_fields *out) {
    static const struct form forms[] = {
        [NOVA_DERIVE] = { { "path", "context", "length" }, 3, take_derive },
        [NOVA_PUT] = { { "key", "value", "ttl_ms" }, 3, take_put },
        [NOVA_DELETE] = { { "key" }, 1, take_delete },
    };
    const struct form *form = &forms[kind];
    ASSERT(form->take != NULL);
    struct secret_json_member members[3] = { 0 };
    for (size_t i = 0; i < form->count; i++) {
        members[i].name = form->names[i];
    }
    struct secret_json_object object = { .members = members, .member_count = form->count };
    struct reader r = { plain.ptr, plain.len };
    *out = (struct nova_fields){ 0 };
    if (!span_is_utf8(plain) || secret_json_read(&r, &object).err != E_OK || r.len > 0 ||
        !object.is_object) {
        return NOVA_FAULT_CONTENT;
    }
    if (is_runtime && kind == NOVA_DERIVE && members[2].kind == SECRET_JSON_STRING) {
        return NOVA_FAULT_LENGTH;
    }
    return object.has_others && !is_runtime ? NOVA_FAULT_FIELDS : form->take(members, arena, out);
}

enum nova_fault nova_fields_read(enum nova_call_kind kind, struct span plain, struct arena *arena,
                                 struct nova_fields *out) {
    return read_form(kind, plain, false, arena, out);
}

enum nova_fault nova_fields_read_as_runtime(enum nova_call_kind kind, struct span body,
                                            struct arena *arena, struct nova_fields *out) {
    return read_form(kind, body, true, arena, out);
}

/* ---- Answers ---- */

static RC write_number(struct writer *w, const char *name, uint64_t value) {
    char text[NUMBER_BYTES + 32];
    int len = snprintf(text, sizeof(text), "%s%" PRIu64, name, value);
    return write_span(w, (struct span){ (const uint8_t *)text, (size_t)len });
}

static RC write_text(struct writer *w, const char *name, struct span text) {
    TRY(write_span(w, span_str(name)));
    return secret_json_write_string(w, text);
}

/* Base64 in quotes, written where it stands: it is a key or a value. */
static RC write_bytes(struct writer *w, const char *name, struct span bytes) {
    TRY(write_span(w, span_str(name)));
    TRY(write_u8(w, '"'));
    ENSURE(w->bytes - w->len >= BASE64_TEXT_BYTES(bytes.len), TOO_BIG);
    base64_encode(bytes, (char *)w->ptr + w->len);
    w->len += BASE64_TEXT_BYTES(bytes.len) - 1;
    return write_u8(w, '"');
}

static RC write_keys(struct writer *w, const struct nova_result *result) {
    uint64_t count = 0;
    for (size_t i = 0; i < result->key_count; i++) {
        count += span_is_utf8(result->keys[i]);
    }
    TRY(write_number(w, ",\"count\":", count));
    TRY(write_span(w, SPAN_LIT(",\"keys\":[")));
    const char *comma = "";
    for (size_t i = 0; i < result->key_count; i++) {
        if (span_is_utf8(result->keys[i])) {
            TRY(write_text(w, comma, result->keys[i]));
            comma = ",";
        }
    }
    return write_u8(w, ']');
}

static size_t bytes_needed(const struct nova_result *result) {
    size_t bytes =
        FRAME_BYTES + ESCAPED_BYTES * result->name.len + BASE64_TEXT_BYTES(result->bytes.len);
    for (size_t i = 0; i < result->key_count; i++) {
        bytes += ESCAPED_BYTES * result->keys[i].len + 3;
    }
    return bytes;
}

RC nova_result_write(enum nova_call_kind kind, const struct nova_result *result,
                     struct arena *arena, struct span *out) {
    struct writer w = { arena_take(arena, bytes_needed(result)), 0, bytes_needed(result) };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_number(&w, "{\"app_id\":", result->app_id));
    switch (kind) {
    case NOVA_DERIVE:
        TRY(write_bytes(&w, ",\"key\":", result->bytes));
        TRY(write_number(&w, ",\"length\":", result->bytes.len));
        TRY(write_text(&w, ",\"path\":", result->name));
        break;
    case NOVA_PUT:
    case NOVA_GET:
        TRY(write_text(&w, ",\"key\":", result->name));
        TRY(write_number(&w, ",\"updated_at_ms\":", result->updated_unix_ms));
        if (kind == NOVA_GET) {
            TRY(write_bytes(&w, ",\"value\":", result->bytes));
        }
        break;
    case NOVA_DELETE:
        TRY(write_span(&w, SPAN_LIT(",\"deleted\":true")));
        TRY(write_text(&w, ",\"key\":", result->name));
        break;
    case NOVA_LIST:
        TRY(write_keys(&w, result));
        break;
    }
    TRY(write_u8(&w, '}'));
    *out = writer_span(&w);
    return OK;
}
