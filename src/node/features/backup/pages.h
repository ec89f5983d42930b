/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's last backup, in /metrics and on the status page. Any thread. */
#pragma once

#include "dispatch/feature.h"
#include "features/backup/records.h"
#include "http/text.h"
#include "state/status.h"

/* Reads the replicated record as this node has it. */
struct backup_last http_last_backup(const struct state_shared *shared,
                                    const struct state_snapshot *now);
/* Appends the metrics. */
void http_write_backup(const struct feature_report *report, struct http_text *body);
/* Returns one line of HTML, in the arena. */
const char *http_backup_line(const struct backup_last *last, uint64_t now_unix_ms,
                             struct arena *arena);
