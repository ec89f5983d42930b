/* SPDX-License-Identifier: Apache-2.0 */
/* The trust policy for a share. Once a cluster has required approval, the registry alone no longer vouches
 * for a node: a measurement must come from the anchor, from --measurement, or from a text that its share
 * authenticates. Each function prints any error and returns the exit code. One thread. */
#pragma once

#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/trust/trust.h"

/* Fills *o->trust for a fetch into `dir`. May decrypt a share there. */
enum ctl_exit ctl_custody_decide_fetch(const struct ctl_options *o, const struct ctl_key *key,
                                       const char *dir);
/* Checks that a fetched text may be saved under that policy, and remembers if it shows approval. */
enum ctl_exit ctl_custody_accept(const struct ctl_options *o, const struct share_text *text,
                                 const struct share_proof *proof);
/* Fills *o->trust for giving the share of `file`, whose proof is set, to the cluster of the options. `dir` is
 * the share's folder, or NULL. May decrypt another share there. */
enum ctl_exit ctl_custody_decide_give(const struct ctl_options *o, const struct ctl_key *key,
                                      const char *dir, const struct ctl_share_file *file);
/* Refuses to continue without a measurement. `reason` is a clause that says why one is needed. */
enum ctl_exit ctl_custody_refuse(const char *reason);

struct ctl_node;
/* Checks what the custodian has recorded about "strict on" for a node's code, before a share comes from or goes to
 * that node. The node's own claim can only make this and later checks stricter. */
enum ctl_exit ctl_custody_check_rule(const struct ctl_options *o, const struct ctl_node *node,
                                     const uint8_t *measurement);
