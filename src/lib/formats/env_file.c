/* SPDX-License-Identifier: Apache-2.0 */
/* The parser of .env files (env_file.h). */
#include "formats/env_file.h"

#include "base/text.h"
#include "crypto/named_key_id.h"

#define END (-1)
#define REFUSE(why, text) (*(why) = (text), ERR(MALFORMED))

/* Returns the byte at an offset, or END. */
static int peek_at(const struct env_file *file, size_t offset) {
    return offset < file->rest.len ? file->rest.ptr[offset] : END;
}

static int peek(const struct env_file *file) {
    return peek_at(file, 0);
}

static bool is_one_of(int c, const char *set) {
    return c > 0 && strchr(set, c) != NULL;
}

static bool is_line_end(int c) {
    return c == END || c == '\n' || c == '\r';
}

static void skip(struct env_file *file, size_t len) {
    file->rest = (struct span){ file->rest.ptr + len, file->rest.len - len };
}

/* Removes and returns the next byte, or END. CRLF and CR count as one LF. */
static int take(struct env_file *file) {
    const int c = peek(file);
    if (c == END) {
        return END;
    }
    skip(file, c == '\r' && peek_at(file, 1) == '\n' ? 2 : 1);
    file->line += is_line_end(c) ? 1 : 0;
    return c == '\r' ? '\n' : c;
}

/* Returns true if there were any spaces or tabs to skip. */
static bool skip_blanks(struct env_file *file) {
    const size_t len = file->rest.len;
    while (is_one_of(peek(file), " \t")) {
        skip(file, 1);
    }
    return file->rest.len < len;
}

static void skip_comment(struct env_file *file) {
    if (peek(file) != '#') {
        return;
    }
    while (!is_line_end(peek(file))) {
        skip(file, 1);
    }
}

static void skip_empty_lines(struct env_file *file) {
    for (;;) {
        (void)skip_blanks(file);
        skip_comment(file);
        if (!is_line_end(peek(file)) || take(file) == END) {
            return;
        }
    }
}

static struct span take_word(struct env_file *file) {
    struct span word = { file->rest.ptr, 0 };
    while (!is_line_end(peek(file)) && !is_one_of(peek(file), " \t=")) {
        skip(file, 1);
        word.len++;
    }
    (void)skip_blanks(file);
    return word;
}

static RC read_name(struct env_file *file, struct span *out, const char **why) {
    *out = take_word(file);
    if (span_equal(*out, SPAN_LIT("export")) && peek(file) != '=') {
        *out = take_word(file);
    }
    if (peek(file) != '=') {
        return REFUSE(why, "is not NAME=VALUE; a value of several lines needs quotes");
    }
    if (!named_key_is_plain_name(*out)) {
        return REFUSE(why, "has an invalid name; use A-Z a-z 0-9 and _");
    }
    skip(file, 1);
    return OK;
}

/* c was just taken from a value that is not in single quotes. */
static RC check_dollar(const struct env_file *file, int c, const char **why) {
    const int next = peek(file);
    const bool is_letter = (next >= 'a' && next <= 'z') || (next >= 'A' && next <= 'Z');
    if (c == '$' && (is_letter || is_one_of(next, "0123456789_{($"))) {
        return REFUSE(why, "has a $ that other programs expand; put the value in single quotes to "
                           "store it as it is");
    }
    return OK;
}

static RC read_escape(struct env_file *file, int *c, const char **why) {
    *c = take(file);
    if (!is_one_of(*c, "nr\"\\$")) {
        return REFUSE(why,
                      "has a backslash that is not one of \\n \\r \\\" \\\\ \\$; put the value "
                      "in single quotes to store it as it is");
    }
    if (*c == 'n' || *c == 'r') {
        *c = *c == 'n' ? '\n' : '\r';
    }
    return OK;
}

static RC read_quoted(struct env_file *file, const char **why) {
    const int quote = take(file);
    for (int c = take(file); c != quote; c = take(file)) {
        if (c == END) {
            return REFUSE(why, "has a quote that is never closed");
        }
        if (quote == '"') {
            TRY(c == '\\' ? read_escape(file, &c, why) : check_dollar(file, c, why));
        }
        TRY(write_u8(&file->values, (uint8_t)c));
    }
    if (skip_blanks(file)) {
        skip_comment(file);
    }
    return is_line_end(peek(file))
               ? OK
               : REFUSE(why, "has text after the closing quote, or a quote that is not closed");
}

