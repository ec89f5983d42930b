/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a .env file. The format has no standard, so this reader accepts what shells, Docker Compose and
 * the dotenv libraries commonly agree on, and refuses what they read differently.
 * docs/developers/secrets.md has the rules. Pure, any thread. */
#pragma once

#include "base/bytes.h"

/* Set `rest` to the file's content without its byte-order mark (text_read_document), `line` to 1, and
 * `values` to an empty buffer of rest.len bytes. The caller wipes that buffer. */
struct env_file {
    struct span rest;
    size_t line; /* The line on which `rest` starts. */
    struct writer values;
};

struct env_entry {
    struct span name;    /* Borrowed from the content. It is a valid name of a secret. */
    struct span value;   /* Borrowed from `values`. */
    size_t line;         /* The line on which the entry starts. */
    const char *warning; /* Why the value may not be what was meant, worded like *why; or NULL. */
};

/* Reads the next entry. NOT_FOUND at the end of the file. MALFORMED: out->line is set, and *why completes
 * a sentence that begins with "line N". It never quotes the file. */
RC env_file_next(struct env_file *file, struct env_entry *out, const char **why);

/* Returns why a secret's bytes are probably not what was meant, or NULL. The text is static, and completes
 * a sentence that begins with the value's source. */
const char *env_value_warning(struct span value);
