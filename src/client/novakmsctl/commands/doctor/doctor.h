/* SPDX-License-Identifier: Apache-2.0 */
/* The commands doctor, upgrade and recover. Each observes the cluster (observe.h), checks what it has seen
 * (checks.h), and prints the result (show.h). None of them changes the cluster. One thread. */
#pragma once

#include "novakmsctl/trust/nodes.h"

/* Values of ctl_command.id. */
enum { CTL_DOCTOR, CTL_UPGRADE, CTL_RECOVER };

/* Returns upgrade's operand; 0 if it is invalid. */
uint64_t ctl_upgrade_version(const struct ctl_options *o);
/* Runs any of the three. Prints any error, and returns the exit code. */
enum ctl_exit ctl_doctor(const struct ctl_options *o, struct ctl_nodes *nodes);
