/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what may be chunks in a damaged backup file. Only a node can tell which of them are intact. */
#pragma once

#include "formats/backup_hash.h"

/* A zeroed struct is closed. */
struct ctl_salvage {
    uint8_t *bytes; /* The whole file. */
    struct backup_header header;
    struct backup_chunk *parts; /* In the order of the file. They borrow from `bytes`. */
    size_t count;
};

/* Reads a file, a pipe or "-" into memory, and finds its parts. MALFORMED if the header is damaged or there is
 * no part, IO, NOMEM. Sets *why. */
RC ctl_salvage_open(struct ctl_salvage *salvage, const char *path, struct status *why);
/* Finds the parts in what follows the header. Borrows `chunks`. NOMEM. */
RC ctl_salvage_scan(struct ctl_salvage *salvage, struct span chunks);
/* Computes the hash that a node gets if the head of the last part is intact. CRYPTO. */
RC ctl_salvage_hash(const struct ctl_salvage *salvage, struct backup_hash *out);
void ctl_salvage_close(struct ctl_salvage *salvage);