static RC read_bare(struct env_file *file, bool follows_blank, const char **why) {
    size_t end = file->values.len; /* After the last byte that is not blank. */
    int last = END;
    if (peek(file) == '`' || span_has_prefix(file->rest, SPAN_LIT("\u201c")) ||
        span_has_prefix(file->rest, SPAN_LIT("\u2018"))) {
        return REFUSE(why, "starts its value with a backtick or a typographic quote; use ' or \"");
    }
    while (!is_line_end(peek(file)) && !(follows_blank && peek(file) == '#')) {
        const int c = take(file);
        if (c == '#') {
            return REFUSE(why, "has a # that some programs take for a comment; put the value in "
                               "single quotes, or a space before the comment");
        }
        TRY(check_dollar(file, c, why));
        TRY(write_u8(&file->values, (uint8_t)c));
        follows_blank = is_one_of(c, " \t");
        end = follows_blank ? end : file->values.len;
        last = follows_blank ? last : c;
    }
    skip_comment(file);
    file->values.len = end;
    return last != '\\' ? OK : REFUSE(why, "ends with a backslash; put the value in single quotes");
}

/* ---- Wrapped base64 ---- */

#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define BASE64 UPPER LOWER "0123456789+/-_"
#define BEFORE_PADDING "AEIMQUYcgkosw048" /* The digits whose two low bits are zero. */
#define WRAPPED_LEN_MIN 32
#define RANDOM_LEN_MIN 20
#define WRAPPED                                                                                   \
    "looks like the end of a base64 value; put the whole value on one line. For an empty entry, " \
    "write NAME=\"\""

static size_t count_of(struct span text, const char *set) {
    size_t count = 0;
    for (size_t i = 0; i < text.len; i++) {
        count += is_one_of(text.ptr[i], set) ? 1 : 0;
    }
    return count;
}

static struct span take_all(struct env_file *file, const char *set) {
    struct span run = { file->rest.ptr, 0 };
    for (; is_one_of(peek(file), set); run.len++) {
        skip(file, 1);
    }
    return run;
}

/* The last line of padded base64 parses as an entry, whose name would disclose a part of the secret. Returns
 * true if the line at `file` looks like that. `above` is the unquoted value of the line above, or empty. */
static bool is_base64_end(struct env_file file, struct span above) {
    (void)skip_blanks(&file);
    const struct span word = take_all(&file, BASE64);
    const size_t padding_len = take_all(&file, "=").len;
    (void)skip_blanks(&file);
    skip_comment(&file);
    size_t width = 0;
    while (width < above.len && is_one_of(above.ptr[above.len - 1 - width], BASE64)) {
        width++;
    }
    if (word.len == 0 || padding_len == 0 || !is_line_end(peek(&file))) {
        return false;
    }
    const size_t upper_count = count_of(word, UPPER);
    const size_t lower_count = count_of(word, LOWER);
    const bool is_mixed = upper_count > 0 && lower_count > 0;
    const bool can_end = is_one_of(word.ptr[word.len - 1], BEFORE_PADDING);
    if (width < WRAPPED_LEN_MIN) { /* Names in camel case have fewer capitals than base64. */
        return can_end && is_mixed && word.len >= RANDOM_LEN_MIN &&
               (padding_len > 1 || 4 * upper_count > word.len) && (word.len + padding_len) % 4 == 0;
    }
    const bool is_hex = count_of(above, "0123456789abcdefABCDEFx") == above.len;
    const bool is_usual_width = width == 60 || width == 64 || width == 76;
    const bool is_aligned = (word.len + 1) % 4 == 0 || (width + word.len + 1) % 4 == 0;
    return padding_len > 1 ||
           (can_end && is_aligned && !is_hex &&
            (is_usual_width ? is_mixed || count_of(word, "_") == 0
                            : is_mixed && (width >= 60 || 4 * upper_count > word.len)));
}

/* ---- Warnings ---- */

static bool is_utf16(struct span value) {
    size_t ascii_count = 0;
    for (size_t i = 0; i + 1 < value.len; i += 2) {
        const bool has_zero = value.ptr[i] == 0 || value.ptr[i + 1] == 0;
        ascii_count += has_zero && value.ptr[i] + value.ptr[i + 1] >= '\t' ? 1 : 0;
    }
    return span_has_prefix(value, SPAN_LIT("\xff\xfe")) ||
           span_has_prefix(value, SPAN_LIT("\xfe\xff")) ||
           (ascii_count > 1 && 2 * ascii_count == value.len);
}

/* Returns the character of UTF-8 text that contains the byte at idx. */
static struct span character_at(struct span text, size_t idx) {
    size_t end = idx + 1;
    while (idx > 0 && (text.ptr[idx] & 0xc0) == 0x80) {
        idx--;
    }
    while (end < text.len && (text.ptr[end] & 0xc0) == 0x80) {
        end++;
    }
    return (struct span){ text.ptr + idx, end - idx };
}

