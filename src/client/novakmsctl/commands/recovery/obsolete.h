/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which shares a custodian may destroy after a fetch. A destroyed share cannot be recreated, so any
 * doubt keeps it. One thread. */
#pragma once

#include <jansson.h>

#include "formats/share_text.h"
#include "novakmsctl/trust/nodes.h"

/* A share that was just fetched and saved. Everything is borrowed. */
struct ctl_successor {
    const struct ctl_node *node; /* It has supplied the share. */
    const struct share_text *text;
    const struct generation_list *lineage;
};

/* Returns OK if the share replaces those of its ancestors: its node has proved code that the custodian chose,
 * custody_safe_count custodians have fetched, and the chain confirms its lineage, for a strict build with
 * finality. Otherwise *why completes
 * "Keep your older shares ...". Blocks. */
RC ctl_successor_check(const struct ctl_options *o, const struct ctl_successor *successor,
                       struct status *why);
/* Returns the paths of the ancestors' shares in the folder, as an array that the caller owns; NULL if memory
 * is exhausted. */
json_t *ctl_successor_list_ancestors(const struct ctl_successor *successor, const char *dir);
