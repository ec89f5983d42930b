/* SPDX-License-Identifier: Apache-2.0 */
/* The stored record of a named key. It holds no key material. Its length changes only when a new version
 * uses a new generation. docs/reference/named-keys.md has the format, which backups contain. Pure, any
 * thread. */
#pragma once

#include "crypto/generation.h"
#include "crypto/named_key_id.h"

#define KEY_RECORD_VERSION_MAX NAMED_KEY_VERSION_MAX
#define KEY_RECORD_RUN_COUNT_MAX (GENERATION_MAX + 1u) /* Generations ascend from run to run. */
#define KEY_RECORD_BYTES_MAX (44u + 8u * KEY_RECORD_RUN_COUNT_MAX)

/* The versions from first_version up to the next run are derived from this generation. */
struct key_record_run {
    uint32_t first_version;
    uint32_t generation;
};

struct key_record {
    enum named_key_type type;
    bool is_public;
    uint32_t newest_version;
    uint32_t lowest_enabled_version; /* newest_version + 1 if all versions are disabled. */
    uint64_t created_unix_ms;
    uint64_t changed_unix_ms; /* Increases with every change of the versions. */
    /* When the last disable and the last enable were issued. They order the owner's requests. */
    uint64_t disabled_unix_ms;
    uint64_t enabled_unix_ms;
    uint8_t run_count; /* At least 1; the first run starts at version 1. */
    struct key_record_run runs[KEY_RECORD_RUN_COUNT_MAX];
};

/* Parses a record. FUTURE: it has a format or type of a later release. TRUNCATED, MALFORMED. */
RC key_record_read(struct span bytes, struct key_record *out);
/* Appends a record, at most KEY_RECORD_BYTES_MAX bytes. TOO_BIG. */
RC key_record_write(const struct key_record *record, struct writer *out);
/* Returns the generation of a version. A version above the newest has the newest's. */
uint32_t key_record_generation(const struct key_record *record, uint32_t version);
/* Returns the generation of the newest version. */
uint32_t key_record_newest_generation(const struct key_record *record);
/* Adds a version. There must be fewer than KEY_RECORD_VERSION_MAX, and the generation must be from the
 * newest version's up to GENERATION_MAX. */
void key_record_add_version(struct key_record *record, uint32_t generation);

static inline bool key_record_is_all_disabled(const struct key_record *record) {
    return record->lowest_enabled_version > record->newest_version;
}
