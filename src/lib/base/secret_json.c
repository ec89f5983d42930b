/* SPDX-License-Identifier: Apache-2.0 */
/* The reader and the string writer for JSON that holds secrets. See secret_json.h. */
#include "base/secret_json.h"

#include "base/hex.h"

#define UNIT_DIGITS 4u
#define UTF8_BYTES_MAX 4u

static uint8_t peek(const struct reader *r) {
    return r->len > 0 ? r->ptr[0] : 0;
}

static void advance(struct reader *r, size_t n) {
    *r = (struct reader){ r->ptr + n, r->len - n };
}

static void skip_blanks(struct reader *r) {
    while (peek(r) == ' ' || peek(r) == '\t' || peek(r) == '\r' || peek(r) == '\n') {
        advance(r, 1);
    }
}

static RC expect(struct reader *r, uint8_t byte) {
    ENSURE(r->len > 0, TRUNCATED);
    ENSURE(r->ptr[0] == byte, MALFORMED);
    advance(r, 1);
    return OK;
}

/* ---- Strings ---- */

static RC read_unit(struct reader *r, uint32_t *unit) {
    struct span digits = SPAN_EMPTY;
    uint8_t bytes[2];
    TRY(read_span(r, UNIT_DIGITS, &digits));
    TRY(hex_decode(digits, bytes, sizeof(bytes)));
    *unit = (uint32_t)bytes[0] << 8 | bytes[1];
    return OK;
}

/* Reads what follows \u: one UTF-16 code unit, or a surrogate pair. */
static RC read_code(struct reader *r, uint32_t *code) {
    uint32_t low = 0;
    TRY(read_unit(r, code));
    ENSURE(*code < 0xdc00 || *code > 0xdfff, MALFORMED);
    if (*code < 0xd800 || *code > 0xdfff) {
        return OK;
    }
    TRY(expect(r, '\\'));
    TRY(expect(r, 'u'));
    TRY(read_unit(r, &low));
    ENSURE(low >= 0xdc00 && low <= 0xdfff, MALFORMED);
    *code = 0x10000 + ((*code - 0xd800) << 10) + (low - 0xdc00);
    return OK;
}

static size_t put_utf8(uint32_t code, uint8_t out[static UTF8_BYTES_MAX]) {
    if (code < 0x80) {
        out[0] = (uint8_t)code;
        return 1;
    }
    size_t len = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = len - 1; i > 0; i--) {
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
        code >>= 6;
    }
    out[0] = (uint8_t)(0xf00U >> len | code);
    return len;
}

/* Decodes the escape sequence that follows a backslash. */
static RC read_escape(struct reader *r, uint8_t out[static UTF8_BYTES_MAX], size_t *len) {
    static const char names[] = "\"\\/bfnrt";
    static const char values[] = "\"\\/\b\f\n\r\t";
    uint8_t name = 0;
    TRY(read_u8(r, &name));
    if (name == 'u') {
        uint32_t code = 0;
        TRY(read_code(r, &code));
        *len = put_utf8(code, out);
        return OK;
    }
    const char *at = name == 0 ? NULL : strchr(names, name);
    ENSURE(at != NULL, MALFORMED);
    out[0] = (uint8_t)values[at - names];
    *len = 1;
    return OK;
}

static bool is_plain(uint8_t c) {
    return c >= 0x20 && c != '"' && c != '\\';
}

#define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))
/* Nonzero if any byte of word is below limit. limit is at most 0x80. */
#define HAS_BELOW(word, limit) (((word)-EACH(limit)) & ~(word)&EACH(0x80))

/* Returns the length of the prefix that needs no escape. Checks eight bytes at a time, because most
 * strings are long and have no escapes. */
static size_t plain_len(const uint8_t *text, size_t len) {
    size_t at = 0;
    uint64_t word = 0;
    while (len - at >= sizeof(word)) {
        memcpy(&word, text + at, sizeof(word));
        if ((HAS_BELOW(word, 0x20) | HAS_BELOW(word ^ EACH('"'), 1) |
             HAS_BELOW(word ^ EACH('\\'), 1)) != 0) {
            break;
        }
        at += sizeof(word);
    }
    while (at < len && is_plain(text[at])) {
        at++;
    }
    return at;
}

/* Advances past the closing quote, and validates every escape sequence on the way. */
static RC read_string(struct reader *r, struct span *text, bool *is_escaped) {
    uint8_t scratch[UTF8_BYTES_MAX];
    size_t scratch_len = 0;
    *is_escaped = false;
    TRY(expect(r, '"'));
    const uint8_t *from = r->ptr;
    while (peek(r) != '"') {
        advance(r, plain_len(r->ptr, r->len));
        if (peek(r) == '\\') {
            advance(r, 1);
            TRY(read_escape(r, scratch, &scratch_len));
            *is_escaped = true;
        } else {
            ENSURE(r->len > 0, TRUNCATED);
            ENSURE(r->ptr[0] == '"', MALFORMED); /* A control character. */
        }
    }
    *text = (struct span){ from, (size_t)(r->ptr - from) };
    advance(r, 1);
    return OK;
}

