/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the checks of the verify command before a secret is sent to a node. Only the user can waive them:
 * a node that gives no document is refused, whatever reason it states. Each function prints any error and
 * returns the exit code. One thread. */
#pragma once

#include "novakmsctl/nodes.h"
#include "novakmsctl/witness.h"

/* Verifies a node of ctl_nodes_open_members against the witnesses' testimony, on the connection that later
 * calls use. The node's client accepts no other wallet. With --skip-attestation a failure is only a warning.
 * Ignores --measurement. *summary is a static phrase for the user. */
enum ctl_exit ctl_check_node(const struct ctl_options *o, struct ctl_nodes *nodes,
                             struct ctl_node *node, const struct ctl_testimony *testimony,
                             const char **summary);
/* Checks that a share may go to the code in the testimony: --measurement must list it, or else, if the
 * cluster requires approval, the share's text must name it. --skip-attestation does not waive this. */
enum ctl_exit ctl_check_share_code(const struct ctl_options *o, const struct share_text *text,
                                   const struct ctl_node *node,
                                   const struct ctl_testimony *testimony);

/* Runs a command whose calls go only to nodes that pass the checks. Other nodes are skipped. */
enum ctl_exit ctl_run_checked(const struct ctl_options *o, struct novakms *client,
                              enum ctl_exit (*run)(const struct ctl_options *o,
                                                   struct novakms *client));
