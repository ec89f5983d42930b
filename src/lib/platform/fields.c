/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and validates the JSON fields of the platform's derive, put and delete calls. */
#include "platform/fields.h"

#include "base/hex.h"
#include "base/record.h"
#include "base/secret_json.h"
#include "base/text.h"

/* Copies a string into the arena. Returns false if out of memory. */
static bool take_text(const struct secret_json_member *member, struct arena *arena,
                      struct span *out) {
    uint8_t *text = arena_take(arena, member->text.len);
    if (text == NULL) {
        return false;
    }
    *out = (struct span){ text, secret_json_text(member, text) };
    return true;
}

static enum platform_fault take_length(const struct secret_json_member *member, uint32_t *out) {
    uint64_t length = 0;
    *out = PLATFORM_KEY_LENGTH_DEFAULT;
    if (member->kind == SECRET_JSON_ABSENT) {
        return PLATFORM_FINE;
    }
    if (member->kind == SECRET_JSON_OTHER || member->text.len == 0) {
        return PLATFORM_FAULT_LENGTH;
    }
    bool is_negative = member->text.ptr[0] == '-';
    struct span digits = { member->text.ptr + is_negative, member->text.len - is_negative };
    struct rc rc = bytes_parse_decimal(digits, PLATFORM_KEY_LENGTH_MAX, &length);
    if (rc.err == E_MALFORMED) {
        return PLATFORM_FAULT_LENGTH;
    }
    if (rc.err != E_OK || is_negative || length == 0) {
        return PLATFORM_FAULT_LENGTH_RANGE;
    }
    *out = (uint32_t)length;
    return PLATFORM_FINE;
}

static enum platform_fault take_derive(const struct secret_json_member *members,
                                       struct arena *arena, struct platform_fields *out) {
    const struct secret_json_member *path = &members[0];
    const struct secret_json_member *context = &members[1];
    if (path->kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_PATH;
    }
    if (context->kind != SECRET_JSON_ABSENT && context->kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_CONTEXT;
    }
    if (!take_text(path, arena, &out->path) || !take_text(context, arena, &out->context)) {
        return PLATFORM_FAULT_NO_MEMORY;
    }
    return text_is_blank(out->path) ? PLATFORM_FAULT_PATH_EMPTY
                                    : take_length(&members[2], &out->length);
}

/* A TTL above the store's limit means no expiry: applications pass huge numbers for that. */
static enum platform_fault take_ttl(const struct secret_json_member *member, uint64_t *out) {
    if (member->kind == SECRET_JSON_ABSENT) {
        return PLATFORM_FINE;
    }
    if (member->kind != SECRET_JSON_NUMBER ||
        bytes_parse_decimal(member->text, UINT64_MAX, out).err != E_OK) {
        return PLATFORM_FAULT_TTL;
    }
    *out = *out > RECORD_TTL_MS_MAX ? 0 : *out;
    return PLATFORM_FINE;
}

static enum platform_fault take_put(const struct secret_json_member *members, struct arena *arena,
                                    struct platform_fields *out) {
    const struct secret_json_member *value = &members[1];
    size_t len = 0;
    if (members[0].kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_KEY;
    }
    if (value->kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_VALUE;
    }
    uint8_t *bytes = arena_take(arena, value->text.len);
    if (bytes == NULL || !take_text(&members[0], arena, &out->key)) {
        return PLATFORM_FAULT_NO_MEMORY;
    }
    struct span text = { bytes, secret_json_text(value, bytes) }; /* "\/" is allowed for "/". */
    if (base64_decode(text, bytes, &len).err != E_OK) {
        return PLATFORM_FAULT_BASE64;
    }
    out->value = (struct span){ bytes, len };
    return take_ttl(&members[2], &out->ttl_ms);
}

static enum platform_fault take_delete(const struct secret_json_member *members,
                                       struct arena *arena, struct platform_fields *out) {
    if (members[0].kind != SECRET_JSON_STRING) {
        return PLATFORM_FAULT_NO_KEY;
    }
    return take_text(&members[0], arena, &out->key) ? PLATFORM_FINE : PLATFORM_FAULT_NO_MEMORY;
}

struct form {
    const char *names[3];
    size_t count;
    enum platform_fault (*take)(const struct secret_json_member *members, struct arena *arena,
                                struct platform_fields *out);
};

static enum platform_fault read_form(enum platform_call_kind kind, struct span plain,
                                     bool is_runtime, struct arena *arena,
                                     struct platform_fields *out) {
    static const struct form forms[] = {
        [PLATFORM_DERIVE] = { { "path", "context", "length" }, 3, take_derive },
        [PLATFORM_PUT] = { { "key", "value", "ttl_ms" }, 3, take_put },
        [PLATFORM_DELETE] = { { "key" }, 1, take_delete },
    };
    const struct form *form = &forms[kind];
    ASSERT(form->take != NULL);
    struct secret_json_member members[3] = { 0 };
    for (size_t i = 0; i < form->count; i++) {
        members[i].name = form->names[i];
    }
    struct secret_json_object object = { .members = members, .member_count = form->count };
    struct reader r = { plain.ptr, plain.len };
    *out = (struct platform_fields){ 0 };
    if (!span_is_utf8(plain) || secret_json_read(&r, &object).err != E_OK || r.len > 0 ||
        !object.is_object) {
        return PLATFORM_FAULT_CONTENT;
    }
    if (is_runtime && kind == PLATFORM_DERIVE && members[2].kind == SECRET_JSON_STRING) {
        return PLATFORM_FAULT_LENGTH;
    }
    return object.has_others && !is_runtime ? PLATFORM_FAULT_FIELDS
                                            : form->take(members, arena, out);
}

enum platform_fault platform_fields_read(enum platform_call_kind kind, struct span plain,
                                         struct arena *arena, struct platform_fields *out) {
    return read_form(kind, plain, false, arena, out);
}

enum platform_fault platform_fields_read_as_runtime(enum platform_call_kind kind, struct span body,
                                                    struct arena *arena,
                                                    struct platform_fields *out) {
    return read_form(kind, body, true, arena, out);
}
