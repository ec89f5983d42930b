/* SPDX-License-Identifier: Apache-2.0 */
/* Collects verified audit events, and prints them in the order of their times, as a table or as JSON Lines. Text
 * from the log is printed as ASCII, with every other byte as \xNN. One thread. */
#pragma once

#include "base/clock.h"
#include "formats/audit_verify.h"
#include "novakmsctl/common/options.h"

/* Embedded; zero is empty. */
struct ctl_audit_rows {
    struct audit_seen *at;
    size_t count;
    size_t count_max;
    bool has_heading; /* The table's has been printed. */
    bool has_counts;  /* Some events were printed only as counts. */
};

/* Copies *seen, whose spans must stay valid until the rows are printed. NOMEM. */
RC ctl_audit_rows_add(struct ctl_audit_rows *rows, const struct audit_seen *seen);
/* Prints and removes the rows. Those without a body are summed for each minute, application and kind. */
enum ctl_exit ctl_audit_rows_print(struct ctl_audit_rows *rows, bool is_json);
void ctl_audit_rows_close(struct ctl_audit_rows *rows);
/* Writes a time in RFC 3339, and returns text. */
const char *ctl_audit_time_text(uint64_t unix_ms, char text[static CLOCK_TEXT_BYTES]);
