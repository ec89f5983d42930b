/* SPDX-License-Identifier: Apache-2.0 */
/* Byte ranges with bounds checks. All input from outside is parsed through a reader, and all
 * messages are built through a writer; neither can go past its end. Any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"

/* Borrowed bytes. ptr may be NULL if len is 0. */
struct span {
    const uint8_t *ptr;
    size_t len;
};

#define SPAN_EMPTY ((struct span){ NULL, 0 })
/* A string literal without its NUL. */
#define SPAN_LIT(literal) ((struct span){ (const uint8_t *)(literal), sizeof(literal) - 1 })

static inline struct span span_str(const char *text) {
    return (struct span){ (const uint8_t *)text, strlen(text) };
}

/* Not constant-time, so only for public data. Compare secrets with secret_equal. */
bool span_equal(struct span a, struct span b);
/* Compares public data in lexicographic order. Returns <0, 0 or >0. */
int span_compare(struct span a, struct span b);
/* Returns true if s starts with prefix. An empty prefix always matches. */
bool span_has_prefix(struct span s, struct span prefix);
/* Returns true if all bytes are zero. Constant-time for a given length. */
static inline bool span_is_zero(struct span s) {
    uint8_t any = 0;
    for (size_t i = 0; i < s.len; i++) {
        any |= s.ptr[i];
    }
    return any == 0;
}
/* Returns true if s is well-formed UTF-8 (RFC 3629: no surrogates, no overlong forms, at most
 * U+10FFFF). */
bool span_is_utf8(struct span s);
/* Replaces every byte that is not valid UTF-8 with '?'. JSON and protobuf strings must be UTF-8,
 * while a path can contain any bytes. */
void text_fix_utf8(char *text);
/* Copies a string. If it does not fit, the copy ends in "..." and is still valid UTF-8. */
void text_copy(const char *text, char *out, size_t out_bytes);
/* Marks a full buffer as truncated: ends it with "..." and a NUL, and keeps it valid UTF-8. */
void text_end_cut(char *text, size_t text_bytes);
/* Copies s to dst, whose capacity is dst_bytes. Never truncates: TOO_BIG if s does not fit. */
RC span_copy(struct span s, uint8_t *dst, size_t dst_bytes);

/* The unread part of an input. A failed read does not advance the reader. */
struct reader {
    const uint8_t *ptr;
    size_t len;
};

/* Borrows the next n bytes. TRUNCATED if fewer are left. */
static inline RC read_span(struct reader *r, size_t n, struct span *out) {
    ENSURE(n <= r->len, TRUNCATED); /* Compare lengths, never pointers: ptr + n can wrap. */
    *out = (struct span){ r->ptr, n };
    *r = (struct reader){ n == 0 ? r->ptr : r->ptr + n, r->len - n };
    return OK;
}
/* Read big-endian unsigned integers, as the wire protocol uses them. TRUNCATED. */
static inline RC read_u8(struct reader *r, uint8_t *out) {
    struct span s = SPAN_EMPTY;
    TRY(read_span(r, 1, &s));
    *out = s.ptr[0];
    return OK;
}
RC read_u16(struct reader *r, uint16_t *out);
RC read_u32(struct reader *r, uint32_t *out);
RC read_u64(struct reader *r, uint64_t *out);

/* Appends to a caller's buffer. A failed write changes nothing. */
struct writer {
    uint8_t *ptr;
    size_t len;   /* In use. */
    size_t bytes; /* Capacity. */
};

static inline struct span writer_span(const struct writer *w) {
    return (struct span){ w->ptr, w->len };
}
/* Append bytes or a big-endian integer. TOO_BIG if the capacity would be exceeded. */
RC write_span(struct writer *w, struct span s);
RC write_u8(struct writer *w, uint8_t value);
RC write_u16(struct writer *w, uint16_t value);
RC write_u32(struct writer *w, uint32_t value);
RC write_u64(struct writer *w, uint64_t value);

/* Reads a decimal number of 1 to 20 digits, with nothing before or after it. MALFORMED otherwise,
 * TOO_BIG above max. */
RC bytes_parse_decimal(struct span text, uint64_t max, uint64_t *out);
