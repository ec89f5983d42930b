/* SPDX-License-Identifier: Apache-2.0 */
/* How a user's id becomes the context of a child key (docs/reference/application-file.md). The SDKs do the same, and
 * tests/vectors/user-ids.json keeps them equal. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* Appends the context for an id that is not empty. `name` holds NAME#, and has a capacity of CHILD_NAME_BYTES_MAX.
 * CRYPTO. */
RC user_id_write_context(struct span id, struct writer *name);
/* Returns true if a valid context is the encoding of an id. A hashed context is not: its id may be unknown. */
bool user_id_is_encoded(struct span context);
