/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the command that a user probably meant. Each function returns a part of a usage error, in static
 * memory that the next call reuses. It holds only names from the tables, never an argument. One thread. */
#pragma once

#include "novakmsctl/common/command.h"

/* Each returns ` Did you mean "key rotate"?` or "": for an unknown command, and for an operand too many. */
const char *ctl_suggest_for_name(const char *typed);
const char *ctl_suggest_for_operand(const struct ctl_command *command, const char *operand);
/* Returns the words that may follow group->start, such as "set, list or delete". */
const char *ctl_suggest_verbs(const struct ctl_group *group);
