/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a node's responses and pages (responses.h). What a release does not report stays unknown. */
#include "novakmsctl/commands/doctor/responses.h"

#include <inttypes.h>
#include <string.h>

#include "base/json.h"
#include "base/text.h"
#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/common/output.h"
#include "wire/released.h"

#define HASH_BYTES 32
/* Leaves room for arithmetic. */
#define NUMBER_MAX (UINT64_MAX / 128)

static void judge(struct ctl_instance *node, enum ctl_topic topic, bool fails) {
    node->verdicts[topic] = fails ? CTL_FAILS : CTL_PASSES;
}

static void mark(struct ctl_instance *node, unsigned trait, bool holds) {
    node->traits |= holds ? trait : 0;
}

/* A custodian may have lost their key since an older report. */
#define READY_AGE_S_MAX 86400u

static struct span span_of(ProtobufCBinaryData bytes) {
    return (struct span){ bytes.data, bytes.len };
}

/* ---- Calls ---- */

static void add_name(char names[static STATUS_TEXT_BYTES], const Novakms__V1__Custodian *c) {
    ctl_append(names, STATUS_TEXT_BYTES, "%s%s (share %" PRIu32 ")", names[0] == '\0' ? "" : ", ",
               c->name, c->number);
}

static void note_readiness(struct ctl_instance *node,
                           const Novakms__V1__GetRecoveryResponse *state) {
    if (!state->reports_readiness) {
        node->verdicts[TOPIC_ROTATION_DUE] = node->verdicts[TOPIC_NOT_READY] = CTL_NOT_REPORTED;
        return;
    }
    judge(node, TOPIC_ROTATION_DUE, state->has_former_custodian);
    for (size_t i = 0; i < state->n_custodians; i++) {
        const Novakms__V1__Custodian *c = state->custodians[i];
        if (c->has_fetched && c->ready_version == node->version_id) {
            node->ready_count += c->ready_age_s <= READY_AGE_S_MAX ? 1 : 0;
        } else if (c->has_fetched) {
            add_name(c->ready_version == 0 ? node->unsynced : node->outdated, c);
        }
    }
}

static void note_recovery(struct ctl_instance *node,
                          const Novakms__V1__GetRecoveryResponse *state) {
    mark(node, IS_STRANDED | HAS_SECRET, state->is_stranded);
    mark(node, AWAITS_SHARES, state->is_waiting);
    mark(node, AWAITS_RESTORE, state->is_data_held);
    mark(node, REQUIRES_APPROVAL, state->requires_approval);
    mark(node, HAS_RECOVERED, state->is_recovered);
    note_readiness(node, state);
    node->threshold = state->needed;
    node->custodian_count = (uint32_t)state->n_custodians;
    for (size_t i = 0; i < state->n_custodians; i++) {
        const Novakms__V1__Custodian *c = state->custodians[i];
        const bool has_given = c->has_given && !c->was_wrong;
        node->fetched_count += c->has_fetched ? 1 : 0;
        node->pending_count += c->has_fetched_pending ? 1 : 0;
        node->given_count += has_given ? 1 : 0;
        if (state->is_waiting ? !has_given : !c->has_fetched) {
            add_name(node->awaited, c);
        }
    }
    if (state->generations != NULL) {
        node->generation = state->generations->newest;
        node->missing_generation = state->generations->missing;
        mark(node, IS_STRICT, state->generations->is_strict);
        if (state->generations
                ->is_strict) { /* Voided entries are listed too, but follow the newest. */
            judge(node, TOPIC_DETACHED_MISSING,
                  state->generations->n_skipped > 0 &&
                      state->generations->skipped[0] < node->generation);
        }
        judge(node, TOPIC_ROTATION, state->generations->pending != 0);
    }
}