static bool contains(struct span text, struct span part) {
    for (size_t i = 0; i + part.len <= text.len; i++) {
        if (span_equal((struct span){ text.ptr + i, part.len }, part)) {
            return true;
        }
    }
    return false;
}

static bool is_among(struct span character, const char *set) {
    return contains(span_str(set), character);
}

static bool is_invisible(struct span character) {
    return (text_is_blank(character) && !is_among(character, " \t\n")) ||
           is_among(character, "\u200b\u200c\u200d\xe2\x80\x8e\xe2\x80\x8f\u2060\ufeff");
}

const char *env_value_warning(struct span value) {
    if (is_utf16(value)) {
        return "looks like UTF-16, and is not converted to UTF-8";
    }
    if (span_has_prefix(value, SPAN_LIT("\ufeff"))) {
        return "has a byte-order mark, which becomes part of the secret";
    }
    if (value.len == 0 || !span_is_utf8(value)) {
        return NULL;
    }
    if (text_find(value, "ENC[AES256_GCM,").len > 0 ||
        span_has_prefix(value, SPAN_LIT("encrypted:"))) {
        return "looks encrypted by sops or dotenvx, and is not decrypted";
    }
    const struct span first = character_at(value, 0);
    if (is_invisible(first) || is_invisible(character_at(value, value.len - 1))) {
        return "has a no-break space or another invisible character at one end of the value, which "
               "becomes part of the secret";
    }
    if (is_among(first, "\u2018\u2019\u201a\u201b\u201c\u201d\u201e\u201f"
                        "\u00ab\u00bb\u2039\u203a\u300c\u300e\uff02\uff07")) {
        return "has typographic quotes, which become part of the secret";
    }
    return NULL;
}

/* Returns true if a comment begins inside the quotes of a bare value, such as JSON, or looks like the value itself.
 * `source` is the line from the value on. */
static bool is_cut_by_comment(struct span value, struct span source) {
    if (value.len == 0) {
        return source.len > 1 && !is_one_of(source.ptr[1], " \t#");
    }
    return count_of(source, "#") > 0 && count_of(value, "\"") % 2 == 1;
}

/* `first` is the value's first byte in the file. */
static const char *entry_warning(struct span value, int first, struct span source) {
    if (!is_one_of(first, "\"'") && is_cut_by_comment(value, source)) {
        return "ends at a # that may belong to the value; put the value in single quotes";
    }
    if (first == '\'' && text_find(value, "\\\\").len > 0) {
        return "has \\\\ in single quotes, which stays two backslashes although python-dotenv "
               "reads one; use double quotes";
    }
    if (!is_one_of(first, "\"'") && contains(value, SPAN_LIT("\\n"))) {
        return "has \\n without quotes, which stays a backslash and an n; use double quotes for a "
               "line break, or single quotes";
    }
    return env_value_warning(value);
}

/* ---- Entries ---- */

RC env_file_next(struct env_file *file, struct env_entry *out, const char **why) {
    skip_empty_lines(file);
    *out = (struct env_entry){ .line = file->line };
    ENSURE(peek(file) != END, NOT_FOUND);
    if (is_base64_end(*file, SPAN_EMPTY)) {
        return REFUSE(why, WRAPPED);
    }
    TRY(read_name(file, &out->name, why));
    const size_t start = file->values.len;
    const bool follows_blank = skip_blanks(file);
    const int first = peek(file);
    const bool is_quoted = is_one_of(first, "\"'");
    struct span source = file->rest;
    TRY(is_quoted ? read_quoted(file, why) : read_bare(file, follows_blank, why));
    source.len -= file->rest.len;
    out->value = (struct span){ file->values.ptr + start, file->values.len - start };
    if (!span_is_utf8(out->value) || memchr(out->value.ptr, '\0', out->value.len) != NULL) {
        return REFUSE(why, "is not UTF-8 text; save the file as UTF-8");
    }
    (void)take(file);
    struct env_file below = *file;
    skip_empty_lines(&below);
    /* After an empty line, a name without lowercase letters is an ordinary entry. */
    struct env_file word = below;
    const bool may_continue =
        below.line == file->line || count_of(take_all(&word, BASE64), LOWER) > 0;
    if (!is_quoted && may_continue && is_base64_end(below, out->value)) {
        out->line = below.line;
        return REFUSE(why, WRAPPED);
    }
    out->warning = entry_warning(out->value, first, source);
    return OK;
}
