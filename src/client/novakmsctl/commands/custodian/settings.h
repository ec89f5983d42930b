/* SPDX-License-Identifier: Apache-2.0 */
/* What custodian sync remembers about a cluster, in a file beside its anchor: the key, the folder and the RPC
 * server. Nothing in it decides which code is accepted. Each function prints any error. One thread. */
#pragma once

#include <jansson.h>

#include "novakmsctl/trust/anchor.h"

/* A zeroed struct is closed. */
struct ctl_settings {
    char path[PATH_MAX];
    char registry[WALLET_TEXT_BYTES];
    json_t *saved; /* NULL: there is no file. */
};

/* Completes the options from the file of the cluster that they name, or else of the user's only anchor. The
 * options then borrow from *settings. Returns the exit code. */
enum ctl_exit ctl_settings_apply(struct ctl_settings *settings, struct ctl_options *o);
/* Writes the completed options to the file, unless it has them. Returns false on an error. */
bool ctl_settings_save(const struct ctl_settings *settings, const struct ctl_options *o);
void ctl_settings_close(struct ctl_settings *settings);
