/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the members and replication in /status and /metrics. */
#include "pages/replication.h"

#include <inttypes.h>
#include <stdio.h>

#include "http/samples.h"
#include "replica/voters.h"
#include "state/degraded.h"

/* Like r->no_quorum, but a voter whose last pull has failed is missing at once, as for state/degraded.h. */
static void explain_working_quorum(const struct state_replication *r, struct status *why) {
    *why = r->no_quorum;
    if (why->code == STATUS_OK && !r->health.can_write) {
        status_set(why, STATUS_UNAVAILABLE, "only %" PRIu32 " of %" PRIu32 " voters are available",
                   r->health.working_count, r->health.count);
    }
}

/* ---- /status ---- */

/* Fields of cluster.members in /status:
 * - wallet, url: the member
 * - reachable: whether the last pull from the member succeeded, and was recent
 * - in_service: whether the member reports that it serves, while it is reachable
 * - position: the position in the member's log
 * - lag_records, lag_ms: how far this node is behind the member
 * - heard_ms_ago: the time since the last contact
 * - error: why the last pull failed
 * - alarm: whether a record of the member is refused permanently, or data differs after a repair
 *   (docs/operators/runbooks/data-differs.md) */
static json_t *member_object(const struct http_node *node, const struct state_member *member) {
    const struct replica_view *view = &member->view;
    char wallet[WALLET_TEXT_BYTES];
    json_t *heard = view->heard_ms == 0
                        ? json_null()
                        : json_integer((json_int_t)(node->now_ms() - view->heard_ms));
    return json_pack("{s:s,s:s,s:b,s:b,s:I,s:I,s:I,s:o,s:b,s:s}", "wallet",
                     wallet_format(&view->wallet, wallet), "url", member->url, "reachable",
                     (int)view->reachable, "in_service", (int)(view->reachable && view->in_service),
                     "position", (json_int_t)view->position, "lag_records",
                     (json_int_t)view->lag_count, "lag_ms", (json_int_t)view->lag_ms,
                     "heard_ms_ago", heard, "alarm", (int)view->has_alarm, "error", member->error);
}

uint64_t http_silent_read(const struct http_node *node, char stop[static HTTP_STOP_BYTES]) {
    struct registry_silent silent;
    char registry[WALLET_TEXT_BYTES];
    registry_service_silent(node->registry, &silent);
    stop[0] = '\0';
    if (silent.count == 0) {
        return 0;
    }
    char ids[REGISTRY_SILENT_COUNT_MAX * 21 + 1] = "";
    size_t len = 0;
    for (size_t i = 0; i < silent.at_count; i++) {
        len += (size_t)snprintf(ids + len, sizeof(ids) - len, " %" PRIu64, silent.at[i].id);
    }
    (void)snprintf(stop, HTTP_STOP_BYTES, STATE_STOP_FORMAT, ids,
                   wallet_format(&state_status_cfg(node->status)->app_registry, registry));
    return silent.count;
}

static json_t *silent_object(const struct http_node *node) {
    char stop[HTTP_STOP_BYTES];
    uint64_t count = http_silent_read(node, stop);
    return json_pack("{s:I,s:s}", "count", (json_int_t)count, "stop", stop);
}

static json_t *conditional_object(const struct state_replication *r) {
    struct status no_quorum;
    explain_working_quorum(r, &no_quorum);
    const char *reason = replica_agreement_reason(r->agreement);
    reason = reason == NULL && no_quorum.code != STATUS_OK ? no_quorum.text : reason;
    return json_pack("{s:b,s:s?}", "available", reason == NULL, "reason", reason);
}

/* Fields of cluster in /status:
 * - kms_app_id, registry_address: the KMS's app, and the address of `KMSRegistry`
 * - total_instances, unusable_instances: members in the registry, and active instances that are unverified or have
 *   invalid entries
 * - silent_instances: the `count` of silent instances, and the command to `stop` them
 *   (docs/operators/cluster.md#silent-instances)
 * - in_service: whether the node has the data of enough members to serve
 * - seats, reachable: the number of voters, and how many of the other voters are reachable
 * - no_quorum: why QUORUM writes are refused; empty otherwise
 * - conditional_writes: whether they are `available`, and the `reason` if not
 *   (docs/developers/store.md#where-the-guarantee-ends)
 * - durability_resets: durability resets since the start (docs/operators/runbooks/durability-reset.md)
 * - resets: how often the node dropped its data since the start
 * - members: one object for each other member */
