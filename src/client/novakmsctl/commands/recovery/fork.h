/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a fetch from saving a share of another branch than the folder's. It collects the facts, and core/custody
 * decides. It decrypts nothing, and reads the chain only for a strict build, or if the texts are not of one line of
 * descent. One thread. */
#pragma once

#include "novakmsctl/commands/recovery/share_file.h"

/* A share that a node has returned. Everything is borrowed. */
struct ctl_fork_offer {
    const char *server;
    const struct share_text *text;
    const struct generation_list *lineage;
    bool is_pending;
    const struct custody_rule *rule; /* Of the node's code, by the custodian's records; or NULL. */
};

/* Returns CTL_DONE if the share may be saved in the folder. Otherwise prints an error, and returns CTL_PERMISSION
 * for a fork, or another code if that could not be ruled out. */
enum ctl_exit ctl_fork_check(const struct ctl_options *o, const char *dir,
                             const struct ctl_fork_offer *offer);
