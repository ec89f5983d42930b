/* SPDX-License-Identifier: Apache-2.0 */
/* Tolerant readers for settings, lists, hex and base64, and escaping of untrusted text. */
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/secret.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
/* Holds a variable's name with a byte-order mark in front. */
#define NAME_BYTES 64

/* ---- Trimming ---- */

static bool is_line_end(uint8_t c) {
    return c == '\n' || c == '\r';
}

static bool is_blank(uint8_t c) {
    return c == ' ' || c == '\t' || is_line_end(c);
}

/* Ignored at both ends of a text. C2 A0 is a no-break space. */
static const char *const blanks[] = { " ", "\t", "\r", "\n", "\xc2\xa0", BYTE_ORDER_MARK };

static bool cut_blank(struct span *text) {
    for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++) {
        const struct span blank = span_str(blanks[i]);
        if (span_has_prefix(*text, blank)) {
            *text = (struct span){ text->ptr + blank.len, text->len - blank.len };
            return true;
        }
        if (text->len > blank.len &&
            span_equal((struct span){ text->ptr + text->len - blank.len, blank.len }, blank)) {
            text->len -= blank.len;
            return true;
        }
    }
    return false;
}

struct span text_trim(struct span text) {
    while (cut_blank(&text)) {
    }
    return text;
}

static struct span unquote(struct span text) {
    bool is_quoted = text.len >= 2 && (text.ptr[0] == '"' || text.ptr[0] == '\'') &&
                     text.ptr[text.len - 1] == text.ptr[0];
    return is_quoted ? text_trim((struct span){ text.ptr + 1, text.len - 2 }) : text;
}

/* Detects UTF-16 by its byte-order mark, or by the zero byte beside an ASCII character. */
static bool is_utf16(struct span s) {
    if (s.len < 2) {
        return false;
    }
    bool has_mark =
        (s.ptr[0] == 0xff && s.ptr[1] == 0xfe) || (s.ptr[0] == 0xfe && s.ptr[1] == 0xff);
    return has_mark || (s.ptr[0] == 0) != (s.ptr[1] == 0);
}

RC text_read_document(struct span bytes, struct span *out, const char **why) {
    *out = SPAN_EMPTY;
    if (is_utf16(bytes)) {
        *why = "is UTF-16; save it as UTF-8";
        return ERR(MALFORMED);
    }
    const struct span mark = SPAN_LIT(BYTE_ORDER_MARK);
    bool has_mark = span_has_prefix(bytes, mark);
    *out = has_mark ? (struct span){ bytes.ptr + mark.len, bytes.len - mark.len } : bytes;
    return OK;
}

/* ---- Settings ---- */

const char *text_variable(const char *name) {
    char marked[NAME_BYTES];
    const char *value = getenv(name);
    if (value == NULL) {
        (void)snprintf(marked, sizeof(marked), BYTE_ORDER_MARK "%s", name);
        value = getenv(marked);
    }
    return value != NULL && text_setting(value).len > 0 ? value : NULL;
}

struct span text_setting(const char *text) {
    return unquote(text_trim(span_str(text)));
}

struct span text_path(const char *text) {
    struct span path = span_str(text);
    while (path.len > 0 && is_line_end(path.ptr[path.len - 1])) {
        path.len--;
    }
    return path;
}

