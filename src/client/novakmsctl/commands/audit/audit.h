/* SPDX-License-Identifier: Apache-2.0 */
/* The audit command (docs/operators/audit.md), and the parsers of its options. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Each prints the events and returns the exit code: from a node, and from the export that --file names. */
enum ctl_exit ctl_audit(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_audit_file(const struct ctl_options *o);

#define CTL_AUDIT_TIME_RULE \
    "a date such as 2026-01-15, a time such as 2026-01-15T10:30:00Z, or an age such as 2h"
/* For the table of options. The fields are an enum ctl_reader, Unix milliseconds, and a borrowed string. */
bool ctl_parse_reader(const char *text, void *field);
bool ctl_parse_audit_time(const char *text, void *field);
bool ctl_parse_audit_kinds(const char *text, void *field);
/* Checks the rules between the options. Returns false after an error message. */
bool ctl_check_audit_options(const struct ctl_options *o);
