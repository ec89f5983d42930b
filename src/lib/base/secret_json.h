/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes JSON (RFC 8259) that may hold secrets. A JSON library would leave copies of the
 * secrets in its heap, so this code allocates nothing: it works in the caller's buffer, which the
 * caller wipes. For public JSON use base/json.h.
 *
 * The reader is meant for hostile input. It checks the whole syntax, limits the nesting depth, does
 * not recurse, and leaves numbers as text. Callable from any thread. */
#pragma once

#include "base/bytes.h"

#define SECRET_JSON_DEPTH_MAX 16u
#define SECRET_JSON_NAME_BYTES_MAX 32u
#define SECRET_JSON_ESCAPE_BYTES_MAX 6 /* The longest escape of one byte: \u001f. */

/* ---- Reading ---- */

enum secret_json_kind {
    SECRET_JSON_ABSENT,
    SECRET_JSON_STRING,
    SECRET_JSON_NUMBER,
    SECRET_JSON_OTHER, /* An object, an array, true, false or null. */
};

/* An object member to look for. The caller sets name and zeroes the rest. */
struct secret_json_member {
    const char *name; /* At most SECRET_JSON_NAME_BYTES_MAX. */
    enum secret_json_kind kind;
    /* Points into the input. For a string: the text between the quotes, still escaped. For other
     * kinds: the whole value. */
    struct span text;
    bool is_escaped; /* The string contains an escape sequence. */
};

struct secret_json_object {
    struct secret_json_member *members; /* In: the members to look for. */
    size_t member_count;
    bool is_object;  /* Out. If false, the value is of another type and all members stay absent. */
    bool has_others; /* Out: the object also has members with other names. */
};

/* Reads one value and advances r past it and any whitespace after it. The caller has already checked
 * that the input is UTF-8. Errors: MALFORMED (invalid JSON, or a wanted member occurs twice),
 * TRUNCATED, TOO_BIG (nested deeper than SECRET_JSON_DEPTH_MAX). */
RC secret_json_read(struct reader *r, struct secret_json_object *object);

/* Like secret_json_read, for a text that must be UTF-8 and exactly one object. Every error is
 * MALFORMED. */
RC secret_json_read_object(struct span text, struct secret_json_member *members, size_t count);

/* Writes the unescaped string of member to out and returns its length. out must have space for
 * member->text.len bytes. It may be member->text.ptr, which unescapes in place. */
size_t secret_json_text(const struct secret_json_member *member, uint8_t *out);

/* Iterates over an object or array that has already been read successfully. Before the first call,
 * set *in to the text of a member of kind OTHER. For an object, name receives each member's name;
 * for an array, pass NULL. Returns false after the last value. */
bool secret_json_next(struct reader *in, struct secret_json_member *name,
                      struct secret_json_member *value);

/* ---- Writing ---- */

/* Appends text, which must be UTF-8, as a quoted JSON string. Returns TOO_BIG, and leaves w unchanged,
 * if it does not fit. The running time depends on which bytes need an escape; hex and base64 need
 * none, so they take the same path for every byte. */
RC secret_json_write_string(struct writer *w, struct span text);

/* Returns the number of bytes that secret_json_write_string appends for text. */
size_t secret_json_string_bytes(struct span text);
