/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the reasons why a read of the audit log may lack events, and reports them. One thread. */
#pragma once

#include <jansson.h>

#include "formats/audit_verify.h"
#include "novakmsctl/common/options.h"

#define CTL_AUDIT_GAP_COUNT_MAX 64u

/* Zero is empty. */
struct ctl_audit_gaps {
    struct audit_gap at[CTL_AUDIT_GAP_COUNT_MAX];
    bool is_told[CTL_AUDIT_GAP_COUNT_MAX];
    size_t count;
};

/* Adds a gap, or widens a known gap that has the same cause. */
void ctl_audit_gaps_add(struct ctl_audit_gaps *gaps, const struct audit_gap *gap);
/* Adds a gap unless the export that v has verified covers everything that `asked` selects. */
void ctl_audit_gaps_check_export(struct ctl_audit_gaps *gaps, const struct audit_verifier *v,
                                 const struct audit_filter *asked);
/* Names each new gap on standard error, and with is_json also in a line of standard output. */
enum ctl_exit ctl_audit_gaps_tell(struct ctl_audit_gaps *gaps, bool is_json);
/* Returns an array of all gaps, which the caller owns, or NULL without memory. */
json_t *ctl_audit_gaps_json(const struct ctl_audit_gaps *gaps);
