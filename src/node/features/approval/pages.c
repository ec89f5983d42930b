/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the approvals and the waiting members as of the last review (pages.h). */
#include "features/approval/pages.h"

#include "base/hex.h"
#include "features/approval/admission.h"
#include "http/samples.h"

static json_t *measurement_json(const uint8_t measurement[static APPROVAL_MEASUREMENT_BYTES]) {
    char text[2 + HEX_TEXT_BYTES(APPROVAL_MEASUREMENT_BYTES)] = "0x";
    hex_encode((struct span){ measurement, APPROVAL_MEASUREMENT_BYTES }, text + 2);
    return json_string(text);
}

static json_t *tally_json(const struct admission_summary *summary, uint32_t idx) {
    const struct approval_tally *tally = &summary->tallies[idx];
    uint64_t until_s = tally->approved_until_unix_s;
    return json_pack("{s:o,s:I,s:o}", "measurement", measurement_json(tally->measurement),
                     "custodians", (json_int_t)tally->count, "approved_until",
                     until_s == 0 ? json_null() : json_integer((json_int_t)until_s));
}

static json_t *waiting_json(const struct admission_summary *summary, uint32_t idx) {
    const struct admission_waiting *waiting = &summary->waiting[idx];
    char wallet[WALLET_TEXT_BYTES];
    return json_pack("{s:s,s:o}", "wallet", wallet_format(&waiting->wallet, wallet), "measurement",
                     measurement_json(waiting->measurement));
}

static json_t *array_of(const struct admission_summary *summary, uint32_t count,
                        json_t *(*item_cb)(const struct admission_summary *, uint32_t)) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < count && i < ADMISSION_SHOWN_COUNT_MAX; i++) {
        if (json_array_append_new(array, item_cb(summary, i)) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

/* Fields of approval in /status:
 * - threshold: how many custodians must approve new code
 * - admitted_count: the other listed members that this node admits
 * - waiting_count, waiting: listed members that have proved other code; the `wallet` and `measurement` of the first
 *   16
 * - approval_count, approvals: measurements that some custodian approves; the `measurement`, number of `custodians`
 *   and `approved_until` of the first 16 */
json_t *http_approval_object(const struct feature_report *report) {
    struct admission *admission = report->state;
    struct admission_summary s;
    if (admission == NULL) {
        return json_null();
    }
    admission_summary(admission, &s);
    return json_pack(
        "{s:I,s:I,s:I,s:o,s:I,s:o}", "threshold", (json_int_t)s.threshold, "admitted_count",
        (json_int_t)s.admitted_count, "waiting_count", (json_int_t)s.waiting_count, "waiting",
        array_of(&s, s.waiting_count, waiting_json), "approval_count", (json_int_t)s.tally_count,
        "approvals", array_of(&s, s.tally_count, tally_json));
}

void http_write_approval(const struct feature_report *report, struct http_text *body) {
    struct admission *admission = report->state;
    struct admission_summary s = { 0 };
    if (admission != NULL) {
        admission_summary(admission, &s);
    }
    const struct http_sample samples[] = {
        { "approval_threshold", "gauge",
          "Custodians who must approve new code; 0 if the build does not require approval.",
          s.threshold },
        { "approval_measurements", "gauge", "Measurements that a threshold approves now.",
          s.approved_count },
        { "approval_admitted_members", "gauge",
          "Other listed members that this node admits to voting and replication.",
          s.admitted_count },
        { "approval_waiting_members", "gauge",
          "Listed members that have proved other code, and are not admitted.", s.waiting_count },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
}
