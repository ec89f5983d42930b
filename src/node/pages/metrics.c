/* SPDX-License-Identifier: Apache-2.0 */
/* Builds /metrics: the metrics of the process, store, network and authorization, followed by
 * those from the other files of this module. */
#include "pages/metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/process.h"
#include "base/status.h"
#include "http/samples.h"
#include "pages/replication.h"
#include "pages/tee_key.h"
#include "state/degraded.h"

static void write_node(const struct http_node *node, const struct state_snapshot *now,
                       struct http_text *body) {
    const struct state_status_cfg *cfg = state_status_cfg(node->status);
    http_metric_head(body, "build_info", "gauge", "The version, as a label.");
    http_text_printf(body, "nova_kms_build_info{version=\"%s\"} 1\n", cfg->version);
    const struct http_sample samples[] = {
        { "serving", "gauge", "Whether the node serves keys and data.", now->serving },
        { "uptime_seconds", "gauge", "Time since the node started.", now->uptime_ms / 1000 },
        { "operator", "gauge", "Whether the registry lists this node as a member.",
          now->is_operator },
        { "cluster_instances", "gauge", "Members of the cluster in the registry.",
          now->member_count },
        { "former_secrets", "gauge", "Previous master secrets that the node still holds.",
          now->kept.former_count },
        { "tls_not_after_seconds", "gauge",
          "Unix time at which the TLS credential expires; 0 if there is none.",
          now->tls_not_after_unix_s },
        { "tls_lifetime_seconds", "gauge", "TLS_LIFETIME_SECONDS.", cfg->tls_lifetime_s },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "unix_time_seconds", "gauge", "The node's current Unix time.");
    http_text_printf(body, "nova_kms_unix_time_seconds %" PRIu64 ".%03" PRIu64 "\n",
                     now->unix_ms / 1000, now->unix_ms % 1000);
    http_metric_head(body, "gate_closed", "gauge",
                     "Whether this readiness check keeps the node out of service.");
    for (unsigned gate = 0; gate < READINESS_CHECK_COUNT; gate++) {
        http_text_printf(body, "nova_kms_gate_closed{gate=\"%s\"} %d\n", readiness_check_name(gate),
                         (int)state_readiness_is_closed(cfg->readiness, gate));
    }
}

__attribute__((noinline)) static void write_degraded(const struct http_node *node,
                                                     const struct state_snapshot *now,
                                                     struct http_text *body) {
    struct state_degraded state;
    state_degraded_read(now, node->status, node->now_ms(), &state);
    http_metric_head(body, "degraded", "gauge",
                     "Whether the node serves, but is degraded for this cause.");
    for (size_t i = 0; i < DEGRADED_CAUSE_COUNT; i++) {
        http_text_printf(body, "nova_kms_degraded{cause=\"%s\"} %d\n", state.at[i].cause,
                         (int)state.at[i].applies);
    }
}

/* Values that cannot be read are left out. */
static void write_process(struct http_text *body) {
    struct process_usage process;
    process_read_usage(&process);
    http_metric_head(body, "cpu_seconds_total", "counter", "CPU time of all threads.");
    http_text_printf(body, "nova_kms_cpu_seconds_total %" PRIu64 ".%06" PRIu64 "\n",
                     process.cpu_us / 1000000, process.cpu_us % 1000000);
    const struct http_sample samples[] = {
        { "memory_resident_bytes", "gauge", "Resident memory of this process.",
          process.resident_bytes },
        { "memory_available_bytes", "gauge", "Available memory of the machine.",
          process.available_bytes },
        { "memory_total_bytes", "gauge", "Total memory of the machine.", process.total_bytes },
    };
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
        if (samples[i].value > 0) {
            http_write_samples(body, &samples[i], 1);
        }
    }
}

