/* SPDX-License-Identifier: Apache-2.0 */
/* JSON objects of strangers (RFC 8259), read where they stand: a library would leave copies of what
 * is secret in its heap. Bounded in depth, without recursion; numbers stay text. Any thread. */
#pragma once

#include "base/bytes.h"

#define NOVA_JSON_DEPTH_MAX 16u

enum nova_json_kind { NOVA_JSON_ABSENT, NOVA_JSON_STRING, NOVA_JSON_NUMBER, NOVA_JSON_OTHER };

/* A member that is looked for. */
struct nova_json_member {
    const char *name; /* At most NOVA_JSON_NAME_BYTES_MAX. */
    enum nova_json_kind kind;
    struct span text; /* Of a string what is between the quotes, escapes and all; else all of it.
                         Lent from what is read. */
    bool is_escaped;
};
#define NOVA_JSON_NAME_BYTES_MAX 32u

struct nova_json_object {
    struct nova_json_member *members; /* Of kind ABSENT, with their names. */
    size_t member_count;
    bool is_object;  /* Otherwise it is another value, and all stay absent. */
    bool has_others; /* Members of other names. */
};

/* Reads one value, which is UTF-8 already, and moves r past it and the blanks after it. MALFORMED:
 * no JSON, or a member that is looked for is there twice; TRUNCATED; TOO_BIG: nested too deep. */
RC nova_json_read(struct reader *r, struct nova_json_object *object);

/* Writes the string that a member holds. out has member->text.len bytes, and may be the place where
 * the text stands. Gives how many were written. */
size_t nova_json_text(const struct nova_json_member *member, uint8_t *out);

/* Gives the next value of an object or array that was read already: at first *in is its text, as a
 * member of kind OTHER has it. name gets that of an object's member; NULL: it is an array. False: there
 * are no more. */
bool nova_json_next(struct reader *in, struct nova_json_member *name,
                    struct nova_json_member *value);
