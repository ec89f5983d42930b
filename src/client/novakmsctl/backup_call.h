/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands about backups share: who signs, calls of BackupService, and what people see. */
#pragma once

#include "formats/backup_claim.h"
#include "novakms/v1/backup.pb-c.h"
#include "novakmsctl/backup.h"
#include "registry/registry.h"

/* A signature, as requests have it. Does not move. */
struct ctl_signed {
    uint8_t bytes[REGISTRY_SIGNATURE_BYTES_MAX];
    Novakms__V1__SignedUntil message;
};
/* Points the message at the first len bytes of out->bytes. */
void ctl_signed_set(struct ctl_signed *out, size_t len, uint64_t until_unix_s);
/* Reads --signature. Returns false after an error message. */
bool ctl_signed_read(const struct ctl_options *o, uint64_t until_unix_s, struct ctl_signed *out);
/* Reads a file for --permission. Returns false after an error message. */
bool ctl_read_permission(const char *path, struct ctl_signed *out);
/* Fills a claim's cluster: KMSRegistry's address comes from the node. */
enum ctl_exit ctl_claim_begin(struct novakms *client, struct backup_claim *claim);
/* Signs a claim with the key of --identity, or with --dev-dir with the node's. */
enum ctl_exit ctl_claim_sign(const struct ctl_options *o, const struct backup_claim *claim,
                             struct ctl_signed *out);
/* Whether there is such a key. */
bool ctl_can_sign(const struct ctl_options *o);
/* How a text that another program signs is shown. */
void ctl_claim_show(const struct backup_claim *claim);

/* Calls a method of BackupService. Gives *answer (free_unpacked), or NULL: then *result says why
 * (novakms_free). */
ProtobufCMessage *ctl_backup_call(struct novakms *client, const char *method,
                                  const ProtobufCMessage *request, struct novakms_result **result);
/* Without --timeout, a transfer allows time for a slow link. 0 means the client's timeout. */
static inline uint32_t ctl_transfer_timeout_ms(const struct ctl_options *o) {
    return o->where.timeout_ms == 0 ? 60000 : 0;
}
/* As ctl_backup_call, but with that timeout, and without a rest before the call. */
ProtobufCMessage *ctl_backup_transfer(const struct ctl_options *o, struct novakms *client,
                                      const char *method, const ProtobufCMessage *request,
                                      struct novakms_result **result);
/* Makes the next call go to another node, and returns true, if tried_count is less than the number of
 * nodes. */
bool ctl_try_next_node(struct novakms *client, uint32_t tried_count);

/* "2026-01-15 10:30:00Z (3 hours ago): 12 apps, 1000 records" */
#define CTL_SUMMARY_BYTES 160
const char *ctl_summary_text(const Novakms__V1__BackupSummary *summary,
                             char text[static CTL_SUMMARY_BYTES]);
/* Shows on a terminal how far it is; not too often. Each call ends with one of total. */
void ctl_progress(const char *what, uint64_t done, uint64_t total);
