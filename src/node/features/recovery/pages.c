/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the custodians and the state of a recovery in /status, in /metrics and on the status
 * page. */
#include "features/recovery/pages.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "http/html.h"
#include "http/samples.h"

/* Holds a name in which every character is escaped. */
#define NAME_BYTES (2 * CUSTODIAN_NAME_BYTES)
#define LINE_BYTES (128 + CUSTODIAN_COUNT_MAX * (CUSTODIAN_NAME_BYTES + 8))

static bool has(uint32_t bits, uint32_t idx) {
    return (bits >> idx & 1U) != 0;
}

/* ---- /status ---- */

static json_t *custodian_object(const struct recovery_view *view, uint32_t idx) {
    const struct custodian *custodian = &view->custodians->at[idx];
    char recipient[AGE_RECIPIENT_TEXT_BYTES];
    age_recipient_write(&custodian->recipient, recipient);
    return json_pack("{s:I,s:s,s:s,s:b,s:b,s:b}", "number", (json_int_t)idx + 1, "name",
                     custodian->name, "recipient", recipient, "has_fetched",
                     (int)has(view->fetched, idx), "has_given", (int)has(view->given, idx),
                     "was_wrong", (int)has(view->wrong, idx));
}

/* Fields of recovery in /status:
 * - needed: the threshold of custodians; 0 means that the cluster cannot be recovered
 * - custodians: each custodian's `number`, `name`, `recipient`, `has_fetched`, `has_given` and `was_wrong`
 * - is_waiting, collector, given: whether the node waits for shares, which node collects them, and how many have
 *   arrived
 * - is_data_held, hold_id: whether the node awaits a restore, and the id of that loss of data */
json_t *http_recovery_object(const struct feature_report *report) {
    struct recovery_view view;
    recovery_view(report->state, report->now_ms, &view);
    char wallet[WALLET_TEXT_BYTES];
    char hold[HEX_TEXT_BYTES(REPLICA_HOLD_BYTES)];
    json_t *custodians = json_array();
    for (uint32_t i = 0; i < view.custodians->count; i++) {
        if (json_array_append_new(custodians, custodian_object(&view, i)) != 0) {
            json_decref(custodians);
            return NULL;
        }
    }
    hex_encode((struct span){ report->now->replication.hold, REPLICA_HOLD_BYTES }, hold);
    return json_pack(
        "{s:I,s:o,s:b,s:s?,s:I,s:b,s:s?}", "needed", (json_int_t)view.custodians->needed,
        "custodians", custodians, "is_waiting", (int)view.is_waiting, "collector",
        view.is_waiting ? wallet_format(&view.collector, wallet) : NULL, "given",
        (json_int_t)view.collected, "is_data_held", (int)report->now->replication.awaits_restore,
        "hold_id", report->now->replication.awaits_restore ? hold : NULL);
}

/* ---- /metrics ---- */

/* Escapes quotes and backslashes for a Prometheus label value. */
static const char *escape_label(const char *name, char out[static NAME_BYTES]) {
    size_t len = 0;
    for (; *name != '\0'; name++) {
        if (*name == '"' || *name == '\\') {
            out[len++] = '\\';
        }
        out[len++] = *name;
    }
    out[len] = '\0';
    return out;
}

