/* SPDX-License-Identifier: Apache-2.0 */
/* The names of child keys. See child_name.h. */
#include "crypto/child_name.h"

#include "crypto/named_key_id.h"

static struct span before(struct span text, char mark) {
    const uint8_t *at = text.len == 0 ? NULL : memchr(text.ptr, mark, text.len);
    text.len = at == NULL ? text.len : (size_t)(at - text.ptr);
    return text;
}

struct span child_name_parent(struct span name) {
    return before(name, '#');
}

bool child_name_has_context(struct span name) {
    return child_name_parent(name).len < name.len;
}

bool child_name_is_key(struct span name) {
    const struct span parent = child_name_parent(name);
    if (name.len > CHILD_NAME_BYTES_MAX || name.len == parent.len + 1) {
        return false;
    }
    /* A stray space or another Unicode form of the same text would silently select another wallet. */
    for (size_t i = parent.len + 1; i < name.len; i++) {
        const uint8_t c = name.ptr[i];
        if (c <= ' ' || c > '~' || c == ':' || c == '#') {
            return false;
        }
    }
    return named_key_is_name(parent) && (name.len == parent.len || !named_key_is_imported(parent));
}

RC child_name_drop_selector(struct span name, struct writer *out) {
    const struct span head = child_name_parent(name);
    TRY(write_span(out, before(head, '@')));
    if (head.len == name.len) {
        return OK;
    }
    return write_span(out, (struct span){ name.ptr + head.len, name.len - head.len });
}
