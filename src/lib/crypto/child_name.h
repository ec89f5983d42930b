/* SPDX-License-Identifier: Apache-2.0 */
/* The names of child keys: NAME#CONTEXT. A child is derived like any named key, from its whole name, and uses
 * the record of NAME. No other key's name has a #, so no child equals another key.
 *
 * In a request, a selector precedes the context: NAME@SELECTOR#CONTEXT. A context, which often comes from an end
 * user, may therefore contain @ and /, and can never select a generation or a type. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* Of NAME#CONTEXT. A ciphertext binds the length as one byte. */
#define CHILD_NAME_BYTES_MAX 255u
/* For messages. */
#define CHILD_NAME_RULE                                                                   \
    "NAME#CONTEXT: a key's name, and 1 or more printable ASCII characters except space, " \
    ": and #, with at most 255 bytes in total"

/* Returns the text before the first #, or all of it. Borrows name. */
struct span child_name_parent(struct span name);
/* Returns true if the name has a #, whether or not it is valid. */
bool child_name_has_context(struct span name);
/* Returns true if name is the valid name of a key or of a child, without a selector. An imported key has no children. */
bool child_name_is_key(struct span name);
/* Writes a request's name without its selector. TOO_BIG if that does not fit. */
RC child_name_drop_selector(struct span name, struct writer *out);
