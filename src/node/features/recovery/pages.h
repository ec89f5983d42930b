/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the custodians of the recovery shares, and the state of a recovery, on the node's
 * pages. Any thread. */
#pragma once

#include <jansson.h>

#include "base/arena.h"
#include "dispatch/feature.h"
#include "features/recovery/recovery.h"
#include "http/text.h"

/* Returns "recovery" of /status, which the caller owns; NULL if out of memory. */
json_t *http_recovery_object(const struct feature_report *report);
/* Appends the recovery metrics to body. */
void http_write_recovery(const struct feature_report *report, struct http_text *body);
/* Returns a one-line summary as HTML, in the arena. */
const char *http_recovery_line(const struct recovery_view *view, struct arena *arena);

/* All pointers are borrowed during the call. */
struct recovery_notice {
    const struct recovery_view *view;
    const struct state_status_cfg *cfg;
    const struct wallet *self;
    const char *collector_url; /* May be empty. */
};
/* Appends what the top of the status page says about recovery, if anything: that there are no custodians, who
 * has submitted a share, or that data must be restored; with the next command. */
void http_write_recovery_notice(const struct recovery_notice *notice, struct arena *arena,
                                struct http_text *out);
