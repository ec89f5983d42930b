/* SPDX-License-Identifier: Apache-2.0 */
/* JSON that holds a secret: written into, and read out of, memory that its owner wipes. A JSON
 * library would leave copies of it in the heap. Any thread. */
#pragma once

#include "base/bytes.h"

/* Appends text, which is UTF-8, as a JSON string (RFC 8259) in quotes. TOO_BIG; then w is
 * unchanged. What is escaped depends on the text: hex, base64 and the like take the same path at
 * every byte. */
RC odyn_json_write_string(struct writer *w, struct span text);

#define ODYN_JSON_ESCAPE_BYTES_MAX 6 /* \u001f */
/* How long text is in quotes, with all that has to be escaped. */
size_t odyn_json_string_bytes(struct span text);

/* A field to look for. Its value is NULL when it is no string. */
struct odyn_json_field {
    const char *name;
    struct span value;
    bool is_found;
};

/* Reads an object and finds the string fields in it. They are unescaped in place: their values are lent
 * from text, and UTF-8. MALFORMED for anything else, for a field twice, and for bytes after the
 * object. Values of other kinds are passed over without a close look. text is changed. */
RC odyn_json_take(uint8_t *text, size_t text_len, struct odyn_json_field *fields,
                  size_t field_count);
/* Whether text is hex of whole bytes, of either case. Takes 0x off its begin. Public bytes. */
bool odyn_hex_check(struct span *text);
