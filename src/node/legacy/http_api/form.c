/* SPDX-License-Identifier: Apache-2.0 */
/* Percent-decoding and query parsing for the key names in URLs. */
#include "http_api/form.h"

#include "base/hex.h"

#define NAME_BYTES_MAX 64u

size_t http_api_form_decode(struct span text, uint8_t *out) {
    size_t len = 0;
    size_t at = 0;
    while (at < text.len) {
        uint8_t c = text.ptr[at++];
        uint8_t byte = 0;
        if (c == '%' && text.len - at >= 2 &&
            hex_decode((struct span){ text.ptr + at, 2 }, &byte, 1).err == E_OK) {
            c = byte;
            at += 2;
        } else if (c == '+') {
            c = ' ';
        }
        out[len++] = c;
    }
    return len;
}

static size_t length_to(struct span text, char end) {
    const uint8_t *at = text.len == 0 ? NULL : memchr(text.ptr, end, text.len);
    return at == NULL ? text.len : (size_t)(at - text.ptr);
}

static struct span after(struct span text, size_t len) {
    return len < text.len ? (struct span){ text.ptr + len + 1, text.len - len - 1 } : SPAN_EMPTY;
}

static bool is_named(struct span raw, const char *name) {
    uint8_t text[NAME_BYTES_MAX] = { 0 };
    if (raw.len > sizeof(text)) {
        return false;
    }
    size_t len = http_api_form_decode(raw, text);
    return span_equal((struct span){ text, len }, span_str(name));
}

bool http_api_form_field(struct span query, const char *name, struct span *value) {
    bool is_found = false;
    while (query.len > 0) {
        struct span field = { query.ptr, length_to(query, '&') };
        query = after(query, field.len);
        size_t name_len = length_to(field, '=');
        if (is_named((struct span){ field.ptr, name_len }, name)) {
            *value = after(field, name_len);
            is_found = true;
        }
    }
    return is_found;
}

/* Returns the length of the first UTF-8 character, or 0 if it is invalid. */
static size_t character_len(struct span text) {
    for (size_t len = 1; len <= 4 && len <= text.len; len++) {
        if (span_is_utf8((struct span){ text.ptr, len })) {
            return len;
        }
    }
    return 0;
}

size_t http_api_form_repair(struct span text, uint8_t *out) {
    static const uint8_t replacement[] = { 0xef, 0xbf, 0xbd };
    size_t at = 0;
    while (text.len > 0) {
        size_t len = character_len(text);
        size_t taken = len == 0 ? 1 : len;
        struct span piece = { len == 0 ? replacement : text.ptr,
                              len == 0 ? sizeof(replacement) : len };
        memcpy(out + at, piece.ptr, piece.len);
        at += piece.len;
        text = (struct span){ text.ptr + taken, text.len - taken };
    }
    return at;
}
