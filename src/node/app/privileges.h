/* SPDX-License-Identifier: Apache-2.0 */
/* Gives up the privileges that a running node does not need, so that code which an attacker runs in
 * the node cannot also control the machine. docs/reference/security.md, "Privileges", has the rules. */
#pragma once

#include "base/status.h"
#include "config/config.h"

/* The user and group id of a node that root has started. Debian reserves it for no account, it needs no
 * /etc/passwd, and it is among the 65,536 ids that a rootless container has. */
#define PRIVILEGES_ID 65532

/* Raises the descriptor limits of the node and of an enclave's runtime.
 * Then leaves root, drops capabilities and sets no_new_privs. A development
 * node (is_dev) keeps its user and its access to files, because it uses its directory until it exits.
 *
 * Call it after secret_harden_process and before any thread starts: Linux keeps capabilities and
 * no_new_privs for each thread, and only new threads inherit them.
 *
 * DENIED, with a message in *why, if the system refuses a step. The process must then exit. */
RC privileges_drop(const struct node_config *config, bool is_dev, struct status *why);
