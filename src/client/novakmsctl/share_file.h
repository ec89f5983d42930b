/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the text file that belongs to a custodian's share, share-N.txt. One thread. */
#pragma once

#include "formats/share_text.h"
#include "novakmsctl/options.h"

/* A zeroed struct means that there is no text. Too large for the stack. */
struct ctl_share_file {
    struct share_text fields;
    struct generation_list lineage;
    char text[SHARE_TEXT_BYTES_MAX + 1];
};

/* Reads and parses a file. On failure it returns false and zeroes *out; the caller prepends the
 * file's name to the message in *why. */
bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why);
/* Rewrites the text without the oldest entries of a long lineage, so that it fits into the request of an
 * unauthenticated client. A node reads those entries from the chain. */
void ctl_share_file_abridge(struct ctl_share_file *file);
