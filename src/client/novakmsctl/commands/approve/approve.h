/* SPDX-License-Identifier: Apache-2.0 */
/* The approve command, with which custodians approve new code, withdraw an approval, and list the approvals
 * (docs/operators/approval.md). One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Prints any error, and returns the exit code. */
enum ctl_exit ctl_approve(const struct ctl_options *o, struct ctl_nodes *nodes);
