/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a file of settings in the syntax of a .env file (env_file.h), by a table. Pure, any thread. */
#pragma once

#include "base/status.h"
#include "formats/env_file.h"

struct env_setting {
    const char *name;
    size_t field; /* Its offset in env_settings.out. */
    bool (*read)(struct span value, void *field);
    const char *allowed; /* Completes "must be ...". */
    bool is_optional;    /* It may be missing or empty. */
};

/* Everything is borrowed. */
struct env_settings {
    const struct env_setting *at;
    size_t count;
    size_t *lines; /* For each setting, the line that has set it. Initially 0. */
    void *out;
};

/* Like env_file_next, with a message that names the line. */
RC env_settings_next(struct env_file *file, struct env_entry *out, struct status *why);
/* Stores an entry's value. NOT_FOUND, without a message, if the table lacks its name. MALFORMED if it is invalid or
 * repeated; the message quotes nothing. */
RC env_settings_set(const struct env_settings *settings, const struct env_entry *entry,
                    struct status *why);
/* MALFORMED if one of the first `count` settings is required and has not been set. */
RC env_settings_require(const struct env_settings *settings, size_t count, struct status *why);

/* Readers for the table: a positive uint64_t, and a struct wallet that is not zero. */
bool env_read_number(struct span value, void *field);
bool env_read_address(struct span value, void *field);
