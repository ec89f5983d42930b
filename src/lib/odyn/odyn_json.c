/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn_json.h"

#include "base/hex.h"
#include "base/json.h"

#define UNICODE_DIGITS 4

static RC write_unit(struct writer *w, uint8_t c) {
    char text[ODYN_JSON_ESCAPE_BYTES_MAX + 1] = "\\u00";
    hex_encode((struct span){ &c, 1 }, text + UNICODE_DIGITS);
    return write_span(w, span_str(text));
}

static RC write_escaped(struct writer *w, uint8_t c) {
    if (c < 0x20) {
        return write_unit(w, c);
    }
    TRY(write_u8(w, '\\'));
    return write_u8(w, c);
}

static bool is_plain(uint8_t c) {
    return c >= 0x20 && c != '"' && c != '\\';
}

#define EACH_BYTE(value) (UINT64_C(0x0101010101010101) * (value))

/* Whether eight bytes are plain: in x - y a byte's highest bit is set if it was smaller, or if one
 * before it was; bytes over 0x7f are left out. */
static bool are_plain(const uint8_t *bytes) {
    uint64_t word = 0;
    memcpy(&word, bytes, sizeof(word));
    const uint64_t quotes = word ^ EACH_BYTE('"');
    const uint64_t slashes = word ^ EACH_BYTE('\\');
    const uint64_t found = ((word - EACH_BYTE(0x20)) & ~word) |
                           ((quotes - EACH_BYTE(1)) & ~quotes) |
                           ((slashes - EACH_BYTE(1)) & ~slashes);
    return (found & EACH_BYTE(0x80)) == 0;
}

/* Bytes that stand for themselves. */
static size_t plain_len(struct span text) {
    size_t len = 0;
    while (text.len - len >= sizeof(uint64_t) && are_plain(text.ptr + len)) {
        len += sizeof(uint64_t);
    }
    while (len < text.len && is_plain(text.ptr[len])) {
        len++;
    }
    return len;
}

size_t odyn_json_string_bytes(struct span text) {
    size_t bytes = 2;
    while (text.len > 0) {
        const size_t len = plain_len(text);
        bytes += len;
        if (len == text.len) {
            break;
        }
        bytes += text.ptr[len] < 0x20 ? ODYN_JSON_ESCAPE_BYTES_MAX : 2;
        text = (struct span){ text.ptr + len + 1, text.len - len - 1 };
    }
    return bytes;
}

RC odyn_json_write_string(struct writer *w, struct span text) {
    struct writer at = *w;
    TRY(write_u8(&at, '"'));
    while (text.len > 0) {
        size_t len = plain_len(text);
        TRY(write_span(&at, (struct span){ text.ptr, len }));
        if (len < text.len) {
            TRY(write_escaped(&at, text.ptr[len]));
            len++;
        }
        text = (struct span){ text.ptr + len, text.len - len };
    }
    TRY(write_u8(&at, '"'));
    *w = at;
    return OK;
}

/* What is left to read. Strings are unescaped where they stand: they only get shorter. */
struct cursor {
    uint8_t *ptr;
    size_t len;
};

static uint8_t peek(const struct cursor *c) {
    return c->len > 0 ? c->ptr[0] : 0;
}

static void advance(struct cursor *c, size_t n) {
    c->ptr += n;
    c->len -= n;
}

static void skip_blanks(struct cursor *c) {
    while (peek(c) == ' ' || peek(c) == '\t' || peek(c) == '\r' || peek(c) == '\n') {
        advance(c, 1);
    }
}

static RC expect(struct cursor *c, uint8_t byte) {
    skip_blanks(c);
    ENSURE(c->len > 0 && c->ptr[0] == byte, MALFORMED);
    advance(c, 1);
    return OK;
}

static RC read_unit(struct cursor *c, uint32_t *unit) {
    uint8_t bytes[2];
    ENSURE(c->len >= UNICODE_DIGITS, MALFORMED);
    TRY(hex_decode((struct span){ c->ptr, UNICODE_DIGITS }, bytes, sizeof(bytes)));
    *unit = (uint32_t)bytes[0] << 8 | bytes[1];
    advance(c, UNICODE_DIGITS);
    return OK;
}

/* After \u: one unit, or the two of a surrogate pair. */
static RC read_code(struct cursor *c, uint32_t *code) {
    TRY(read_unit(c, code));
    ENSURE(*code < 0xdc00 || *code > 0xdfff, MALFORMED);
    if (*code < 0xd800 || *code > 0xdfff) {
        return OK;
    }
    ENSURE(c->len >= 2 && c->ptr[0] == '\\' && c->ptr[1] == 'u', MALFORMED);
    advance(c, 2);
    uint32_t low = 0;
    TRY(read_unit(c, &low));
    ENSURE(low >= 0xdc00 && low <= 0xdfff, MALFORMED);
    *code = 0x10000 + ((*code - 0xd800) << 10) + (low - 0xdc00);
    return OK;
}

