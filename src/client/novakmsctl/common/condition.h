/* SPDX-License-Identifier: Apache-2.0 */
/* Conditions and versions as novakmsctl reads and writes them. The text of a version is its hlc in
 * decimal, a hyphen, and its writer in hex. Any thread. */
#pragma once

#include "libnovakms/novakms.h"

/* 20 digits, a hyphen, the writer and NUL. */
#define CTL_VERSION_TEXT_BYTES (20 + 1 + 2 * NOVAKMS_WRITER_BYTES + 1)

/* The value of --if-version; zero if the option was not given. */
struct ctl_condition {
    enum novakms_condition kind;
    struct novakms_stamp version; /* Zero unless kind is NOVAKMS_CONDITION_VERSION. */
};

/* A cli_option.parse: reads a version, "absent" or "any" into a struct ctl_condition. */
bool ctl_condition_parse(const char *text, void *field);
/* Returns true if the result of a conditional write says that its condition did not hold. */
bool ctl_condition_has_failed(const struct novakms_result *result);
/* Writes a version into text, and returns text. */
const char *ctl_version_text(const struct novakms_stamp *version,
                             char text[static CTL_VERSION_TEXT_BYTES]);
