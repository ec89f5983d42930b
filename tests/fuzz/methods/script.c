/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the lines of a script into requests, and responses into variables (script.h). */
#include "methods/script.h"

#include <inttypes.h>
#include <stdio.h>

#include <pb_decode.h>
#include <pb_encode.h>

#include "base/hex.h"

#define VALUE_BYTES_MAX 140000
#define REQUEST_BYTES_MAX 400000
#define VARIABLE_COUNT_MAX 4096
#define VARIABLES_BYTES_MAX ((size_t)16 << 20)

#define ENTRY(id, service) { #id, service, &method_##id },
const struct script_method script_methods[] = { NOVAKMS_METHOD_MAP(ENTRY) };
const size_t script_method_count = SCRIPT_COUNT(script_methods);

/* A later variable hides an earlier one of the same name. */
static struct variable {
    char name[64];
    struct span value;
    const ProtobufCMessageDescriptor *type; /* If it is a message. */
} variables[VARIABLE_COUNT_MAX];
static size_t variable_count;
static struct arena values = { .bytes_max = VARIABLES_BYTES_MAX };

/* ---- Words ---- */

/* Returns what precedes the separator, and leaves what follows it in *text. */
static struct span split(struct span *text, char separator) {
    const struct span whole = *text;
    const uint8_t *at = whole.len == 0 ? NULL : memchr(whole.ptr, separator, whole.len);
    const size_t len = at == NULL ? whole.len : (size_t)(at - whole.ptr);
    *text = at == NULL ? SPAN_EMPTY : (struct span){ at + 1, whole.len - len - 1 };
    return (struct span){ whole.ptr, len };
}

/* Unlike span_equal, it gives libFuzzer no coverage. */
static bool is_named(struct span word, const char *name) {
    size_t i = 0;
    while (i < word.len && name[i] != '\0' && word.ptr[i] == (uint8_t)name[i]) {
        i++;
    }
    return i == word.len && name[i] == '\0';
}

struct span script_word(struct span *line) {
    struct span word = SPAN_EMPTY;
    while (word.len == 0 && line->len > 0) {
        word = split(line, ' ');
    }
    return word;
}

uint64_t script_number(struct span text) {
    uint64_t number = 0;
    for (size_t i = 0; i < text.len && text.ptr[i] >= '0' && text.ptr[i] <= '9'; i++) {
        number = number * 10 + text.ptr[i] - '0';
    }
    return number;
}

const struct script_method *script_find_method(struct span name) {
    for (size_t i = 0; i < script_method_count; i++) {
        if (script_methods[i].service != NULL && is_named(name, script_methods[i].name)) {
            return &script_methods[i];
        }
    }
    return NULL;
}

const ProtobufCMessageDescriptor *script_request_type(const struct script_method *method) {
    const char *name = method->name + strlen(method->service->short_name) + 1;
    return protobuf_c_service_descriptor_get_method_by_name(method->service, name)->input;
}

const ProtobufCFieldDescriptor *script_find_field(const ProtobufCMessageDescriptor *type,
                                                  struct span word) {
    struct span left = split(&word, '=');
    const struct span name = split(&left, '{');
    for (unsigned i = 0; i < type->n_fields; i++) {
        if (is_named(name, type->fields[i].name)) {
            return &type->fields[i];
        }
    }
    return NULL;
}

/* ---- Variables ---- */

static void add(const char *name, struct span value, const ProtobufCMessageDescriptor *type) {
    uint8_t *copy = arena_take(&values, value.len);
    if (copy != NULL && value.len > 0 && variable_count < VARIABLE_COUNT_MAX) {
        struct variable *variable = &variables[variable_count++];
        text_copy(name, variable->name, sizeof(variable->name));
        variable->value = (struct span){ memcpy(copy, value.ptr, value.len), value.len };
        variable->type = type;
    }
}

void script_set(const char *name, struct span value) {
    add(name, value, NULL);
}

struct span script_get(struct span name) {
    for (size_t i = variable_count; i > 0; i--) {
        if (is_named(name, variables[i - 1].name)) {
            return variables[i - 1].value;
        }
    }
    return SPAN_EMPTY;
}

static void add_fields(const struct variable *message) {
    pb_istream_t in = pb_istream_from_buffer(message->value.ptr, message->value.len);
    pb_wire_type_t wire = PB_WT_VARINT;
    uint32_t id = 0;
    bool is_at_end = false;
    while (pb_decode_tag(&in, &wire, &id, &is_at_end)) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(message->type, id);
        char name[2 * sizeof(message->name)];
        char digits[24];
        uint64_t number = 0;
        ASSERT(field != NULL);
        ASSERT(wire == PB_WT_64BIT ? pb_decode_fixed64(&in, &number)
                                   : pb_decode_varint(&in, &number));
        (void)snprintf(name, sizeof(name), "%s%s%.60s", message->name,
                       message->name[0] == '\0' ? "" : ".", field->name);
        if (wire == PB_WT_STRING) {
            const struct span value = { in.state, number };
            ASSERT(pb_read(&in, NULL, number));
            /* Other protobuf libraries refuse the whole response otherwise. */
            ASSERT(field->type != PROTOBUF_C_TYPE_STRING || span_is_utf8(value));
            add(name, value, field->type == PROTOBUF_C_TYPE_MESSAGE ? field->descriptor : NULL);
        } else {
            (void)snprintf(digits, sizeof(digits), "%" PRIu64, number);
            script_set(name, span_str(digits));
        }
    }
    ASSERT(is_at_end);
}

