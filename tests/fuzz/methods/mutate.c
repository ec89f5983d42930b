/* SPDX-License-Identifier: Apache-2.0 */
/* libFuzzer's mutations of a script (script.h). Most of them change one field, which they choose from the request's
 * descriptor, so that the rest of the request stays valid. */
#include <inttypes.h>
#include <stdio.h>

#include "fuzz.h"
#include "methods/script.h"
#include "methods/world.h"

#define TEXT_BYTES 512
#define VARIANT_COUNT 12
#define PICK(array) (array)[below(SCRIPT_COUNT(array))]

size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_len, const uint8_t *second,
                                 size_t second_len, uint8_t *out, size_t out_bytes, unsigned seed);

static uint64_t state;

static size_t below(size_t count) {
    state = state * UINT64_C(6364136223846793005) + 1;
    return count == 0 ? 0 : (state >> 33) % count;
}

/* Returns a random line or word. It ends at a newline or at the separator. */
static struct span pick_part(struct span text, uint8_t separator) {
    size_t start = below(text.len);
    size_t end = start;
    while (start > 0 && text.ptr[start - 1] != separator && text.ptr[start - 1] != '\n') {
        start--;
    }
    while (end < text.len && text.ptr[end] != separator && text.ptr[end] != '\n') {
        end++;
    }
    return (struct span){ text.ptr + start, end - start };
}

/* Replaces a part of the script, if there is space. */
static void replace(struct writer *script, struct span part, struct span text) {
    const size_t at = (size_t)(part.ptr - script->ptr);
    if (script->len - part.len + text.len <= script->bytes) {
        memmove(script->ptr + at + text.len, part.ptr + part.len, script->len - at - part.len);
        memmove(script->ptr + at, text.ptr, text.len);
        script->len = script->len - part.len + text.len;
    }
}

static void insert_line(struct writer *script, struct span line) {
    const struct span at = { pick_part(writer_span(script), '\n').ptr, 0 };
    replace(script, at, SPAN_LIT("\n"));
    replace(script, at, line);
}

static uint64_t pick_number(void) {
    const uint64_t numbers[] = { 0,
                                 1,
                                 2,
                                 below(10),
                                 below(300),
                                 UINT64_C(1) << below(64),
                                 UINT32_MAX,
                                 INT64_MAX,
                                 WORLD_START_UNIX_MS / 1000 + below(200000),
                                 WORLD_START_UNIX_MS + below(4000),
                                 (WORLD_START_UNIX_MS + below(4000)) << 16 };
    return PICK(numbers) + below(3) - 1;
}

static size_t pick_length(void) {
    const size_t lengths[] = { 0,        16,         20,
                               32,       36,         65,
                               below(8), below(300), ((size_t)1 << below(18)) + below(3) - 1 };
    return PICK(lengths);
}

static void write_field(const ProtobufCFieldDescriptor *field, struct span script,
                        char text[static TEXT_BYTES]) {
    static const char *const fills[] = { "a", "0x00", "0xff", "a/", "a,", "0xc3a9", "%n\"\\" };
    const struct span other = pick_part(script, ' ');
    const uint8_t *value = memchr(other.ptr, '=', other.len);
    if (value != NULL && below(4) == 0) {
        (void)snprintf(text, TEXT_BYTES, " %.60s%.*s ", field->name,
                       (int)((size_t)(other.ptr + other.len - value) % 256), (const char *)value);
    } else if (below(8) == 0) {
        (void)snprintf(text, TEXT_BYTES, " %.60s=$%.60s ", field->name, field->name);
    } else if (field->label == PROTOBUF_C_LABEL_REPEATED && field->id < 16 && below(3) == 0) {
        /* Many items, each with the first field "a". */
        (void)snprintf(text, TEXT_BYTES, " raw=0x%02x030a0161*%zu ", field->id << 3 | 2,
                       5 * (pick_length() % 2000));
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        (void)snprintf(text, TEXT_BYTES, " %.60s{ } ", field->name);
    } else if (field->type >= PROTOBUF_C_TYPE_STRING) {
        (void)snprintf(text, TEXT_BYTES, " %.60s=%.8s*%zu ", field->name, PICK(fills),
                       pick_length());
    } else {
        (void)snprintf(text, TEXT_BYTES, " %.60s=%" PRIu64 " ", field->name, pick_number());
    }
}