static uint8_t lower(uint8_t c) {
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

bool text_is(struct span text, const char *word) {
    size_t at = 0;
    while (at < text.len && word[at] != '\0' && lower(text.ptr[at]) == lower((uint8_t)word[at])) {
        at++;
    }
    return at == text.len && word[at] == '\0';
}

struct span text_find(struct span text, const char *word) {
    size_t len = strlen(word);
    for (size_t at = 0; at + len <= text.len; at++) {
        if (text_is((struct span){ text.ptr + at, len }, word)) {
            return (struct span){ text.ptr + at, text.len - at };
        }
    }
    return SPAN_EMPTY;
}

bool text_next_line(struct span *document, struct span *line) {
    const struct span text = *document;
    if (text.len == 0) {
        return false;
    }
    size_t len = 0;
    while (len < text.len && !is_line_end(text.ptr[len])) {
        len++;
    }
    *line = text_trim((struct span){ text.ptr, len });
    len += len < text.len && text.ptr[len] == '\r' ? 1 : 0;
    len += len < text.len && text.ptr[len] == '\n' ? 1 : 0;
    *document = (struct span){ text.ptr + len, text.len - len };
    return true;
}

static bool is_separator(uint8_t c) {
    return c == ',' || is_blank(c);
}

bool text_next(struct span *list, struct span *item) {
    struct span left = text_trim(*list);
    while (left.len > 0 && is_separator(left.ptr[0])) {
        left = (struct span){ left.ptr + 1, left.len - 1 };
    }
    size_t len = 0;
    while (len < left.len && !is_separator(left.ptr[len])) {
        len++;
    }
    *item = text_trim((struct span){ left.ptr, len });
    /* An empty list may have a NULL pointer, to which C allows no offset. */
    *list = len == 0 ? left : (struct span){ left.ptr + len, left.len - len };
    return len > 0;
}

RC text_write_list(const char *list, struct writer *out) {
    struct span left = text_setting(list);
    struct span item = SPAN_EMPTY;
    for (bool is_first = true; text_next(&left, &item); is_first = false) {
        TRY(write_span(out, is_first ? SPAN_EMPTY : SPAN_LIT(",")));
        TRY(write_span(out, item));
    }
    return OK;
}

bool text_has_age_key(struct span text) {
    return text_find(text, TEXT_AGE_KEY_START).len > 0 ||
           text_find(text, TEXT_AGE_PQ_KEY_START).len > 0;
}

bool text_has_0x(struct span text) {
    return span_has_prefix(text, SPAN_LIT("0x")) || span_has_prefix(text, SPAN_LIT("0X"));
}

static struct span skip_0x(struct span text) {
    return text_has_0x(text) ? (struct span){ text.ptr + 2, text.len - 2 } : text;
}

RC text_read_wallet(struct span text, struct wallet *out) {
    const struct span whole = text_trim(text);
    const struct span digits = skip_0x(whole);
    ENSURE(digits.len == (size_t)2 * WALLET_BYTES && whole.len == digits.len + 2, MALFORMED);
    return hex_decode(digits, out->bytes, WALLET_BYTES);
}

/* ---- Escaping ---- */

#define ELLIPSIS "..."
#define ELLIPSIS_LEN (sizeof(ELLIPSIS) - 1)

static bool is_plain(uint8_t c) {
    return c >= ' ' && c < 0x7f && c != '\\';
}

static size_t escaped_len(uint8_t c) {
    return is_plain(c) ? 1 : 4;
}

static size_t escaped_text_len(struct span text) {
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        len += escaped_len(text.ptr[i]);
    }
    return len;
}

const char *text_escape(struct span text, char *out, size_t out_bytes) {
    ASSERT(out_bytes > ELLIPSIS_LEN);
    bool fits = escaped_text_len(text) < out_bytes;
    size_t len_max = fits ? out_bytes - 1 : out_bytes - 1 - ELLIPSIS_LEN;
    size_t len = 0;
    for (size_t i = 0; i < text.len && escaped_len(text.ptr[i]) <= len_max - len; i++) {
        uint8_t c = text.ptr[i];
        (void)snprintf(out + len, out_bytes - len, is_plain(c) ? "%c" : "\\x%02x", c);
        len += escaped_len(c);
    }
    (void)snprintf(out + len, out_bytes - len, "%s", fits ? "" : ELLIPSIS);
    return out;
}

/* ---- Hex and base64 ---- */

/* Iterates over the characters of a text that are not whitespace. */
struct digits {
    struct span left;
    bool is_after_gap; /* The last character followed a space on the same line. */
};

static bool next_digit(struct digits *d, uint8_t *out) {
    bool has_blank = false;
    bool has_line_end = false;
    while (d->left.len > 0) {
        uint8_t c = d->left.ptr[0];
        d->left = (struct span){ d->left.ptr + 1, d->left.len - 1 };
        if (!is_blank(c)) {
            *out = c;
            d->is_after_gap = has_blank && !has_line_end;
            return true;
        }
        has_blank = true;
        has_line_end = has_line_end || is_line_end(c);
    }
    return false;
}

#define IS_JSON "looks like JSON; pass only the encoded string, for example with jq -r"

