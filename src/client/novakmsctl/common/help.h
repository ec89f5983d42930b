/* SPDX-License-Identifier: Apache-2.0 */
/* Prints --help from the tables of commands, within 100 columns. One thread. */
#pragma once

#include "novakmsctl/common/command.h"

/* Describes the command; if that is NULL, the group; if both are NULL, the program. Returns the exit code. */
enum ctl_exit ctl_help(const struct ctl_command *command, const struct ctl_group *group,
                       bool as_json);