json_t *http_cluster_object(const struct http_node *node, const struct state_snapshot *now) {
    const struct state_replication *r = &now->replication;
    json_t *members = json_array();
    for (size_t i = 0; i < r->other_count; i++) {
        if (json_array_append_new(members, member_object(node, &r->others[i])) != 0) {
            json_decref(members);
            return NULL;
        }
    }
    const struct state_status_cfg *cfg = state_status_cfg(node->status);
    char registry[WALLET_TEXT_BYTES];
    return json_pack(
        "{s:I,s:s,s:I,s:I,s:o,s:b,s:I,s:s,s:I,s:I,s:I,s:o,s:o}", "kms_app_id",
        (json_int_t)cfg->kms_app_id, "registry_address",
        wallet_format(&cfg->kms_registry, registry), "total_instances",
        (json_int_t)now->member_count, "unusable_instances", (json_int_t)now->unusable_count,
        "silent_instances", silent_object(node), "in_service", (int)r->in_service, "seats",
        (json_int_t)r->stats.voter_count, "no_quorum", r->no_quorum.text, "reachable",
        (json_int_t)r->stats.reachable_count, "durability_resets",
        (json_int_t)r->stats.durability_reset_count, "resets", (json_int_t)r->stats.reset_count,
        "conditional_writes", conditional_object(r), "members", members);
}

/* ---- /metrics ---- */

/* One labelled value of a metric. */
struct labelled {
    const char *label;
    uint64_t value;
};

static void write_pairs(struct http_text *body, const char *name, const char *help,
                        const struct labelled *pairs, size_t count) {
    http_metric_head(body, name, "counter", help);
    for (size_t i = 0; i < count; i++) {
        http_text_printf(body, "nova_kms_%s{result=\"%s\"} %" PRIu64 "\n", name, pairs[i].label,
                         pairs[i].value);
    }
}
#define WRITE_PAIRS(body, name, help, ...)                                  \
    write_pairs(body, name, help, (const struct labelled[]){ __VA_ARGS__ }, \
                sizeof((const struct labelled[]){ __VA_ARGS__ }) / sizeof(struct labelled))

static void write_results(const struct replica_stats *stats, struct http_text *body) {
    WRITE_PAIRS(body, "replication_pulls_total", "Pulls from members, by result.",
                { "ok", stats->pull_ok_count }, { "failed", stats->pull_failed_count });
    WRITE_PAIRS(body, "replication_digests_total", "Digest comparisons with a member, by result.",
                { "equal", stats->digest_ok_count }, { "different", stats->digest_mismatch_count });
}

