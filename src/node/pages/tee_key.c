/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the applications that connect without proof of their enclave key, and a runtime whose
 * encryption scheme is unknown. */
#include "pages/tee_key.h"

#include <inttypes.h>
#include <stdio.h>

#include "http/samples.h"

/* 20 digits and a NUL. */
#define NAME_BYTES 21

/* A string, also in JSON: an app id can exceed what JSON readers keep exactly. */
static const char *name_of(const struct state_unproven *app, char name[static NAME_BYTES]) {
    (void)snprintf(name, NAME_BYTES, "%" PRIu64, app->app_id);
    return app->app_id == 0 ? "other" : name;
}

static void write_series(const struct state_tee_key *tee_key, const char *metric, bool is_total,
                         struct http_text *body) {
    for (size_t i = 0; i < tee_key->app_count; i++) {
        const struct state_unproven *app = &tee_key->apps[i];
        char name[NAME_BYTES];
        http_text_printf(body, "nova_kms_%s{app_id=\"%s\"} %" PRIu64 "\n", metric,
                         name_of(app, name), is_total ? app->total_count : app->open_count);
    }
}

void http_write_tee_key(const struct state_tee_key *tee_key, struct http_text *body) {
    const struct http_sample required = { "tee_key_required", "gauge", "NODE_REQUIRE_TEE_KEY.",
                                          tee_key->is_required };
    const struct http_sample unknown = {
        "runtime_scheme_unknown", "gauge",
        "1 if the node does not know its runtime's encryption scheme.",
        tee_key->scheme == STATE_SCHEME_UNKNOWN
    };
    http_write_samples(body, &required, 1);
    http_write_samples(body, &unknown, 1);
    http_metric_head(body, "tee_key_unproven_connections", "gauge",
                     "Open connections that called without proof of their enclave key.");
    write_series(tee_key, "tee_key_unproven_connections", false, body);
    http_metric_head(body, "tee_key_unproven_connections_total", "counter",
                     "Connections that called without proof of their enclave key.");
    write_series(tee_key, "tee_key_unproven_connections_total", true, body);
}

/* Fields of tee_key in /status:
 * - is_required: `NODE_REQUIRE_TEE_KEY`
 * - runtime_scheme: the runtime's encryption scheme (docs/platform/runbooks/runtime-scheme.md)
 * - unproven: the applications that did not prove their enclave key: `app_id` (a string), and `open` and `total`
 *   connections (docs/platform/upgrade.md#require-the-enclave-key) */
json_t *http_tee_key_object(const struct state_tee_key *tee_key) {
    static const char *const schemes[] = { [STATE_SCHEME_UNCHECKED] = "unchecked",
                                           [STATE_SCHEME_KNOWN] = "known",
                                           [STATE_SCHEME_UNKNOWN] = "unknown" };
    json_t *apps = json_array();
    for (size_t i = 0; i < tee_key->app_count; i++) {
        const struct state_unproven *app = &tee_key->apps[i];
        char name[NAME_BYTES];
        json_t *row = json_pack("{s:s,s:I,s:I}", "app_id", name_of(app, name), "open",
                                (json_int_t)app->open_count, "total", (json_int_t)app->total_count);
        if (json_array_append_new(apps, row) != 0) {
            json_decref(apps);
            return NULL;
        }
    }
    return json_pack("{s:b,s:o,s:s}", "is_required", (int)tee_key->is_required, "unproven", apps,
                     "runtime_scheme", schemes[tee_key->scheme]);
}

void http_write_tee_key_notice(const struct state_tee_key *tee_key, struct http_text *body) {
    if (tee_key->scheme == STATE_SCHEME_UNKNOWN) {
        http_text_printf(
            body,
            "<h2>Unknown encryption scheme</h2>\n<div class=\"card note\"><p>This node does not "
            "know how its enclave runtime encrypts. Applications on the same runtime cannot prove "
            "their enclave key, and those on an earlier runtime cannot use this node's HTTP API. "
            "See <code>docs/platform/runbooks/runtime-scheme.md</code>.</p></div>\n");
    }
    if (tee_key->app_count == 0) {
        return;
    }
    http_text_printf(
        body,
        "<h2>Callers without an enclave key</h2>\n<div class=\"card note\"><p>These applications "
        "have connected with a wallet signature alone since this node started. %s</p>\n<pre>",
        tee_key->is_required ? "Their calls were refused."
                             : "<code>NODE_REQUIRE_TEE_KEY=true</code> would refuse their calls.");
    for (size_t i = 0; i < tee_key->app_count; i++) {
        const struct state_unproven *app = &tee_key->apps[i];
        char name[NAME_BYTES];
        http_text_printf(body, "app %s: %" PRIu64 " open, %" PRIu64 " in total\n",
                         name_of(app, name), app->open_count, app->total_count);
    }
    http_text_printf(body, "</pre></div>\n");
}
