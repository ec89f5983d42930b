/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the shares in a custodian's folder that a recovery needs: those of the newest generation on chain, one
 * for each list of custodians. No node has a say. A text of an older release is not fully authenticated, so it
 * never displaces one that is. Functions that return an exit code print any error. One thread. */
#pragma once

#include <limits.h>

#include "novakmsctl/commands/recovery/share_file.h"

struct ctl_folder_share {
    struct share_text text;
    struct generation_list lineage;
    char path[PATH_MAX]; /* Of the .age file. */
    bool is_damaged;   /* The key does not open it, or its text was altered. It is never chosen. */
    bool is_authentic; /* Every line of its text is. */
    bool is_unread;    /* The chain could not be read for it. */
    bool
        is_abandoned; /* Its master secret is on chain, but its generation is not, or is off the line. */
    bool is_chosen;
};

/* A zeroed struct is closed. */
struct ctl_folder {
    struct ctl_folder_share *at;
    /* In the order of `at`. A share is not looked up once a descendant is found on chain. */
    struct custody_share *described;
    size_t count;
    size_t damaged_count;
    const struct custody_rule
        *rule;    /* If it is set, only generations of its line count as on chain. */
    bool is_full; /* A share did not fit. */
    const struct ctl_folder_share *newest; /* One of the chosen shares, or NULL. */
    /* A share on chain of another branch, or NULL. If it is set, the custodian must name a file to give. */
    const struct ctl_folder_share *fork;
};

/* Walks `dir` for a closed folder. visit_cb passes the shares that it wants to ctl_folder_add. */
enum ctl_exit ctl_folder_fill(struct ctl_folder *folder, const char *dir, void *ctx,
                              void (*visit_cb)(void *ctx, struct ctl_share_file *file,
                                               const char *share_path));
/* Returns the new entry, or NULL if the folder is full, which ctl_folder_fill then reports. */
struct ctl_folder_share *ctl_folder_add(struct ctl_folder *folder,
                                        const struct ctl_share_file *file, const char *share_path);

/* Lists the shares of the cluster that the options name, or else of the folder's only cluster. There may be none. */
enum ctl_exit ctl_folder_init(struct ctl_folder *folder, const struct ctl_options *o,
                              const struct ctl_key *key, const char *dir);
void ctl_folder_close(struct ctl_folder *folder);
/* Reads the chain through each of the servers, which must agree, and marks the shares. CTL_UNAVAILABLE: a share
 * that may be needed could not be looked up; the others are still marked, unless it may be of another branch.
 * Any other error empties the list. */
enum ctl_exit ctl_folder_choose(struct ctl_folder *folder, const char *const urls[],
                                size_t url_count);

enum ctl_entry { CTL_ENTRY_ABSENT, CTL_ENTRY_COUNTS, CTL_ENTRY_DETACHED, CTL_ENTRY_OFF_LINE };
/* Looks up a text's generation, which is not 0, in KMSGenerations. If the rule is NULL, every entry counts. Errors as
 * chain_read_latest_generations. */
RC ctl_share_find_entry(const char *url, const struct share_text *text,
                        const struct custody_rule *rule, enum ctl_entry *out, struct status *why);
struct chain_generations;
/* Calls chain_read_latest_generations for the KMSGenerations contract of a text. *seen must be zeroed. */
RC ctl_share_read_generations(const char *url, const struct share_text *text,
                              struct chain_generations *seen, struct status *why);