size_t secret_json_text(const struct secret_json_member *member, uint8_t *out) {
    struct reader r = { member->text.ptr, member->text.len };
    size_t at = 0;
    while (r.len > 0) {
        size_t len = member->is_escaped ? plain_len(r.ptr, r.len) : r.len;
        if (len == 0) {
            uint8_t bytes[UTF8_BYTES_MAX];
            advance(&r, 1);
            struct rc rc = read_escape(&r, bytes, &len);
            ASSERT(rc.err == E_OK);       /* read_string has checked it. */
            memcpy(out + at, bytes, len); /* An escape is never shorter than its character. */
        } else {
            memmove(out + at, r.ptr, len);
            advance(&r, len);
        }
        at += len;
    }
    return at;
}

/* ---- Other values ---- */

static size_t skip_digits(struct reader *r) {
    size_t len = 0;
    while (peek(r) >= '0' && peek(r) <= '9') {
        advance(r, 1);
        len++;
    }
    return len;
}

static RC skip_number(struct reader *r) {
    if (peek(r) == '-') {
        advance(r, 1);
    }
    bool is_zero = peek(r) == '0';
    size_t len = skip_digits(r);
    ENSURE(len == 1 || (len > 1 && !is_zero), MALFORMED);
    if (peek(r) == '.') {
        advance(r, 1);
        ENSURE(skip_digits(r) > 0, MALFORMED);
    }
    if (peek(r) == 'e' || peek(r) == 'E') {
        advance(r, 1);
        if (peek(r) == '+' || peek(r) == '-') {
            advance(r, 1);
        }
        ENSURE(skip_digits(r) > 0, MALFORMED);
    }
    return OK;
}

static RC skip_word(struct reader *r) {
    static const struct span words[] = { { (const uint8_t *)"true", 4 },
                                         { (const uint8_t *)"false", 5 },
                                         { (const uint8_t *)"null", 4 } };
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (span_has_prefix((struct span){ r->ptr, r->len }, words[i])) {
            advance(r, words[i].len);
            return OK;
        }
    }
    return ERR(MALFORMED);
}

/* A string, a number, true, false or null. */
static RC read_scalar(struct reader *r, struct secret_json_member *out) {
    const uint8_t *from = r->ptr;
    if (peek(r) == '"') {
        out->kind = SECRET_JSON_STRING;
        return read_string(r, &out->text, &out->is_escaped);
    }
    if (peek(r) == '-' || (peek(r) >= '0' && peek(r) <= '9')) {
        out->kind = SECRET_JSON_NUMBER;
        TRY(skip_number(r));
        out->text = (struct span){ from, (size_t)(r->ptr - from) };
        return OK;
    }
    out->kind = SECRET_JSON_OTHER;
    ENSURE(r->len > 0, TRUNCATED);
    TRY(skip_word(r));
    out->text = (struct span){ from, (size_t)(r->ptr - from) };
    return OK;
}

/* The stack of open brackets: one bit for each, set for an object. */
struct nest {
    uint32_t is_object;
    uint32_t depth;
    uint32_t depth_max;
};

static RC skip_name(struct reader *r) {
    struct span name = SPAN_EMPTY;
    bool is_escaped = false;
    skip_blanks(r);
    TRY(read_string(r, &name, &is_escaped));
    skip_blanks(r);
    return expect(r, ':');
}

/* Skips the start of a value: a scalar, or an opening bracket and an object's first name. Sets
 * *is_whole if no inner value follows. */
static RC skip_start(struct reader *r, struct nest *nest, bool *is_whole) {
    struct secret_json_member scalar = { 0 };
    skip_blanks(r);
    bool is_object = peek(r) == '{';
    *is_whole = !is_object && peek(r) != '[';
    if (*is_whole) {
        return read_scalar(r, &scalar);
    }
    ENSURE(nest->depth < nest->depth_max, TOO_BIG);
    advance(r, 1);
    nest->is_object = nest->is_object << 1 | is_object;
    nest->depth++;
    skip_blanks(r);
    *is_whole = peek(r) == (is_object ? '}' : ']'); /* Empty: skip_end closes it. */
    return *is_whole || !is_object ? OK : skip_name(r);
}

/* Skips the closing brackets after a value, up to a comma or the outermost bracket. */
static RC skip_end(struct reader *r, struct nest *nest) {
    while (nest->depth > 0) {
        bool is_object = (nest->is_object & 1) != 0;
        skip_blanks(r);
        if (peek(r) == ',') {
            advance(r, 1);
            return is_object ? skip_name(r) : OK;
        }
        TRY(expect(r, is_object ? '}' : ']'));
        nest->is_object >>= 1;
        nest->depth--;
    }
    return OK;
}

/* An object or an array. */
static RC skip_nested(struct reader *r, uint32_t depth_max) {
    struct nest nest = { .depth_max = depth_max };
    do {
        bool is_whole = false;
        TRY(skip_start(r, &nest, &is_whole));
        if (is_whole) {
            TRY(skip_end(r, &nest));
        }
    } while (nest.depth > 0);
    return OK;
}

/* ---- The object ---- */