static void write_store(const struct http_node *node, const struct state_snapshot *now,
                        struct http_text *body) {
    const struct store_stats *store = &now->store;
    const struct store_cfg *cfg = state_store_cfg(state_status_cfg(node->status)->kv);
    const struct http_sample samples[] = {
        { "store_namespaces", "gauge", "Apps that have records.", store->namespace_count },
        { "store_keys", "gauge", "Keys that hold a value.", store->key_count },
        { "store_tombstones", "gauge", "Tombstones of deleted keys.", store->tombstone_count },
        { "store_expired_keys", "gauge", "Expired values that are not collected yet.",
          store->expired_count },
        { "store_bytes", "gauge", "Memory charged to quotas.", store->bytes },
        { "store_app_bytes_peak", "gauge", "Memory charged to the app that uses most.",
          store->app_bytes_peak },
        { "store_limit_bytes", "gauge", "MAX_STORE_BYTES.", cfg->total_bytes_max },
        { "store_app_limit_bytes", "gauge", "MAX_APP_STORAGE.", cfg->app_bytes_max },
        { "store_writers", "gauge", "Writers in the version vector.", store->writer_count },
        { "store_conflicts_total", "counter", "Concurrent writes of one key.",
          store->conflict_count },
        { "store_collected_records_total", "counter", "Deleted and expired records removed.",
          store->removed_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "store_merge_refusals_total", "counter",
                     "Records of peers that were refused.");
    for (unsigned i = STORE_REFUSED_NONE + 1; i < STORE_REFUSAL_COUNT; i++) {
        http_text_printf(body, "nova_kms_store_merge_refusals_total{reason=\"%s\"} %" PRIu64 "\n",
                         store_refusal_name(i), store->refused_counts[i]);
    }
}

static void write_calls(const struct rpc_stats *net, struct http_text *body) {
    http_metric_head(body, "calls_total", "counter", "Completed calls, by method and status code.");
    for (size_t i = 0; i < net->method_count; i++) {
        for (uint32_t code = 0; code < RPC_STATUS_COUNT; code++) {
            if (code == STATUS_OK || net->methods[i].count[code] > 0) {
                http_text_printf(
                    body, "nova_kms_calls_total{method=\"%s\",code=\"%s\"} %" PRIu64 "\n",
                    net->methods[i].name, status_name(code), net->methods[i].count[code]);
            }
        }
    }
}

static void write_latency(const struct rpc_method_stats *method, struct http_text *body) {
    char label[128];
    (void)snprintf(label, sizeof(label), "method=\"%s\"", method->name);
    http_write_histogram(body,
                         &(struct http_histogram){ .name = "call_duration_seconds",
                                                   .label = label,
                                                   .scale = &rpc_latency_scale },
                         &method->latency);
}

__attribute__((noinline)) static void write_net(const struct rpc_stats *net,
                                                struct http_text *body) {
    const struct http_sample samples[] = {
        { "calls_in_flight", "gauge", "Calls in progress.", net->calls_in_flight },
        { "connections", "gauge", "Open connections on the TLS port.", net->conn_count },
        { "plain_connections", "gauge", "Open connections on the plain port.",
          net->plain_conn_count },
        { "connections_total", "counter", "Connections whose handshake succeeded.",
          net->conn_total },
        { "refused_connections_total", "counter", "Connections that authorization refused.",
          net->refused_count },
        { "handshakes_in_progress", "gauge", "TLS handshakes under way.", net->handshaking_count },
        { "unknown_methods_total", "counter", "Calls of methods this node does not have.",
          net->unknown_method_count },
        { "bad_frames_total", "counter", "Connections closed for a malformed frame.",
          net->bad_frame_count },
        { "network_read_bytes_total", "counter", "Bytes read from both ports.", net->read_bytes },
        { "network_written_bytes_total", "counter", "Bytes written to both ports.",
          net->written_bytes },
        { "connection_buffer_bytes", "gauge", "Memory in connections' buffers.",
          net->buffered_bytes },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "handshakes_total", "counter", "Finished TLS handshakes, by result.");
    for (size_t i = 0; i < RPC_HANDSHAKE_COUNT; i++) {
        http_text_printf(body, "nova_kms_handshakes_total{result=\"%s\"} %" PRIu64 "\n",
                         rpc_handshake_names[i], net->handshakes[i]);
    }
    write_calls(net, body);
    http_metric_head(body, "call_duration_seconds", "histogram",
                     "Time from a request's arrival to its response.");
    for (size_t i = 0; i < net->method_count; i++) {
        write_latency(&net->methods[i], body);
    }
}

static void write_revocations(const struct auth_view_stats *view, struct http_text *body) {
    http_metric_head(
        body, "revocation_seconds", "histogram",
        "Time from the last block at which a connected caller was valid to its refusal.");
    http_write_histogram(body,
                         &(struct http_histogram){ .name = "revocation_seconds",
                                                   .label = "",
                                                   .scale = &auth_revocation_scale,
                                                   .is_whole = true },
                         &view->revocations);
}

static void write_auth(const struct http_node *node, struct http_text *body) {
    struct auth_view_stats view = { 0 };
    struct registry_service_stats registry = { 0 };
    struct registry_silent silent;
    node->auth_stats(node->ctx, &view);
    registry_service_stats(node->registry, &registry);
    registry_service_silent(node->registry, &silent);
    const struct http_sample samples[] = {
        { "auth_entries", "gauge", "Wallets in the authorization cache, summed over workers.",
          view.entry_count },
        { "auth_pinned_entries", "gauge", "Cached wallets with an open connection.",
          view.pinned_count },
        { "auth_misses", "gauge", "Refused wallets in the negative cache.", view.miss_count },
        { "auth_pending_lookups", "gauge", "Unknown wallets being looked up.", view.pending_count },
        { "auth_busy_total", "counter", "Lookups of unknown wallets refused by the rate limit.",
          view.busy_count },
        { "auth_unreadable_total", "counter",
          "Lookups that failed because the registry was unreadable.", view.unreadable_count },
        { "registry_silent_instances", "gauge",
          "Registered KMS instances that have been silent for 10 minutes.", silent.count },
        { "registry_reads_total", "counter", "Batched reads of the registry.",
          registry.read_count },
        { "registry_queued_questions", "gauge", "Queued registry lookups.", registry.queued_count },
        { "registry_lookups_total", "counter", "Registry lookups.", registry.lookup_count },
        { "registry_reused_answers_total", "counter", "Lookups served from a recent result.",
          registry.reused_count },
        { "registry_failed_reads_total", "counter", "Reads of the registry that failed.",
          registry.failed_count },
        { "registry_refused_questions_total", "counter",
          "Lookups refused because the queue was full.", registry.refused_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    write_revocations(&view, body);
}

static void write_server(const struct http_node *node, struct http_text *body) {
    struct rpc_stats *net = malloc(sizeof(*net));
    if (net == NULL) {
        body->failed = true;
        return;
    }
    rpc_server_stats(node->server, net);
    write_net(net, body);
    free(net);
}

void http_write_metrics(struct http_node *node, const struct state_snapshot *now,
                        struct http_text *body) {
    write_node(node, now, body);
    write_degraded(node, now, body);
    write_process(body);
    write_store(node, now, body);
    write_server(node, body);
    write_auth(node, body);
    http_write_tee_key(&now->tee_key, body);
    if (node->legacy_metrics != NULL) {
        node->legacy_metrics(node->ctx, body);
    }
    http_write_replication(node, now, body);
    for (size_t i = 0; i < node->feature_count; i++) {
        const struct feature_slot *slot = &node->features[i];
        const struct feature_report report = { slot->state, node->shared, now, node->now_ms() };
        if (slot->feature->metrics != NULL) {
            slot->feature->metrics(&report, body);
        }
    }
}
