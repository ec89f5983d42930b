/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a takeover's lost and conflicting records by application and reason, and serializes the
 * counts. */
#include "takeover/findings.h"

const char *takeover_reason_name(enum takeover_reason reason) {
    static const char *const names[] = {
#define REASON_NAME(name, text) text,
        TAKEOVER_REASON_MAP(REASON_NAME)
#undef REASON_NAME
    };
    ASSERT(reason < TAKEOVER_REASON_COUNT);
    return names[reason];
}

/* Returns true if the row exists. *idx is its place in either case. */
static bool find(const struct takeover_findings *findings, uint64_t app_id,
                 enum takeover_reason reason, size_t *idx) {
    for (*idx = 0; *idx < findings->count; (*idx)++) {
        const struct takeover_finding *row = &findings->at[*idx];
        if (row->app_id > app_id || (row->app_id == app_id && row->reason >= reason)) {
            return row->app_id == app_id && row->reason == reason;
        }
    }
    return false;
}

void takeover_findings_add(struct takeover_findings *findings, uint64_t app_id,
                           enum takeover_reason reason) {
    size_t idx = 0;
    /* The last rows are reserved for app 0, so that every record is counted. */
    if (findings->count >= TAKEOVER_FINDING_COUNT_MAX - TAKEOVER_REASON_COUNT &&
        !find(findings, app_id, reason, &idx)) {
        app_id = 0;
    }
    if (!find(findings, app_id, reason, &idx)) {
        ASSERT(findings->count < TAKEOVER_FINDING_COUNT_MAX);
        for (size_t i = findings->count++; i > idx; i--) {
            findings->at[i] = findings->at[i - 1];
        }
        findings->at[idx] = (struct takeover_finding){ app_id, reason, 0 };
    }
    findings->at[idx].record_count++;
}

uint64_t takeover_findings_losses(const struct takeover_findings *findings,
                                  struct takeover_findings *out) {
    uint64_t record_count = 0;
    out->count = 0;
    for (size_t i = 0; i < findings->count; i++) {
        if (findings->at[i].reason != TAKEOVER_WALLET_CONFLICT) {
            out->at[out->count++] = findings->at[i];
            record_count += findings->at[i].record_count;
        }
    }
    return record_count;
}

RC takeover_findings_write(const struct takeover_findings *findings, struct writer *w) {
    TRY(write_u8(w, (uint8_t)findings->count));
    for (size_t i = 0; i < findings->count; i++) {
        TRY(write_u64(w, findings->at[i].app_id));
        TRY(write_u8(w, (uint8_t)findings->at[i].reason));
        TRY(write_u32(w, findings->at[i].record_count));
    }
    return OK;
}

RC takeover_findings_read(struct reader *r, struct takeover_findings *out) {
    uint8_t count = 0;
    TRY(read_u8(r, &count));
    ENSURE(count <= TAKEOVER_FINDING_COUNT_MAX, MALFORMED);
    for (out->count = 0; out->count < count; out->count++) {
        struct takeover_finding *row = &out->at[out->count];
        uint8_t reason = 0;
        TRY(read_u64(r, &row->app_id));
        TRY(read_u8(r, &reason));
        ENSURE(reason < TAKEOVER_REASON_COUNT, MALFORMED);
        row->reason = reason;
        TRY(read_u32(r, &row->record_count));
    }
    return OK;
}
