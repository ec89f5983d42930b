/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the text file that belongs to a custodian's share, share-N.txt. One thread. */
#pragma once

#include "formats/share_text.h"
#include "novakmsctl/options.h"

/* Embedded. Zero: there is no text. */
struct ctl_share_file {
    struct share_text fields;
    char text[SHARE_TEXT_BYTES_MAX + 1];
};

/* Reads and parses a file. Returns false if that fails: then *out is zeroed, and *why completes a sentence
 * that begins with the file's name. */
bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why);