void script_remember(const ProtobufCMessageDescriptor *type, struct span packed) {
    size_t idx = variable_count;
    add("", packed, type);
    for (; idx < variable_count; idx++) { /* Nested messages join the list. */
        if (variables[idx].type != NULL) {
            add_fields(&variables[idx]);
        }
    }
}

void script_forget(void) {
    variable_count = 0;
    arena_close(&values);
    arena_init(&values, VARIABLES_BYTES_MAX);
}

/* ---- Requests. A field that does not fit is cut off. ---- */

static struct span evaluate(struct span text) {
    static uint8_t bytes[VALUE_BYTES_MAX];
    struct span length = split(&text, '^');
    struct span value = split(&length, '*');
    if (value.len > 0 && value.ptr[0] == '$') {
        value = script_get((struct span){ value.ptr + 1, value.len - 1 });
    } else if (span_has_prefix(value, SPAN_LIT("0x")) && value.len < sizeof(bytes) &&
               hex_decode((struct span){ value.ptr + 2, value.len - 2 }, bytes, value.len / 2 - 1)
                       .err == E_OK) {
        value = (struct span){ bytes, value.len / 2 - 1 };
    }
    const size_t len = (length.len > 0 ? script_number(length) : value.len) % sizeof(bytes);
    if (value.len == 0 || len == 0) {
        return (struct span){ bytes, 0 };
    }
    memmove(bytes, value.ptr, value.len < len ? value.len : len);
    for (size_t done = value.len; done < len; done *= 2) {
        memcpy(bytes + done, bytes, done < len - done ? done : len - done);
    }
    if (text.len > 0) {
        const uint64_t place = script_number(text);
        bytes[place % len] ^= (uint8_t)(1 + place / len);
    }
    return (struct span){ bytes, len };
}

static void encode_field(pb_ostream_t *out, const ProtobufCFieldDescriptor *field,
                         struct span value) {
    const uint64_t number = script_number(value);
    if (field->type >= PROTOBUF_C_TYPE_STRING) { /* Also bytes and messages. */
        (void)pb_encode_tag(out, PB_WT_STRING, field->id);
        (void)pb_encode_string(out, value.ptr, value.len);
    } else if (field->type == PROTOBUF_C_TYPE_FIXED64) {
        (void)pb_encode_tag(out, PB_WT_64BIT, field->id);
        (void)pb_encode_fixed64(out, &number);
    } else {
        (void)pb_encode_tag(out, PB_WT_VARINT, field->id);
        (void)pb_encode_varint(out, number);
    }
}

struct span script_encode(const ProtobufCMessageDescriptor *type, struct span fields) {
    static uint8_t bytes[SCRIPT_DEPTH_MAX][REQUEST_BYTES_MAX];
    const ProtobufCFieldDescriptor *open[SCRIPT_DEPTH_MAX] = { NULL };
    pb_ostream_t out[SCRIPT_DEPTH_MAX] = { pb_ostream_from_buffer(bytes[0], REQUEST_BYTES_MAX) };
    size_t depth = 0;
    while (fields.len > 0 || depth > 0) {
        struct span value = script_word(&fields);
        const struct span name = split(&value, '=');
        const ProtobufCFieldDescriptor *field =
            script_find_field(depth == 0 ? type : open[depth]->descriptor, name);
        if (depth > 0 && (name.len == 0 || is_named(name, "}"))) {
            encode_field(&out[depth - 1], open[depth],
                         (struct span){ bytes[depth], out[depth].bytes_written });
            depth--;
        } else if (is_named(name, "raw")) {
            value = evaluate(value);
            (void)pb_write(&out[depth], value.ptr, value.len);
        } else if (field != NULL && field->type == PROTOBUF_C_TYPE_MESSAGE && name.len > 0 &&
                   name.ptr[name.len - 1] == '{' && depth + 1 < SCRIPT_DEPTH_MAX) {
            depth++;
            open[depth] = field;
            out[depth] = pb_ostream_from_buffer(bytes[depth], REQUEST_BYTES_MAX);
        } else if (field != NULL) {
            encode_field(&out[depth], field, evaluate(value));
        }
    }
    return (struct span){ bytes[0], out[0].bytes_written };
}
