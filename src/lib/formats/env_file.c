/* SPDX-License-Identifier: Apache-2.0 */
/* The parser of .env files (env_file.h). */
#include "formats/env_file.h"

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
    if (!named_key_is_name(*out)) {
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

RC env_file_next(struct env_file *file, struct env_entry *out, const char **why) {
    skip_empty_lines(file);
    *out = (struct env_entry){ .line = file->line };
    ENSURE(peek(file) != END, NOT_FOUND);
    TRY(read_name(file, &out->name, why));
    const size_t start = file->values.len;
    const bool follows_blank = skip_blanks(file);
    TRY(is_one_of(peek(file), "\"'") ? read_quoted(file, why)
                                     : read_bare(file, follows_blank, why));
    out->value = (struct span){ file->values.ptr + start, file->values.len - start };
    if (!span_is_utf8(out->value) || memchr(out->value.ptr, '\0', out->value.len) != NULL) {
        return REFUSE(why, "is not UTF-8 text; save the file as UTF-8");
    }
    return OK;
}
