/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the shares in a custodian's folder that a recovery needs: those of the newest generation on chain, one
 * for each list of custodians. No node has a say. A text of an older release is not fully authenticated, so it
 * never displaces one that is. Functions that return an exit code print any error. One thread. */
#pragma once

#include <limits.h>

#include "novakmsctl/commands/recovery/share_file.h"

struct ctl_folder_share {
    struct share_text text;
    char path[PATH_MAX]; /* Of the .age file. */
    bool is_damaged;   /* The key does not open it, or its text was altered. It is never chosen. */
    bool is_authentic; /* Every line of its text is. */
    bool is_on_chain;  /* Not looked up once a newer share is found. */
    bool is_chosen;
};

/* A zeroed struct is closed. */
struct ctl_folder {
    struct ctl_folder_share *at;
    size_t count;
    size_t damaged_count;
    const struct ctl_folder_share *newest; /* One of the chosen shares, or NULL. */
};

/* Lists the shares of the cluster that the options name, or else of the folder's only cluster. There may be none. */
enum ctl_exit ctl_folder_init(struct ctl_folder *folder, const struct ctl_options *o,
                              const struct ctl_key *key, const char *dir);
void ctl_folder_close(struct ctl_folder *folder);
/* Reads the chain through each of the servers, which must agree, and marks the shares. CTL_UNAVAILABLE: a share
 * that may be needed could not be looked up; the others are still marked. Any other error empties the list. */
enum ctl_exit ctl_folder_choose(struct ctl_folder *folder, const char *const urls[],
                                size_t url_count);

struct chain_generations;
/* Reads the KMSGenerations contract of a text into *seen, which must be zeroed. Errors as chain_read_generations. */
RC ctl_share_read_generations(const char *url, const struct share_text *text,
                              struct chain_generations *seen, struct status *why);
