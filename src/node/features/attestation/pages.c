/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the checks of this node's and the other members' attestation documents. */
#include "features/attestation/pages.h"

#include "base/hex.h"
#include "features/attestation/feature.h"
#include "http/html.h"
#include "http/samples.h"

#define MEASUREMENT_TEXT_BYTES (2 + HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES))
/* The page lists so many unverified members. /status lists all. */
#define PAGE_MEMBER_COUNT_MAX 16

/* Empty unless the result is VERIFIED. */
static const char *measurement_of(const struct attest_result *result,
                                  char text[static MEASUREMENT_TEXT_BYTES]) {
    text[0] = '0';
    text[1] = 'x';
    hex_encode((struct span){ result->measurement, sizeof(result->measurement) }, text + 2);
    return result->state == ATTEST_VERIFIED ? text : "";
}

static void count_cb(void *ctx, const struct attest_result *result) {
    size_t *counts = ctx;
    counts[result->state]++;
}

/* ---- /metrics ---- */

static struct attest_members *members_of(const struct feature_report *report) {
    const struct node_attestation *self = report->state;
    return self == NULL ? NULL : self->members;
}

void http_write_attestation(const struct feature_report *report, struct http_text *body) {
    struct attest_members *members = members_of(report);
    size_t counts[ATTEST_STATE_COUNT] = { 0 };
    struct attest_result own = { .state = ATTEST_UNSUPPORTED };
    if (members != NULL) {
        attest_members_own(members, &own);
        attest_members_each(members, counts, count_cb);
    }
    http_metric_head(body, "attestation_own", "gauge",
                     "1 for the result of checking this node's own attestation document.");
    for (size_t i = 0; i < ATTEST_STATE_COUNT; i++) {
        http_text_printf(body, "nova_kms_attestation_own{result=\"%s\"} %d\n",
                         attest_state_name((enum attest_state)i), (int)(own.state == i));
    }
    http_metric_head(body, "attestation_members", "gauge",
                     "Other members, by the result of checking their attestation documents.");
    for (size_t i = 0; i < ATTEST_STATE_COUNT; i++) {
        http_text_printf(body, "nova_kms_attestation_members{result=\"%s\"} %zu\n",
                         attest_state_name((enum attest_state)i), counts[i]);
    }
}

/* ---- /status ---- */

static json_t *result_object(const struct attest_result *result) {
    char wallet[WALLET_TEXT_BYTES];
    char measurement[MEASUREMENT_TEXT_BYTES];
    return json_pack("{s:s,s:s,s:s,s:s,s:s}", "tee_wallet", wallet_format(&result->wallet, wallet),
                     "result", attest_state_name(result->state), "measurement",
                     measurement_of(result, measurement), "failed_step",
                     result->state == ATTEST_FAILED ? attestation_step_name(result->failed) : "",
                     "reason", result->reason);
}

/* Sets the array to NULL when memory is out. */
static void append_cb(void *ctx, const struct attest_result *result) {
    json_t **array = ctx;
    if (*array != NULL && json_array_append_new(*array, result_object(result)) != 0) {
        json_decref(*array);
        *array = NULL;
    }
}

/* Fields of attestation in /status:
 * - own, members: the checks of this node's document and of the other members': `tee_wallet`, `result`, and either
 *   the verified `measurement` or the `failed_step` and `reason` (docs/reference/attestation.md#what-nodes-check) */
json_t *http_attestation_object(const struct feature_report *report) {
    struct attest_members *members = members_of(report);
    if (members == NULL) {
        return json_null();
    }
    struct attest_result own = { .state = ATTEST_PENDING };
    json_t *others = json_array();
    attest_members_own(members, &own);
    attest_members_each(members, &others, append_cb);
    return json_pack("{s:o,s:o}", "own", result_object(&own), "members", others);
}

/* ---- The status page ---- */

struct listing {
    struct arena *arena;
    struct http_text *body;
    enum attest_state state; /* The members to list in this pass. */
    size_t count;
};

static void list_cb(void *ctx, const struct attest_result *result) {
    struct listing *listing = ctx;
    char wallet[WALLET_TEXT_BYTES];
    if (result->state != listing->state) {
        return;
    }
    listing->count++;
    if (listing->count <= PAGE_MEMBER_COUNT_MAX) {
        http_text_printf(listing->body, "%s %s: %s\n", wallet_format(&result->wallet, wallet),
                         attest_state_name(result->state),
                         html_escape(listing->arena, result->reason));
    }
}

static void write_unverified(struct attest_members *members, struct arena *arena,
                             struct http_text *body) {
    static const enum attest_state order[] = { ATTEST_FAILED, ATTEST_UNSUPPORTED, ATTEST_PENDING };
    struct listing listing = { .arena = arena, .body = body };
    http_text_printf(body, "<pre>");
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        listing.state = order[i];
        attest_members_each(members, &listing, list_cb);
    }
    if (listing.count > PAGE_MEMBER_COUNT_MAX) {
        http_text_printf(body, "and %zu more in /status\n", listing.count - PAGE_MEMBER_COUNT_MAX);
    }
    http_text_printf(body, "</pre>");
}

void http_write_attestation_section(struct attest_members *members, struct arena *arena,
                                    struct http_text *body) {
    if (members == NULL) {
        return;
    }
    size_t counts[ATTEST_STATE_COUNT] = { 0 };
    struct attest_result own = { .state = ATTEST_PENDING };
    char measurement[MEASUREMENT_TEXT_BYTES];
    attest_members_own(members, &own);
    attest_members_each(members, counts, count_cb);
    http_text_printf(body, "<h2>Attestation</h2>\n<div class=\"card note\">");
    if (own.state == ATTEST_VERIFIED) {
        http_text_printf(body,
                         "<p>This node has verified its own attestation document. Its measurement "
                         "is:</p><pre>%s</pre>\n",
                         measurement_of(&own, measurement));
    } else {
        http_text_printf(body, "<p>The check of this node's own document %s:</p><pre>%s</pre>\n",
                         own.state == ATTEST_FAILED ? "has failed" : "is pending",
                         html_escape(arena, own.reason));
    }
    const size_t unverified_count =
        counts[ATTEST_PENDING] + counts[ATTEST_FAILED] + counts[ATTEST_UNSUPPORTED];
    http_text_printf(body, "<p>Other members verified: %zu of %zu.</p>", counts[ATTEST_VERIFIED],
                     counts[ATTEST_VERIFIED] + unverified_count);
    if (unverified_count > 0) {
        write_unverified(members, arena, body);
    }
    http_text_printf(body, "</div>\n");
}
