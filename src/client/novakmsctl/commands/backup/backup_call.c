/* SPDX-License-Identifier: Apache-2.0 */
/* Calls of BackupService, and the signatures that authorize them. */
#include "novakmsctl/commands/backup/backup_call.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "libnovakms/call/raw.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"

#define REST_FACTOR 2u

/* ---- Calls ---- */

/* Sleeps REST_FACTOR times as long as the last call took, so that the node's other callers come
 * first. */
static void rest(uint64_t worked_us) {
    uint64_t rest_us = REST_FACTOR * worked_us;
    const struct timespec span = { .tv_sec = (time_t)(rest_us / 1000000),
                                   .tv_nsec = (long)(rest_us % 1000000) * 1000 };
    (void)nanosleep(&span, NULL);
}

ProtobufCMessage *ctl_backup_call(struct novakms *client, const char *method,
                                  const ProtobufCMessage *request, struct novakms_result **result) {
    static uint64_t worked_us;
    const struct client_raw raw = { .service = &novakms__v1__backup_service__descriptor,
                                    .method = method,
                                    .request = request };
    rest(worked_us);
    uint64_t began_us = clock_mono_us();
    ProtobufCMessage *answer = ctl_signed_call(client, &raw, result);
    worked_us = clock_mono_us() - began_us;
    return answer;
}

ProtobufCMessage *ctl_backup_transfer(const struct ctl_options *o, struct novakms *client,
                                      const char *method, const ProtobufCMessage *request,
                                      struct novakms_result **result) {
    const struct client_raw raw = { .service = &novakms__v1__backup_service__descriptor,
                                    .method = method,
                                    .request = request,
                                    .timeout_ms = ctl_transfer_timeout_ms(o) };
    return ctl_signed_call(client, &raw, result);
}

bool ctl_try_next_node(struct novakms *client, uint32_t tried_count) {
    bool has_more = tried_count < client_server_count(client);
    if (has_more) {
        client_skip_server(client);
    }
    return has_more;
}

/* ---- Signatures ---- */

enum ctl_exit ctl_claim_begin(struct novakms *client, struct backup_claim *claim) {
    struct ctl_app cluster = { 0 };
    const enum ctl_exit code = ctl_cluster_find(client, &cluster);
    *claim = (struct backup_claim){ .chain_id = client_chain_id(client),
                                    .kms_registry = cluster.kms_registry };
    return code;
}

/* ---- Output ---- */

static const char *age_text(uint64_t unix_ms, char text[static 32]) {
    uint64_t now_ms = clock_unix_ms();
    uint64_t age_s = now_ms > unix_ms ? (now_ms - unix_ms) / 1000 : 0;
    static const struct {
        uint64_t s;
        const char *name;
    } units[] = { { 86400, "day" }, { 3600, "hour" }, { 60, "minute" }, { 1, "second" } };
    size_t i = 0;
    while (i < 3 && age_s < 2 * units[i].s) {
        i++;
    }
    uint64_t count = age_s / units[i].s;
    (void)snprintf(text, 32, "%" PRIu64 " %s%s ago", count, units[i].name, count == 1 ? "" : "s");
    return text;
}

const char *ctl_summary_text(const Novakms__V1__BackupSummary *summary,
                             char text[static CTL_SUMMARY_BYTES]) {
    char date[CLOCK_TEXT_BYTES];
    char age[32];
    char generation[32] = "";
    if (summary->newest_generation != 0) {
        (void)snprintf(generation, sizeof(generation), ", generation %" PRIu32,
                       summary->generation);
    }
    (void)snprintf(text, CTL_SUMMARY_BYTES, "%s (%s): %" PRIu64 " app%s, %" PRIu64 " record%s%s",
                   clock_text(summary->unix_ms / 1000, date), age_text(summary->unix_ms, age),
                   summary->apps, summary->apps == 1 ? "" : "s", summary->records,
                   summary->records == 1 ? "" : "s", generation);
    return text;
}

void ctl_progress(const char *what, uint64_t done, uint64_t total) {
    static unsigned shown = UINT_MAX;
    const unsigned percent = done >= total ? 100 : (unsigned)((double)done * 100 / (double)total);
    if (percent != shown && isatty(STDERR_FILENO) != 0) {
        /* The cursor returns to the start, so that a message replaces the line. */
        (void)fprintf(stderr, "%s: %u %% %s", what, percent, done < total ? "\r" : "\n");
    }
    shown = done < total ? percent : UINT_MAX;
}