static RC read_value(struct reader *r, struct secret_json_member *out, uint32_t depth_max) {
    skip_blanks(r);
    if (peek(r) != '{' && peek(r) != '[') {
        return read_scalar(r, out);
    }
    const uint8_t *from = r->ptr;
    out->kind = SECRET_JSON_OTHER;
    TRY(skip_nested(r, depth_max));
    out->text = (struct span){ from, (size_t)(r->ptr - from) };
    return OK;
}

/* Returns the wanted member with that name, or NULL. */
static struct secret_json_member *find(const struct secret_json_object *object,
                                       const struct secret_json_member *name) {
    uint8_t text[SECRET_JSON_NAME_BYTES_MAX * SECRET_JSON_ESCAPE_BYTES_MAX];
    if (name->text.len > sizeof(text)) {
        return NULL;
    }
    struct span plain = { text, secret_json_text(name, text) };
    for (size_t i = 0; i < object->member_count; i++) {
        if (span_equal(plain, span_str(object->members[i].name))) {
            return &object->members[i];
        }
    }
    return NULL;
}

static RC read_member(struct reader *r, struct secret_json_object *object) {
    struct secret_json_member name = { 0 };
    struct secret_json_member other = { 0 };
    skip_blanks(r);
    TRY(read_string(r, &name.text, &name.is_escaped));
    skip_blanks(r);
    TRY(expect(r, ':'));
    struct secret_json_member *member = find(object, &name);
    object->has_others = object->has_others || member == NULL;
    ENSURE(member == NULL || member->kind == SECRET_JSON_ABSENT, MALFORMED);
    return read_value(r, member == NULL ? &other : member, SECRET_JSON_DEPTH_MAX - 1);
}

RC secret_json_read(struct reader *r, struct secret_json_object *object) {
    struct secret_json_member other = { 0 };
    skip_blanks(r);
    object->is_object = peek(r) == '{';
    if (!object->is_object) {
        TRY(read_value(r, &other, SECRET_JSON_DEPTH_MAX));
        skip_blanks(r);
        return OK;
    }
    advance(r, 1);
    skip_blanks(r);
    bool has_more = peek(r) != '}';
    while (has_more) {
        TRY(read_member(r, object));
        skip_blanks(r);
        has_more = peek(r) == ',';
        if (has_more) {
            advance(r, 1);
        }
    }
    TRY(expect(r, '}'));
    skip_blanks(r);
    return OK;
}

RC secret_json_read_object(struct span text, struct secret_json_member *members, size_t count) {
    struct secret_json_object object = { .members = members, .member_count = count };
    struct reader r = { text.ptr, text.len };
    ENSURE(span_is_utf8(text), MALFORMED);
    ENSURE(secret_json_read(&r, &object).err == E_OK, MALFORMED);
    ENSURE(object.is_object && r.len == 0, MALFORMED);
    return OK;
}

/* ---- Iteration ---- */

static RC read_next(struct reader *in, struct secret_json_member *name,
                    struct secret_json_member *value) {
    if (name != NULL) {
        *name = (struct secret_json_member){ .kind = SECRET_JSON_STRING };
        TRY(read_string(in, &name->text, &name->is_escaped));
        skip_blanks(in);
        TRY(expect(in, ':'));
    }
    *value = (struct secret_json_member){ 0 };
    return read_value(in, value, SECRET_JSON_DEPTH_MAX);
}

bool secret_json_next(struct reader *in, struct secret_json_member *name,
                      struct secret_json_member *value) {
    skip_blanks(in);
    bool is_first = peek(in) == '{' || peek(in) == '[';
    if (!is_first && peek(in) != ',') {
        return false;
    }
    advance(in, 1);
    skip_blanks(in);
    if (peek(in) == '}' || peek(in) == ']') {
        return false;
    }
    struct rc rc = read_next(in, name, value);
    ASSERT(rc.err == E_OK); /* secret_json_read has checked it. */
    return true;
}

/* ---- Writing ---- */

static RC write_unit(struct writer *w, uint8_t c) {
    char text[SECRET_JSON_ESCAPE_BYTES_MAX + 1] = "\\u00";
    hex_encode((struct span){ &c, 1 }, text + UNIT_DIGITS);
    return write_span(w, span_str(text));
}

static RC write_escaped(struct writer *w, uint8_t c) {
    if (c < 0x20) {
        return write_unit(w, c);
    }
    TRY(write_u8(w, '\\'));
    return write_u8(w, c);
}

size_t secret_json_string_bytes(struct span text) {
    size_t bytes = 2;
    while (text.len > 0) {
        const size_t len = plain_len(text.ptr, text.len);
        bytes += len;
        if (len == text.len) {
            break;
        }
        bytes += text.ptr[len] < 0x20 ? SECRET_JSON_ESCAPE_BYTES_MAX : 2;
        text = (struct span){ text.ptr + len + 1, text.len - len - 1 };
    }
    return bytes;
}

RC secret_json_write_string(struct writer *w, struct span text) {
    struct writer at = *w;
    TRY(write_u8(&at, '"'));
    while (text.len > 0) {
        size_t len = plain_len(text.ptr, text.len);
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