static void note_status(struct ctl_instance *node, const Novakms__V1__GetStatusResponse *status) {
    text_copy(status->version, node->release, sizeof(node->release));
    text_copy(status->reason, node->reason, sizeof(node->reason));
    static const uint8_t none[HASH_BYTES] = { 0 }; /* What a node without the secret reports. */
    if (status->master_secret_hash.len == HASH_BYTES &&
        !span_equal(span_of(status->master_secret_hash), (struct span){ none, HASH_BYTES })) {
        node->traits |= HAS_SECRET;
        (void)ctl_hex_text(span_of(status->master_secret_hash), node->secret_hash);
        text_copy(status->secret_origin, node->secret_origin, sizeof(node->secret_origin));
        if (status->secret_giver.len == WALLET_BYTES) {
            memcpy(node->secret_giver.bytes, status->secret_giver.data, WALLET_BYTES);
        }
    }
    mark(node, IS_WORKING,
         status->serving && ctl_instance_is(node, IS_MEMBER | HAS_SECRET, AWAITS_RESTORE));
    const char *cause = status->cause[0] != '\0' ? status->cause : released_cause(status->reason);
    mark(node, AWAITS_APPROVAL, strcmp(cause, "approval_required") == 0);
    const bool is_blind = strcmp(cause, "chain_unknown") == 0;
    mark(node, IS_STRANDED,
         ctl_instance_is(node, HAS_SECRET, AWAITS_RESTORE) &&
             (is_blind || !ctl_instance_is(node, IS_MEMBER, 0)));
    judge(node, TOPIC_FORMER_SECRET, status->n_former_secret_hashes > 0);
    if (ctl_instance_is(node, IS_WORKING, 0)) {
        judge(node, TOPIC_ROTATION_OFF, status->generations_contract.len == 0);
        judge(node, TOPIC_APPROVAL_OFF, !ctl_instance_is(node, REQUIRES_APPROVAL, 0));
    }
    for (size_t i = 0; i < status->n_degraded; i++) {
        const Novakms__V1__Degradation *d = status->degraded[i];
        mark(node, LACKS_MAJORITY, strcmp(d->cause, "majority_lost") == 0);
        const bool is_halted = strcmp(d->cause, "chain_halted") == 0;
        if (is_halted) {
            judge(node, TOPIC_CHAIN_HALTED, true);
        }
        if (is_halted || strcmp(d->cause, "chain_stale") == 0) {
            judge(node, TOPIC_CHAIN_STALE, true);
        }
        if (strcmp(d->cause, "odyn_unreachable") == 0) {
            judge(node, TOPIC_ODYN_UNREACHABLE, true);
        }
        ctl_append(node->reason, sizeof(node->reason), "%s%s", i == 0 ? "" : " ", d->detail);
    }
}

static void note_sources(struct ctl_instance *node, const Novakms__V1__GetStatusResponse *status) {
    for (size_t i = 0; i < status->n_chain_sources && i < SOURCES_COUNT_MAX; i++) {
        const Novakms__V1__ChainSource *from = status->chain_sources[i];
        struct ctl_source *to = &node->sources[i];
        text_copy(from->host, to->host, sizeof(to->host));
        text_copy(from->state, to->state, sizeof(to->state));
        text_copy(from->detail, to->detail, sizeof(to->detail));
        to->head_block = from->head_block;
        node->source_count = i + 1;
    }
    if (ctl_instance_is(node, IS_WORKING, 0)) {
        judge(node, TOPIC_SOURCES_OFF, node->source_count == 0);
    }
}

static void note_voters(struct ctl_instance *node, const Novakms__V1__VoterReport *report) {
    if (report == NULL || report->n_voters > CTL_VOTER_COUNT_MAX) {
        return;
    }
    for (size_t i = 0; i < report->n_voters; i++) {
        if (report->voters[i].len != WALLET_BYTES) {
            return;
        }
        memcpy(node->voter_wallets[i].bytes, report->voters[i].data, WALLET_BYTES);
    }
    node->voter_wallet_count = report->n_voters;
    mark(node, IS_VOTING, report->is_voting);
    mark(node, REACHES_ALL, report->reaches_all);
}

void ctl_note_attestation(struct ctl_survey *s, size_t idx, enum ctl_topic topic, bool passes) {
    struct ctl_instance *node = &s->at[idx];
    /* attestation-missing alone accepts an old release, and must not disown a node whose state is unknown. */
    const bool is_accepted = s->ignores[topic] && (s->ignores[TOPIC_ATTESTATION_FAILED] ||
                                                   !ctl_instance_is(node, IS_OPAQUE, 0));
    judge(node, topic, !passes);
    mark(node, IS_TRUSTED, passes || is_accepted);
}

void ctl_note_calls(struct ctl_survey *s, size_t idx, const Novakms__V1__GetStatusResponse *status,
                    const Novakms__V1__GetRecoveryResponse *recovery,
                    const struct wallet *kms_registry) {
    struct ctl_instance *node = &s->at[idx];
    if (recovery != NULL) {
        note_recovery(node, recovery);
        judge(node, TOPIC_CONTRACT,
              !span_equal(span_of(recovery->kms_registry), wallet_span(kms_registry)));
    } else {
        node->verdicts[TOPIC_CONTRACT] = CTL_NOT_REPORTED;
    }
    note_status(node, status);
    note_sources(node, status);
    note_voters(node, status->voter_report);
    node->refuses_export = status->cause[0] != '\0' && recovery != NULL && !recovery->is_stranded;
    for (size_t i = 0; i < status->n_live_members; i++) {
        const size_t other = ctl_find_wallet(s, span_of(status->live_members[i]->wallet));
        if (other < s->count) {
            s->at[other].traits |= IS_HEARD | IS_SEEN_ALIVE;
        }
    }
}

/* ---- Generations. A higher number does not imply a lower one, which may have been skipped. ---- */

