/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the text file that belongs to a custodian's share, share-N.txt. One thread. */
#pragma once

#include "custody/custody.h"
#include "formats/share_text.h"
#include "novakmsctl/common/options.h"

/* A zeroed struct means that there is no text. Too large for the stack. */
struct ctl_share_file {
    struct share_text fields;
    struct generation_list lineage;
    struct share_proof proof; /* Zero until ctl_share_file_prove. */
    size_t text_len;
    char text[SHARE_TEXT_BYTES_MAX + 1];
};

/* Reads and parses a file. On failure it returns false and zeroes *out; the caller prepends the
 * file's name to the message in *why. */
bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why);
/* Rewrites the text without the oldest entries of a long lineage, so that it fits into the request of an
 * unauthenticated client. A node reads those entries from the chain. */
void ctl_share_file_abridge(struct ctl_share_file *file);
/* Sets file->proof from the share, which has 32 bytes. Returns false if the text is not of that share. */
bool ctl_share_file_prove(struct ctl_share_file *file, const uint8_t *share);
struct ctl_key;
/* Likewise, after decrypting the share in a file. Prints an error if it cannot be decrypted. */
bool ctl_share_file_open(struct ctl_share_file *file, const struct ctl_key *key,
                         const char *share_path);

/* Describes a share for core/custody, as not on chain. The result borrows from both arguments. */
struct custody_share ctl_share_describe(const struct share_text *text,
                                        const struct generation_list *lineage);

#define CTL_FORK_ADVICE                                                                       \
    "An attacker may have made one of the two. Tell the operator, keep all shares, and read " \
    "docs/operators/runbooks/generations.md."

/* Starts the name of a subfolder for a share of another list of custodians. */
#define CTL_LIST_FOLDER_PREFIX "list-"

/* Returns true if path is a directory, or a link to one. */
bool ctl_share_is_folder(const char *path);
/* Calls visit_cb for each share with a readable text, in a folder and in its subfolders for other lists. Both
 * arguments are borrowed during the call.
 * Returns false after an error message if the folder exists and cannot be read. */
bool ctl_share_folder_walk(const char *dir, void *ctx,
                           void (*visit_cb)(void *ctx, struct ctl_share_file *file,
                                            const char *share_path));
