/* SPDX-License-Identifier: Apache-2.0 */
/* The takeover's metrics. They are computed from its object in /status, so the two cannot disagree. */
#include <inttypes.h>

#include "http/samples.h"
#include "takeover/takeover.h"

/* Jansson returns 0 or NULL for anything that is missing. */
static uint64_t number_of(const json_t *object, const char *name) {
    const json_t *value = json_object_get(object, name);
    return json_is_true(value) ? 1 : (uint64_t)json_integer_value(value);
}

static uint64_t sum_of(const json_t *array, const char *name) {
    uint64_t sum = 0;
    for (size_t i = 0; i < json_array_size(array); i++) {
        sum += number_of(json_array_get(array, i), name);
    }
    return sum;
}

static void write_states(const json_t *old_nodes, struct http_text *body) {
    static const char *const states[] = { "active", "stopped", "done", "lost" };
    http_metric_head(body, "takeover_nodes", "gauge", "Python and Rust nodes, by state.");
    for (size_t k = 0; k < sizeof(states) / sizeof(states[0]); k++) {
        uint64_t count = 0;
        for (size_t i = 0; i < json_array_size(old_nodes); i++) {
            const char *state =
                json_string_value(json_object_get(json_array_get(old_nodes, i), "state"));
            count += state != NULL && strcmp(state, states[k]) == 0 ? 1 : 0;
        }
        http_text_printf(body, "nova_kms_takeover_nodes{state=\"%s\"} %" PRIu64 "\n", states[k],
                         count);
    }
}

void takeover_write_metrics(struct takeover *takeover, struct http_text *body) {
    json_t *status = takeover_status(takeover);
    const json_t *old_nodes = json_object_get(status, "earlier_nodes");
    const struct http_sample samples[] = {
        { "takeover_under_way", "gauge", "Whether data is withheld until a takeover finishes.",
          number_of(status, "is_under_way") },
        { "takeover_blocked", "gauge", "Whether the takeover needs the operator's attention.",
          number_of(status, "is_blocked") },
        { "takeover_records", "gauge", "Records in the old nodes' latest snapshots, summed.",
          sum_of(old_nodes, "records") },
        { "takeover_unmigratable_records", "gauge", "Records of old nodes that cannot be migrated.",
          number_of(json_object_get(status, "loss"), "records") },
        { "takeover_wallet_conflicts", "gauge", "Wallets that are kept under a conflict name.",
          sum_of(json_object_get(status, "wallet_conflicts"), "records") },
    };
    body->failed = body->failed || status == NULL;
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    write_states(old_nodes, body);
    json_decref(status);
}