static bool is_json(struct span text) {
    text = text_trim(text);
    return span_has_prefix(text, SPAN_LIT("{")) || span_has_prefix(text, SPAN_LIT("["));
}

RC text_read_hex(struct span text, struct writer *out, const char **why) {
    TRY(text_read_document(text, &text, why));
    *why = is_json(text) ? IS_JSON : "must be hex digits, two for a byte";
    struct digits digits = { skip_0x(unquote(text_trim(text))), false };
    uint8_t pair[2] = { 0 };
    uint8_t byte = 0;
    struct rc rc = OK;
    while (rc.err == E_OK && next_digit(&digits, &pair[0])) {
        bool is_pair = next_digit(&digits, &pair[1]) && !digits.is_after_gap;
        rc = is_pair ? hex_decode((struct span){ pair, sizeof(pair) }, &byte, 1) : ERR(MALFORMED);
        if (rc.err == E_OK) {
            rc = write_u8(out, byte);
        }
    }
    secret_wipe(pair, sizeof(pair));
    secret_wipe(&byte, sizeof(byte));
    return rc;
}

/* Returns all ones if the bytes a and b are equal, otherwise 0. Does not branch. */
static uint32_t mask_equal(uint32_t a, uint32_t b) {
    return 0U - (((a ^ b) - 1) >> 31);
}

/* Maps - and _ of the URL-safe alphabet to + and /, without branching. */
static uint8_t standard_digit(uint8_t c) {
    uint32_t flip = (mask_equal(c, '-') & ('-' ^ '+')) | (mask_equal(c, '_') & ('_' ^ '/'));
    return (uint8_t)(c ^ flip);
}

/* Reads up to four digits. *len is 0 at the end of the text. */
static RC next_group(struct digits *d, uint8_t group[static 4], size_t *len, const char **why) {
    uint8_t c = 0;
    *len = 0;
    while (*len < 4 && next_digit(d, &c)) {
        if (d->is_after_gap) {
            *why = "contains a space, which may have been a +; pass it exactly as it was generated";
            return ERR(MALFORMED);
        }
        group[(*len)++] = standard_digit(c);
    }
    return OK;
}

RC text_read_base64(struct span text, struct writer *out, const char **why) {
    TRY(text_read_document(text, &text, why));
    *why = is_json(text) ? IS_JSON : "must be padded base64";
    struct digits digits = { unquote(text_trim(text)), false };
    uint8_t group[4] = { 0 };
    uint8_t bytes[3] = { 0 };
    size_t group_len = 0;
    size_t len = sizeof(bytes);
    struct rc rc = next_group(&digits, group, &group_len, why);
    while (rc.err == E_OK && group_len > 0) {
        /* Nothing may follow the padding. */
        rc = len == sizeof(bytes) ? base64_decode((struct span){ group, group_len }, bytes, &len)
                                  : ERR(MALFORMED);
        if (rc.err == E_OK) {
            rc = write_span(out, (struct span){ bytes, len });
        }
        if (rc.err == E_OK) {
            rc = next_group(&digits, group, &group_len, why);
        }
    }
    secret_wipe(group, sizeof(group));
    secret_wipe(bytes, sizeof(bytes));
    return rc;
}

/* ---- Unicode white space ---- */

/* Consumes and returns the next code point of well-formed UTF-8. */
static uint32_t next_code_point(struct span *text) {
    uint8_t lead = text->ptr[0];
    size_t len = lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    uint32_t code = len == 1 ? lead : lead & (0xffU >> (len + 1));
    for (size_t i = 1; i < len; i++) {
        code = (code << 6) | (text->ptr[i] & 0x3fU);
    }
    *text = (struct span){ text->ptr + len, text->len - len };
    return code;
}

static bool is_white_space(uint32_t code) {
    if (code <= 0x20) {
        return code == 0x20 || (code >= 0x09 && code <= 0x0d) || code >= 0x1c;
    }
    return code == 0x85 || code == 0xa0 || code == 0x1680 || (code >= 0x2000 && code <= 0x200a) ||
           code == 0x2028 || code == 0x2029 || code == 0x202f || code == 0x205f || code == 0x3000;
}

bool text_is_blank(struct span text) {
    while (text.len > 0) {
        if (!is_white_space(next_code_point(&text))) {
            return false;
        }
    }
    return true;
}
