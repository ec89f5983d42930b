/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the metrics of the audit log (pages.h). */
#include "features/audit/pages.h"

#include <inttypes.h>

#include "audit/queue.h"
#include "http/samples.h"
#include "store/audit.h"

void http_write_audit(const struct feature_report *report, struct http_text *body) {
    const struct state_shared *shared = report->shared;
    struct audit_stats stats;
    struct store_stats stored;
    audit_stats(shared->audit, &stats);
    store_app_stats(state_store_lock(shared->kv), STORE_AUDIT_ID, &stored);
    state_store_unlock(shared->kv, false);
    const struct http_sample samples[] = {
        { "audit_events_total", "counter", "Events that this node has written to the audit log.",
          stats.written_count },
        { "audit_queued_events", "gauge", "Audit events that are not in the store yet.",
          stats.queued_count },
        { "audit_bytes", "gauge", "Memory of the audit log of all nodes.", stored.bytes },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "audit_dropped_events_total", "counter",
                     "Events that the audit log has only counted.");
    for (unsigned i = 0; i < AUDIT_LANE_COUNT; i++) {
        http_text_printf(body, "nova_kms_audit_dropped_events_total{lane=\"%s\"} %" PRIu64 "\n",
                         audit_lane_name(i), stats.dropped_counts[i]);
    }
}
