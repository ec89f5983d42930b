/* SPDX-License-Identifier: Apache-2.0 */
/* The rotate command, with which KMSRegistry's owner rotates the master secret
 * (docs/operators/rotation.md). It keeps no state: each step follows from what the nodes report
 * (trust/rotate_state.h), so it can be interrupted and repeated at any time. One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Opens the nodes, which the caller closes. Prints the result or an error, and returns the exit code.
 * Without --json and --status it blocks until the rotation has finished, for at most 7 days. */
enum ctl_exit ctl_rotate(const struct ctl_options *o, struct ctl_nodes *nodes);