static bool has_side_generation(const rotation_view *view) {
    for (size_t i = 0; i < view->n_held; i++) {
        const Novakms__V1__HeldGeneration *held = view->held[i];
        if ((held->is_used || held->is_on_chain) && !ctl_line_has(view, held)) {
            return true;
        }
    }
    return false;
}

static void note_newest(struct ctl_instance *node, const rotation_view *view) {
    if (view == NULL || view->generations_contract.len == 0) {
        return;
    }
    struct span hash = span_of(view->master_secret_hash);
    bool is_confirmed = true;
    bool has_left = false;
    for (size_t i = 0; i < view->n_held; i++) {
        if (view->held[i]->is_used) {
            hash = span_of(view->held[i]->entry->hash);
            is_confirmed = view->held[i]->is_on_chain;
            has_left = has_left || !is_confirmed;
        }
    }
    judge(node, TOPIC_OFF_CHAIN, has_left);
    if (is_confirmed && hash.len == HASH_BYTES) {
        (void)ctl_hex_text(hash, node->generation_hash);
    }
}

/* An entry may be reviewed only once the owner has skipped it, or the custodians have voided it. A detached generation
 * of the running build stays, even if this node lacks it. */
static void note_next_rule(struct ctl_instance *node, const rotation_view *view) {
    struct custody_rule rule = { 0 };
    if (view == NULL || !view->is_complete || view->n_missing > 0 ||
        view->master_secret_hash.len != HASH_BYTES) {
        return;
    }
    (void)ctl_rule_of_view(view, &rule);
    const Novakms__V1__HeldGeneration *newest = ctl_newest_held(view);
    memcpy(rule.pin, newest == NULL ? view->master_secret_hash.data : newest->entry->hash.data,
           HASH_BYTES);
    rule.review.last_entry = view->entry_count;
    for (size_t i = 0; i < view->n_held; i++) {
        const Novakms__V1__HeldGeneration *held = view->held[i];
        if (held->is_used != held->is_on_chain ||
            (held->is_used && !ctl_line_has(view, held) &&
             !ctl_rule_detach(&rule, held->entry->hash.data))) {
            return;
        }
    }
    node->next_rule = rule;
}

void ctl_note_generations(struct ctl_survey *s,
                          const Novakms__V1__GetRotationResponse *const views[]) {
    for (size_t i = 0; i < s->count; i++) {
        struct ctl_instance *node = &s->at[i];
        note_newest(node, views[i]);
        note_next_rule(node, views[i]);
        if (views[i] != NULL && views[i]->strict != NULL) {
            judge(node, TOPIC_VOIDED,
                  views[i]->strict->blocking_entry != 0 &&
                      views[i]->strict->last_voided_entry != 0);
        }
        node->has_side_generation =
            views[i] == NULL ? node->generation > 1 : has_side_generation(views[i]);
        for (size_t k = 0; k < s->count; k++) {
            const bool is_unknown = views[i] == NULL && node->generation > 0;
            node->lines[k] =
                (uint8_t)(is_unknown ? CTL_LINES_UNKNOWN : ctl_lines_compare(views[i], views[k]));
            if (is_unknown || !ctl_holds_all(views[k], views[i])) {
                ctl_set_add(&node->lacking, k);
            }
        }
    }
}

/* ---- /metrics ---- */

/* Reads the integer part of the metric nova_kms_NAME, which has no labels. */
static bool read_metric(struct span metrics, const char *name, uint64_t *out) {
    char start[96] = "";
    ctl_append(start, sizeof(start), "\nnova_kms_%s ", name);
    const struct span found = text_find(metrics, start);
    const size_t from = strlen(start);
    size_t end = from;
    while (end < found.len && found.ptr[end] != '\n' && found.ptr[end] != '.') {
        end++;
    }
    return end < found.len &&
           bytes_parse_decimal((struct span){ found.ptr + from, end - from }, NUMBER_MAX, out)
                   .err == E_OK;
}

/* A check fails if the metric is above the limit, which is in percent of `whole` if that is not NULL. */
static const struct limit {
    enum ctl_topic topic;
    const char *metric;
    uint64_t limit;
    const char *whole;
    bool is_minimum; /* It fails below the limit instead. */
} limits[] = {
    { TOPIC_STORE_FILLING, "store_bytes", 80, "store_limit_bytes", false },
    { TOPIC_APP_FILLING, "store_app_bytes_peak", 80, "store_app_limit_bytes", false },
    { TOPIC_WRITERS_FILLING, "store_writers", 12000, NULL, false },
    { TOPIC_MEMORY_LOW, "memory_available_bytes", 10, "memory_total_bytes", true },
    { TOPIC_LAG, "replication_lag_seconds", 30, NULL, false },
    { TOPIC_DATA_DIFFERS, "replication_member_alarms", 0, NULL, false },
    { TOPIC_DETACHED, "rotation_detached_generation", 0, NULL, false },
    { TOPIC_GENERATIONS_UNREADABLE, "rotation_contract_unreadable", 0, NULL, false },
    { TOPIC_RUNTIME_SCHEME, "runtime_scheme_unknown", 0, NULL, false },
    { TOPIC_BACKUP_DUE, "backup_predates_restore", 0, NULL, false },
    { TOPIC_BACKUP_RETIRED, "backup_predates_rotation", 0, NULL, false },
    { TOPIC_TEE_KEY, "tee_key_required", 1, NULL, true },
};