static RC put_utf8(struct writer *w, uint32_t code) {
    if (code < 0x80) {
        return write_u8(w, (uint8_t)code);
    }
    if (code < 0x800) {
        TRY(write_u8(w, (uint8_t)(0xc0 | code >> 6)));
    } else if (code < 0x10000) {
        TRY(write_u8(w, (uint8_t)(0xe0 | code >> 12)));
        TRY(write_u8(w, (uint8_t)(0x80 | (code >> 6 & 0x3f))));
    } else {
        TRY(write_u8(w, (uint8_t)(0xf0 | code >> 18)));
        TRY(write_u8(w, (uint8_t)(0x80 | (code >> 12 & 0x3f))));
        TRY(write_u8(w, (uint8_t)(0x80 | (code >> 6 & 0x3f))));
    }
    return write_u8(w, (uint8_t)(0x80 | (code & 0x3f)));
}

/* After the backslash. */
static RC read_escape(struct cursor *c, struct writer *w) {
    static const char names[] = "\"\\/bfnrt";
    static const char values[] = "\"\\/\b\f\n\r\t";
    uint8_t name = peek(c);
    ENSURE(name != 0, MALFORMED);
    advance(c, 1);
    if (name == 'u') {
        uint32_t code = 0;
        TRY(read_code(c, &code));
        return put_utf8(w, code);
    }
    const char *at = strchr(names, name);
    ENSURE(at != NULL, MALFORMED);
    return write_u8(w, (uint8_t)values[at - names]);
}

static RC read_string(struct cursor *c, struct span *out) {
    TRY(expect(c, '"'));
    uint8_t *start = c->ptr;
    struct writer w = { start, 0, c->len };
    while (peek(c) != '"') {
        size_t len = plain_len((struct span){ c->ptr, c->len });
        if (c->ptr != start + w.len) {
            memmove(start + w.len, c->ptr, len);
        }
        w.len += len;
        advance(c, len);
        ENSURE(c->len > 0 && c->ptr[0] >= 0x20, MALFORMED);
        if (c->ptr[0] == '\\') {
            advance(c, 1);
            TRY(read_escape(c, &w));
        }
    }
    advance(c, 1);
    *out = writer_span(&w);
    ENSURE(span_is_utf8(*out), MALFORMED);
    return OK;
}

/* A number, true, false or null. Its value is not used, so letters and digits are all that is
 * checked. */
static RC skip_plain(struct cursor *c) {
    size_t len = 0;
    while (c->len > 0 && peek(c) != ',' && peek(c) != '}' && peek(c) > ' ') {
        uint8_t b = peek(c);
        ENSURE((b >= '0' && b <= '9') || (b >= 'a' && b <= 'z') || b == '-' || b == '+' ||
                   b == '.' || b == 'E',
               MALFORMED);
        advance(c, 1);
        len++;
    }
    ENSURE(len > 0, MALFORMED);
    return OK;
}

/* An object or array, in which only strings and brackets are looked at: its value is not used. */
static RC skip_nested(struct cursor *c) {
    unsigned depth = 0;
    do {
        const uint8_t b = peek(c);
        struct span text = SPAN_EMPTY;
        ENSURE(b != 0 && depth <= JSON_DEPTH_MAX, MALFORMED);
        if (b == '"') {
            TRY(read_string(c, &text));
            continue;
        }
        depth += b == '{' || b == '[' ? 1U : 0U;
        depth -= b == '}' || b == ']' ? 1U : 0U;
        advance(c, 1);
    } while (depth > 0);
    return OK;
}

static RC read_value(struct cursor *c, struct span *text) {
    const uint8_t first = peek(c);
    if (first == '"') {
        return read_string(c, text);
    }
    return first == '{' || first == '[' ? skip_nested(c) : skip_plain(c);
}

static RC read_member(struct cursor *c, struct odyn_json_field *fields, size_t field_count) {
    struct span name = SPAN_EMPTY;
    TRY(read_string(c, &name));
    TRY(expect(c, ':'));
    skip_blanks(c);
    struct span value = SPAN_EMPTY;
    TRY(read_value(c, &value));
    for (size_t i = 0; i < field_count; i++) {
        if (span_equal(name, span_str(fields[i].name))) {
            ENSURE(!fields[i].is_found, MALFORMED);
            fields[i].is_found = true;
            fields[i].value = value;
        }
    }
    return OK;
}

RC odyn_json_take(uint8_t *text, size_t text_len, struct odyn_json_field *fields,
                  size_t field_count) {
    struct cursor c = { text, text_len };
    TRY(expect(&c, '{'));
    skip_blanks(&c);
    bool more = peek(&c) != '}';
    while (more) {
        TRY(read_member(&c, fields, field_count));
        skip_blanks(&c);
        more = peek(&c) == ',';
        if (more) {
            advance(&c, 1);
        }
    }
    TRY(expect(&c, '}'));
    skip_blanks(&c);
    ENSURE(c.len == 0, MALFORMED);
    return OK;
}

bool odyn_hex_check(struct span *text) {
    if (span_has_prefix(*text, SPAN_LIT("0x"))) {
        *text = (struct span){ text->ptr + 2, text->len - 2 };
    }
    return hex_check(*text);
}
