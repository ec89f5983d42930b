/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the cluster's last backup in /metrics and on the status page. */
#include "features/backup/pages.h"

#include <stdio.h>

#include "http/html.h"
#include "http/samples.h"
#include "keys/generations.h"

#define LINE_BYTES 160

struct backup_last http_last_backup(const struct state_shared *shared,
                                    const struct state_snapshot *now) {
    const struct state_own own = { shared, now->master_hash, now->unix_ms };
    return backup_last_read(&own);
}

/* Another node's clock dated the backup, and may be ahead. */
static uint64_t age_ms(const struct backup_last *last, uint64_t now_unix_ms) {
    return now_unix_ms > last->unix_ms ? now_unix_ms - last->unix_ms : 0;
}

void http_write_backup(const struct feature_report *report, struct http_text *body) {
    const struct backup_last last = http_last_backup(report->shared, report->now);
    const struct state_own own = { report->shared, report->now->master_hash, report->now->unix_ms };
    const struct http_sample samples[] = {
        { "backup_predates_restore", "gauge",
          "Whether the cluster has been restored since its last complete backup.",
          backup_last_predates_restore(&own) },
        { "backup_predates_rotation", "gauge",
          "Whether the cluster's last complete backup is of a retired generation.",
          last.unix_ms != 0 && last.generation < keys_generation_newest(report->shared->keys,
                                                                        report->now->master_hash) },
        { "backup_timestamp_seconds", "gauge",
          "Unix time of the cluster's last complete backup; 0 if there has been none.",
          last.unix_ms / 1000 },
        { "backup_age_seconds", "gauge",
          "Age of the cluster's last complete backup; the time since 1970 if there has been none.",
          age_ms(&last, report->now->unix_ms) / 1000 },
        { "backup_permission_expiry_timestamp_seconds", "gauge",
          "Unix time at which the permission of the last backup expires; 0 if it needed none.",
          last.permission_until_unix_s },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
}

const char *http_backup_line(const struct backup_last *last, uint64_t now_unix_ms,
                             struct arena *arena) {
    char line[LINE_BYTES];
    uint64_t until_s = last->permission_until_unix_s;
    if (last->unix_ms == 0) {
        return "None: if all nodes stop, the data is lost";
    }
    const char *permission = until_s == 0                   ? ""
                             : until_s < now_unix_ms / 1000 ? "; its permission expired on "
                                                            : "; its permission expires on ";
    (void)snprintf(line, sizeof(line), "%s ago%s%s",
                   html_duration(arena, age_ms(last, now_unix_ms)), permission,
                   until_s == 0 ? "" : html_date(arena, until_s));
    return html_escape(arena, line);
}