static void note_metrics(struct ctl_instance *node, struct span metrics) {
    uint64_t value = 0;
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        const struct limit *row = &limits[i];
        uint64_t whole = 100;
        node->verdicts[row->topic] = CTL_NOT_REPORTED;
        if (read_metric(metrics, row->metric, &value) &&
            (row->whole == NULL || read_metric(metrics, row->whole, &whole))) {
            judge(node, row->topic,
                  row->is_minimum ? 100 * value < row->limit * whole
                                  : 100 * value > row->limit * whole);
        }
    }
    /* A build without the takeover lacks this metric. */
    judge(node, TOPIC_TAKEOVER, read_metric(metrics, "takeover_under_way", &value) && value > 0);
    (void)read_metric(metrics, "store_limit_bytes", &node->store_bytes_max);
    mark(node, REPORTS_BACKUPS,
         read_metric(metrics, "backup_timestamp_seconds", &node->backup_unix_s) &&
             read_metric(metrics, "backup_permission_expiry_timestamp_seconds",
                         &node->permission_unix_s));
    /* Every release reports replication, and all but 0.1 report backups. The release comes over the node's own
     * TLS connection, so whoever removes a metric cannot pass the node off as older. */
    judge(node, TOPIC_NO_PAGES,
          node->verdicts[TOPIC_LAG] == CTL_NOT_REPORTED ||
              node->verdicts[TOPIC_DATA_DIFFERS] == CTL_NOT_REPORTED ||
              (!ctl_instance_is(node, REPORTS_BACKUPS, 0) &&
               !span_has_prefix(span_str(node->release), SPAN_LIT("0.1."))));
}

/* ---- /status ---- */

static size_t find_named(const struct ctl_survey *s, const json_t *object, const char *field) {
    const char *text = json_string_value(json_object_get(object, field));
    struct wallet wallet;
    if (text == NULL || text_read_wallet(span_str(text), &wallet).err != E_OK) {
        return s->count;
    }
    return ctl_find_wallet(s, wallet_span(&wallet));
}

void ctl_note_pages(struct ctl_survey *s, size_t idx, struct span status, struct span metrics) {
    struct ctl_instance *node = &s->at[idx];
    json_auto_t *page = NULL;
    char error[JSON_ERROR_BYTES];
    uint64_t serving = 0;
    const bool is_json =
        status.len > 0 && json_parse(status, CTL_PAGE_BYTES_MAX, &page, error).err == E_OK;
    const json_t *cluster = json_object_get(page, "cluster");
    const json_t *members = json_object_get(cluster, "members");
    const bool is_valid = is_json && json_is_array(members) &&
                          read_metric(metrics, "serving", &serving) &&
                          find_named(s, json_object_get(page, "node"), "tee_wallet") == idx;
    judge(node, TOPIC_NO_PAGES, !is_valid);
    if (!is_valid) {
        return;
    }
    node->traits |= HAS_PAGES;
    note_metrics(node, metrics);
    if (node->generation_hash[0] != '\0') {
        const char *pin =
            json_string_value(json_object_get(json_object_get(page, "rotation"), "pinned_hash"));
        judge(node, TOPIC_PIN, pin == NULL || strcmp(pin, node->generation_hash) != 0);
    }
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const size_t other = find_named(s, member, "wallet");
        if (other < s->count && json_is_true(json_object_get(member, "reachable"))) {
            ctl_set_add(&node->reaches, other);
            s->at[other].traits |= IS_HEARD;
        }
    }
    node->voter_count = (uint64_t)json_integer_value(json_object_get(cluster, "seats"));
    node->reachable_count =
        node->voter_count == 0
            ? node->reaches.count
            : (uint64_t)json_integer_value(json_object_get(cluster, "reachable"));
    if (json_object_get(page, "degraded") == NULL) { /* Releases up to 0.2.0. */
        const uint64_t count =
            node->voter_count != 0 ? node->voter_count : json_array_size(members) + 1;
        mark(node, LACKS_MAJORITY, node->reachable_count < count / 2);
        if (node->verdicts[TOPIC_CHAIN_STALE] != CTL_FAILS) {
            node->verdicts[TOPIC_CHAIN_STALE] = CTL_NOT_REPORTED;
        }
    }
}
