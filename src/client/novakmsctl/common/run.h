/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command: decides the trust policy, and opens what the command needs. One thread. */
#pragma once

#include "novakmsctl/common/command.h"

/* Runs o->command, and returns its exit code. */
enum ctl_exit ctl_run(const struct ctl_options *o);
/* For a ctl_command.run that chooses its call by the options. Exits the process if no node was available or
 * the outcome is unknown. */
enum ctl_exit ctl_run_call(const struct ctl_options *o, ctl_call_fn call,
                           enum ctl_identity_use identity);
/* Prints the warning that a successful call may leave, about a group-readable key file. */
void ctl_tell_warning(const char *text);