void http_write_recovery(const struct feature_report *report, struct http_text *body) {
    struct recovery_view view;
    recovery_view(report->state, report->now_ms, &view);
    const struct http_sample samples[] = {
        { "recovery_custodians", "gauge",
          "Custodians of the master secret. With 0, it is lost if all nodes stop.",
          view.custodians->count },
        { "recovery_waiting", "gauge",
          "Whether the node is waiting for the custodians' shares of the master secret.",
          view.is_waiting },
        { "recovery_data_held", "gauge",
          "Whether data is missing and awaits a restore, so that only keys are served.",
          report->now->replication.awaits_restore },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
    http_metric_head(body, "recovery_share_fetched", "gauge",
                     "Whether the custodian has proved that they can decrypt their share.");
    for (uint32_t i = 0; i < view.custodians->count && !view.is_waiting; i++) {
        char name[NAME_BYTES];
        http_text_printf(
            body, "nova_kms_recovery_share_fetched{number=\"%" PRIu32 "\",name=\"%s\"} %d\n", i + 1,
            escape_label(view.custodians->at[i].name, name), (int)has(view.fetched, i));
    }
}

/* ---- The summary on the status page ---- */

/* Appends text, which must fit. */
static void add(struct writer *line, const char *text) {
    struct rc rc = write_span(line, span_str(text));
    ASSERT(rc.err == E_OK);
}

static void add_missing(const struct recovery_view *view, struct writer *line) {
    const char *lead = "; not fetched yet: ";
    for (uint32_t i = 0; i < view->custodians->count; i++) {
        if (!has(view->fetched, i)) {
            char number[16];
            (void)snprintf(number, sizeof(number), "%" PRIu32 " ", i + 1);
            add(line, lead);
            add(line, number);
            add(line, view->custodians->at[i].name);
            lead = ", ";
        }
    }
}

const char *http_recovery_line(const struct recovery_view *view, struct arena *arena) {
    char bytes[LINE_BYTES];
    char lead[96];
    struct writer line = { (uint8_t *)bytes, 0, sizeof(bytes) - 1 };
    if (view->custodians->count == 0) {
        return "No custodians: if all nodes stop, all keys are lost";
    }
    (void)snprintf(lead, sizeof(lead),
                   "%" PRIu32 " of %" PRIu32 " custodians can recover the master secret",
                   view->custodians->needed, view->custodians->count);
    add(&line, lead);
    if (!view->is_waiting &&
        !view->is_data_held) { /* Otherwise the records of fetched shares are missing. */
        add_missing(view, &line);
    }
    bytes[line.len] = '\0';
    return html_escape(arena, bytes);
}

/* ---- The notice on the status page ---- */

#define PRINT(...) http_text_printf(out, __VA_ARGS__)

static void write_custodian(const struct recovery_view *view, uint32_t idx, bool is_known,
                            struct arena *arena, struct http_text *out) {
    const char *class = "";
    const char *state = is_known ? "awaited" : "see the collector";
    if (has(view->collected_from, idx)) {
        class = "good";
        state = "submitted";
    } else if (has(view->wrong, idx)) {
        class = "bad";
        state = "share does not match";
    }
    PRINT("<li class=\"%s\"><span>%" PRIu32 " %s</span><span class=\"state\">%s</span></li>\n",
          class, idx + 1, html_escape(arena, view->custodians->at[idx].name), state);
}

static void write_waiting(const struct recovery_notice *notice, struct arena *arena,
                          struct http_text *out) {
    const struct recovery_view *view = notice->view;
    const char *url = html_escape(arena, notice->collector_url);
    char wallet[WALLET_TEXT_BYTES];
    PRINT(
        "<div class=\"card note notice bad\"><p><b>No reachable node has the master secret.</b> ");
    if (wallet_equal(&view->collector, notice->self)) {
        PRINT("This node is the collector: it receives the custodians' shares.");
    } else if (span_has_prefix(span_str(notice->collector_url), SPAN_LIT("https://"))) {
        PRINT("The collector, <a href=\"%s\">%s</a>, receives the custodians' shares.", url, url);
    } else {
        PRINT("The collector, %s, receives the custodians' shares.",
              wallet_format(&view->collector, wallet));
    }
    PRINT("</p>\n<ul>\n");
    for (uint32_t i = 0; i < view->custodians->count; i++) {
        write_custodian(view, i, view->collected == 0 || view->collected_from != 0, arena, out);
    }
    if (view->unlisted_count > 0) {
        PRINT("<li><span>Custodians of a previous list</span><span>%" PRIu32
              " submitted, unverified</span></li>\n",
              view->unlisted_count);
    }
    PRINT("</ul>\n<p>Next, each custodian runs this with their own share, and two independent RPC "
          "servers:</p>\n<pre>novakmsctl recovery give share-N.age --identity KEY-FILE "
          "--chain-rpc URL --chain-rpc URL</pre></div>\n");
}

static void write_restore(const struct state_status_cfg *cfg, struct http_text *out) {
    char registry[WALLET_TEXT_BYTES];
    PRINT(
        "<div class=\"card note notice bad\"><p>If a node with the data still runs, reconnect it: "
        "this node then fetches everything from it. Otherwise, the owner of KMSRegistry restores "
        "the "
        "latest backup:</p>\n<pre>export NOVAKMS_RPC_URL=URL NOVAKMS_CHAIN_ID=%" PRIu64
        " NOVAKMS_KMS_APP_ID=%" PRIu64
        "\nexport NOVAKMS_REGISTRY=%s\nnovakmsctl restore FILE</pre>\n"
        "<p>Only if there is no backup, the owner accepts the loss:</p>\n"
        "<pre>novakmsctl recovery resume</pre></div>\n",
        cfg->chain_id, cfg->kms_app_id, wallet_format(&cfg->app_registry, registry));
}

void http_write_recovery_notice(const struct recovery_notice *notice, struct arena *arena,
                                struct http_text *out) {
    const struct recovery_view *view = notice->view;
    bool is_on_chain =
        notice->cfg->development.secret == NULL && !wallet_is_zero(&notice->cfg->kms_registry);
    if (view->custodians->count == 0 && is_on_chain) {
        PRINT("<div class=\"card note notice warn\"><p><b>This cluster cannot be recovered.</b> "
              "Its build "
              "names no custodians. If all nodes stop, every key is lost, and no backup can be "
              "restored. "
              "List custodians in <code>src/node/keys/custodians.txt</code> and upgrade the nodes "
              "(docs/operators/deployment.md).</p></div>\n");
    }
    if (view->is_waiting) {
        write_waiting(notice, arena, out);
    } else if (view->is_data_held) {
        write_restore(notice->cfg, out);
    }
}
