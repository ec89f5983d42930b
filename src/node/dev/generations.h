/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a development node's generations of the master secret in its directory, one file each. A file's name
 * includes the hash of generation 0, so another master secret leaves it alone. Files are never replaced. The
 * functions block, and the caller serializes them. Errors set *why. */
#pragma once

#include "keys/generations.h"

struct dev_generations {
    const char *dir; /* Borrowed. */
    uint8_t root[KEYS_HASH_BYTES];
};

/* Brings the stored generations into use. The ring must have the root. MALFORMED: a file is damaged, or one
 * is missing before a later one. IO, NOMEM. */
RC dev_generations_load(const struct dev_generations *files, struct keys_ring *ring,
                        struct status *why);
/* Writes a generation's file with mode 0600, and waits until it is on disk. EXISTS, IO. */
RC dev_generations_store(const struct dev_generations *files, const struct generation_entry *entry,
                         const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why);
