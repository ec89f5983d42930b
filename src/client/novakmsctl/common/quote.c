/* SPDX-License-Identifier: Apache-2.0 */
/* Quotes a word for a shell (quote.h). */
#include "novakmsctl/common/quote.h"

#include "base/bytes.h"

#define PLAIN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-./:,="

/* Finds the controls of ASCII, and U+0080 to U+009F. */
static bool has_control(struct span text) {
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.ptr[i];
        if (c < ' ' || c == 0x7f || (i > 0 && text.ptr[i - 1] == 0xc2 && c < 0xa0)) {
            return true;
        }
    }
    return false;
}

void ctl_print_word(FILE *out, const char *text) {
    const struct span word = span_str(text);
    if (word.len > 0 && strspn(text, PLAIN_CHARACTERS) == word.len) {
        (void)fputs(text, out);
        return;
    }
    const bool escapes = has_control(word) || !span_is_utf8(word);
    (void)fputs(escapes ? "$'" : "'", out);
    for (size_t i = 0; i < word.len; i++) {
        const uint8_t c = word.ptr[i];
        if (escapes && (c < ' ' || c > '~' || c == '\'' || c == '\\')) {
            (void)fprintf(out, "\\%03o", (unsigned)c);
        } else {
            (void)(c == '\'' ? fputs("'\\''", out) : fputc(c, out));
        }
    }
    (void)fputc('\'', out);
}
