/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the chain sources by their host names. Their URLs may contain API keys. */
#include "features/chain_sources/feature.h"

#include <inttypes.h>
#include <stdlib.h>

#include "ethereum/sources.h"
#include "http/samples.h"

struct logged {
    struct sources *sources;
    enum sources_state states[SOURCES_COUNT_MAX];
};

static RC init_cb(struct feature_env *env, void **state) {
    struct logged *logged = calloc(1, sizeof(*logged));
    ENSURE(logged != NULL, NOMEM);
    logged->sources = env->shared.sources;
    *state = logged;
    return OK;
}

static void tick_cb(void *state, uint64_t now_ms) {
    (void)now_ms;
    struct logged *logged = state;
    struct sources_report at[SOURCES_COUNT_MAX];
    const size_t count = sources_report(logged->sources, at);
    for (size_t i = 0; i < count; i++) {
        if (at[i].state != logged->states[i]) {
            logged->states[i] = at[i].state;
            /* Event registry.source: A chain source has a new `state`. See
             * docs/reference/chain-sources.md#states. */
            log_line(at[i].state == SOURCES_OK ? LOG_INFO : LOG_WARN, "registry.source",
                     "host=%s state=%s reason=\"%s\"", at[i].host, sources_state_name(at[i].state),
                     at[i].detail);
        }
    }
}

/* Fields of chain_sources in /status:
 * - host, state, detail, head_block: for each source, its state (docs/reference/chain-sources.md#states), what is
 *   wrong, and the newest block that it has reported. The list is empty if the node reads Helios. */
static json_t *status_cb(const struct feature_report *report) {
    struct sources_report at[SOURCES_COUNT_MAX];
    const size_t count = sources_report(report->shared->sources, at);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        const json_int_t block =
            at[i].head_block > INT64_MAX ? INT64_MAX : (json_int_t)at[i].head_block;
        json_t *item =
            json_pack("{s:s,s:s,s:s,s:I}", "host", at[i].host, "state",
                      sources_state_name(at[i].state), "detail", at[i].detail, "head_block", block);
        if (json_array_append_new(list, item) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

#define METRIC_COUNT 4

static struct http_sample sample_of(const struct sources_report *source, size_t idx) {
    const struct http_sample samples[METRIC_COUNT] = {
        { "chain_source_up", "gauge",
          "1 if the chain source responds and agrees with the majority.",
          source->state == SOURCES_OK },
        { "chain_source_requests_total", "counter",
          "JSON-RPC calls sent to the chain source. Each call of a batch counts.",
          source->request_count },
        { "chain_source_failures_total", "counter",
          "Requests for which the chain source had no usable response.", source->failure_count },
        { "chain_source_disagreements_total", "counter",
          "Responses of the chain source that contradicted the majority.",
          source->disagreement_count },
    };
    return samples[idx];
}

static void metrics_cb(const struct feature_report *report, struct http_text *body) {
    struct sources_report at[SOURCES_COUNT_MAX] = { 0 };
    const size_t count = sources_report(report->shared->sources, at);
    for (size_t k = 0; k < METRIC_COUNT; k++) {
        const struct http_sample metric = sample_of(&at[0], k);
        http_metric_head(body, metric.name, metric.type, metric.help);
        for (size_t i = 0; i < count; i++) {
            http_text_printf(body, "nova_kms_%s{source=\"%s\"} %" PRIu64 "\n", metric.name,
                             at[i].host, sample_of(&at[i], k).value);
        }
    }
}

const struct feature feature_chain_sources = {
    .init = init_cb,
    .tick = tick_cb,
    .close = free,
    .status_name = "chain_sources",
    .status = status_cb,
    .metrics = metrics_cb,
};
