/* SPDX-License-Identifier: Apache-2.0 */
/* The verify command (docs/verify.md). One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Checks the nodes or the stored document that the options name, prints each step, and returns the exit
 * code. nodes must be closed; the caller closes it afterwards. */
enum ctl_exit ctl_verify(const struct ctl_options *o, struct ctl_nodes *nodes);
