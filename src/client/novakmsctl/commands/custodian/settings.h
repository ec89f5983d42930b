/* SPDX-License-Identifier: Apache-2.0 */
/* What custodian sync remembers about a cluster, in a file beside its anchor: the key, the folder, the RPC
 * server, and the last shares, generation and version. Nothing in it makes code accepted.
 * Each function prints any error. One thread. */
#pragma once

#include <jansson.h>

#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/trust/anchor.h"

/* A zeroed struct is closed. */
struct ctl_settings {
    char path[PATH_MAX];
    char registry[WALLET_TEXT_BYTES];
    json_t *saved;  /* As read at the start. NULL: there was no file. */
    json_t *latest; /* As last read or written. */
};

/* Completes the options from the file of the cluster that they name, or else of the user's only anchor. The
 * options then borrow from *settings. Returns the exit code. */
enum ctl_exit ctl_settings_apply(struct ctl_settings *settings, struct ctl_options *o);
/* Returns false if the remembered folder has no share that yields the last generation, like an empty mount point or
 * an outdated copy. Such a folder would accept another branch.
 * `named` is --out, or NULL. If it names that folder, the error is only a warning; any other folder passes. */
bool ctl_settings_check_folder(const struct ctl_settings *settings, const char *named);
/* Returns false if `dir` still has no such share after a fetch, so that the fetched share is of another branch. */
bool ctl_settings_check_descent(const struct ctl_settings *settings, const char *dir);

/* Reads the generation of the last successful sync, if any, for the cluster of o->trust. Only code with a permanent
 * entry in the anchor has supplied it. Returns false on an error. */
bool ctl_settings_read_generation(const struct ctl_options *o,
                                  uint8_t hash[static GENERATION_HASH_BYTES], bool *has_hash);
/* Writes the path of the text of the newest share in the remembered folder that yields the last sync's generation.
 * Returns false if there is none. */
bool ctl_settings_find_text(const struct ctl_settings *settings, char path[static PATH_MAX]);

enum ctl_share_news { CTL_SHARE_UNCHANGED, CTL_SHARE_NEW, CTL_SHARE_LOST };
/* Compares a fetched share with those of the last successful sync. */
enum ctl_share_news ctl_settings_compare(const struct ctl_settings *settings,
                                         const struct ctl_saved_share *share);
/* Returns true if the fetch has saved a pending share, or one of another generation than the last successful sync.
 * Settings that name no generation stand for generation 0. So do those of 0.5.0, whose sync left superseded code in
 * the anchor. */
bool ctl_settings_has_rotated(const struct ctl_settings *settings,
                              const struct ctl_receipt *receipt);
/* Writes the completed options and the receipt's shares to the file, unless it has them. Returns false on an error. */
bool ctl_settings_save(struct ctl_settings *settings, const struct ctl_options *o,
                       const struct ctl_receipt *receipt);
void ctl_settings_close(struct ctl_settings *settings);