static void write_counts(const struct replica_stats *stats, bool in_service,
                         struct http_text *body) {
    const struct http_sample samples[] = {
        { "replication_in_service", "gauge",
          "Whether this node has the data of enough members to serve.", in_service },
        { "replication_members", "gauge", "Other members that count for QUORUM.",
          stats->other_count },
        { "replication_members_reachable", "gauge", "Other members whose last pull succeeded.",
          stats->reachable_count },
        { "replication_dropped_pages_total", "counter", "Replication pages that were discarded.",
          stats->dropped_page_count },
        { "replication_records_total", "counter", "Records received from members.",
          stats->record_count },
        { "replication_applied_records_total", "counter",
          "Received records that changed the store.", stats->applied_count },
        { "replication_received_bytes_total", "counter", "Bytes of keys and ciphertext received.",
          stats->byte_count },
        { "replication_forged_records_total", "counter",
          "Received records that failed authentication.", stats->forged_count },
        { "replication_repairs_total", "counter", "Full pulls after a digest mismatch.",
          stats->repair_count },
        { "replication_restored_total", "counter",
          "Records that this node had lost and received again.", stats->restored_count },
        { "replication_digest_alarms_total", "counter",
          "Digest mismatches that persisted after a repair.", stats->digest_alarm_count },
        { "replication_resets_total", "counter",
          "Times this node dropped its data to synchronize from scratch.", stats->reset_count },
        { "replication_resets_given_total", "counter",
          "Times this node told a member to drop its data.", stats->reset_given_count },
        { "durability_resets_total", "counter",
          "Times this node began to serve without the data of enough members.",
          stats->durability_reset_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
}

static void write_lag(const struct state_replication *r, struct http_text *body) {
    uint64_t count = 0;
    uint64_t lag_ms = 0;
    uint64_t alarm_count = 0;
    for (size_t i = 0; i < r->other_count; i++) {
        const struct replica_view *view = &r->others[i].view;
        count = view->lag_count > count ? view->lag_count : count;
        lag_ms = view->lag_ms > lag_ms ? view->lag_ms : lag_ms;
        alarm_count += view->has_alarm ? 1 : 0;
    }
    const struct http_sample samples[] = {
        { "replication_lag_records", "gauge",
          "Log positions not pulled yet; the maximum over all members.", count },
        { "replication_member_alarms", "gauge",
          "Members with a permanently refused record, or whose data differs after a repair.",
          alarm_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "replication_lag_seconds", "gauge",
                     "How long this node has been behind a member; the maximum over all members.");
    http_text_printf(body, "nova_kms_replication_lag_seconds %" PRIu64 ".%03" PRIu64 "\n",
                     lag_ms / 1000, lag_ms % 1000);
}

static void write_durability(const struct state_durability_stats *stats, struct http_text *body) {
    const struct http_sample failed = { "durability_timeouts_total", "counter",
                                        "Writes whose durability was not met in time.",
                                        atomic_load(&stats->failed_count) };
    http_write_samples(body, &failed, 1);
    http_metric_head(body, "durability_wait_seconds", "histogram",
                     "Time that successful writes waited for acknowledgements.");
    http_write_histogram(body,
                         &(struct http_histogram){ .name = "durability_wait_seconds",
                                                   .label = "",
                                                   .scale = &state_durability_scale },
                         &stats->waits);
}

static void write_conditional(const struct state_snapshot *now, struct http_text *body) {
    const struct consensus_stats *stats = &now->replication.consensus;
    bool is_on = now->replication.agreement == REPLICA_AGREEMENT_ON;
    struct status no_quorum;
    explain_working_quorum(&now->replication, &no_quorum);
    const uint64_t *counts = stats->outcome_counts;
    WRITE_PAIRS(body, "conditional_operations_total",
                "Conditional writes and linearizable reads, by outcome.",
                { "read", counts[CONSENSUS_FOUND] }, { "written", counts[CONSENSUS_WRITTEN] },
                { "refused", counts[CONSENSUS_REFUSED] },
                { "unavailable", counts[CONSENSUS_UNAVAILABLE] },
                { "unknown", counts[CONSENSUS_UNKNOWN] });
    const struct http_sample samples[] = {
        { "conditional_writes_enabled", "gauge",
          "Whether this node has data, a voter set, and no member of an older release.", is_on },
        { "conditional_writes_available", "gauge",
          "Whether conditional writes are enabled and this node reaches a majority of the voters.",
          is_on && no_quorum.code == STATUS_OK },
        { "conditional_retries_total", "counter", "Voting rounds that ended without a result.",
          stats->retry_count },
        { "conditional_finished_total", "counter",
          "Proposals that this node completed under a later ballot.", stats->finished_count },
        { "conditional_pending_proposals", "gauge",
          "Accepted proposals whose record is not known to have arrived.", stats->pending_count },
        { "conditional_mixed_writes_total", "counter",
          "Plain writes that replaced the result of a conditional write.", now->store.mixed_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
}

static void write_secrets(const struct http_node *node, struct http_text *body) {
    struct http_secret_stats stats = { 0 };
    node->secret_stats(node->ctx, &stats);
    WRITE_PAIRS(body, "secret_requests_total",
                "Members' requests for the master secret, by result.",
                { "given", stats.given_count }, { "refused", stats.refused_count },
                { "failed", stats.give_failed_count });
    WRITE_PAIRS(body, "secret_fetches_total",
                "This node's requests for the master secret, by result.",
                { "ok", stats.fetched_count }, { "failed", stats.fetch_failed_count });
}

void http_write_replication(const struct http_node *node, const struct state_snapshot *now,
                            struct http_text *body) {
    const struct state_replication *r = &now->replication;
    write_counts(&r->stats, r->in_service, body);
    write_results(&r->stats, body);
    write_lag(r, body);
    write_durability(node->shared->durability_stats, body);
    write_conditional(now, body);
    write_secrets(node, body);
}