/* Adds a field at the end of the request or of a nested message, where it overrides an earlier value. */
static void add_field(struct writer *script, struct span line) {
    struct span at = { line.ptr + line.len, 0 };
    (void)script_word(&line);
    const struct script_method *method = script_find_method(script_word(&line));
    if (method == NULL) {
        return;
    }
    const ProtobufCMessageDescriptor *types[SCRIPT_DEPTH_MAX] = { script_request_type(method) };
    size_t depth = 0;
    for (struct span word = script_word(&line); word.len > 0; word = script_word(&line)) {
        const ProtobufCFieldDescriptor *field = script_find_field(types[depth], word);
        if (word.ptr[0] == '}' && depth > 0) {
            if (below(4) == 0) {
                at.ptr = word.ptr;
                break;
            }
            depth--;
        } else if (field != NULL && field->type == PROTOBUF_C_TYPE_MESSAGE &&
                   word.ptr[word.len - 1] == '{' && depth + 1 < SCRIPT_DEPTH_MAX) {
            types[++depth] = field->descriptor;
        }
    }
    if (types[depth]->n_fields > 0) {
        char text[TEXT_BYTES];
        write_field(&types[depth]->fields[below(types[depth]->n_fields)], writer_span(script),
                    text);
        replace(script, at, span_str(text));
    }
}

static void mutate(struct writer *script) {
    static const char *const callers[] = { "anonymous", "app",   "other-app",
                                           "peer",      "owner", "delegate" };
    static const char *const events[] = { "wait 1000",     "wait 61000",   "add-peer",
                                          "await-restore", "await-shares", "cancel" };
    char text[TEXT_BYTES];
    struct span line = pick_part(writer_span(script), '\n');
    const struct span word = pick_part(line, ' ');
    switch (below(20)) {
    case 0:
        script->len = LLVMFuzzerMutate(script->ptr, script->len, script->bytes);
        break;
    case 1:
        replace(script, line, SPAN_LIT(""));
        break;
    case 2:
    case 3:
        replace(script, word, SPAN_LIT(""));
        break;
    case 4:
        insert_line(script, (struct span){ memcpy(text, line.ptr, line.len % TEXT_BYTES),
                                           line.len % TEXT_BYTES });
        break;
    case 5:
        insert_line(script, span_str(PICK(events)));
        break;
    case 6: {
        const struct span caller = script_word(&line);
        replace(script, caller.len > 0 ? caller : word, span_str(PICK(callers)));
        break;
    }
    case 7:
    case 8:
        (void)snprintf(text, sizeof(text), "%c%zu", below(2) == 0 ? '*' : '^',
                       below(2) == 0 ? pick_length() : below(100000));
        replace(script, (struct span){ word.ptr + word.len, 0 }, span_str(text));
        break;
    case 9:
        (void)snprintf(text, sizeof(text), " raw=0x%02zx%02zx%08zx*%zu", below(128), below(6),
                       below(UINT32_MAX), below(8));
        replace(script, (struct span){ word.ptr + word.len, 0 }, span_str(text));
        break;
    default:
        add_field(script, line);
    }
}

/* Puts changed copies of a line before it, and drops the later lines. Each copy meets about the same state. */
static void add_variants(struct writer *script) {
    uint8_t bytes[2 * TEXT_BYTES];
    struct span line = pick_part(writer_span(script), '\n');
    script->len = (size_t)(line.ptr - script->ptr) + line.len;
    for (int i = 0; i < VARIANT_COUNT && line.len > 0 && line.len < TEXT_BYTES; i++) {
        struct writer copy = { memcpy(bytes, line.ptr, line.len), line.len, sizeof(bytes) - 1 };
        mutate(&copy);
        bytes[copy.len++] = '\n';
        replace(script, (struct span){ line.ptr, 0 }, writer_span(&copy));
        line.ptr = script->ptr + script->len - line.len;
    }
}

/* NOLINTBEGIN(readability-function-size,readability-non-const-parameter): libFuzzer's parameters. */

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed) {
    struct writer script = { data, size < size_max ? size : size_max, size_max };
    state = seed;
    /* Each input costs the start of a node, so it tries several changes. */
    if (below(3) == 0) {
        add_variants(&script);
    }
    for (size_t left = 1 + below(4); left > 0; left--) {
        mutate(&script);
    }
    return script.len;
}

/* Inserts some consecutive lines of the second script into the first. */
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_len, const uint8_t *second,
                                 size_t second_len, uint8_t *out, size_t out_bytes, unsigned seed) {
    struct writer script = { out, 0, out_bytes };
    state = seed;
    /* libFuzzer would choose it half of the time, and the scripts would grow long and slow. */
    if (below(8) != 0 || first_len == 0 || second_len == 0 ||
        write_span(&script, (struct span){ first, first_len }).err != E_OK) {
        return 0;
    }
    const struct span last = pick_part((struct span){ second, second_len }, '\n');
    const struct span head = { second, (size_t)(last.ptr - second) + last.len };
    const uint8_t *start = pick_part(head, '\n').ptr;
    insert_line(&script, (struct span){ start, head.len - (size_t)(start - second) });
    return script.len;
}

/* NOLINTEND(readability-function-size,readability-non-const-parameter) */
