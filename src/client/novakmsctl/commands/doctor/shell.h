/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a report's commands so that they run in the shell from which this command was started. One thread. */
#pragma once

#include <stdio.h>

#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/common/options.h"

/* Writes the whole command, without a line end. */
void ctl_line_print(FILE *out, const struct ctl_options *o, const struct ctl_line *line);
