/* SPDX-License-Identifier: Apache-2.0 */
/* The custodian sync command (docs/operators/custodian.md). One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Prints any error, and returns the exit code. With --wait, it may block for days. */
enum ctl_exit ctl_custodian_sync(const struct ctl_options *given, struct ctl_nodes *nodes);
