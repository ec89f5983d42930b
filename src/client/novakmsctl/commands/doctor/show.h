/* SPDX-License-Identifier: Apache-2.0 */
/* Prints a survey and its findings, as text or with --json. Each function returns the exit code. One thread. */
#pragma once

#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/common/options.h"

/* For doctor. Fails if there is a problem that the operator does not ignore. */
enum ctl_exit ctl_show_report(const struct ctl_options *o, const struct ctl_survey *s,
                              const struct ctl_report *r);
/* For upgrade and recover. Also writes --safe-file. Fails if the step is a refusal. */
enum ctl_exit ctl_show_step(const struct ctl_options *o, const struct ctl_survey *s,
                            const struct ctl_item *step);
