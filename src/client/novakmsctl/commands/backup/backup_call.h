/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the backup, restore and permit commands: signing, calls of BackupService, and progress
 * output. A claim is the text that authorizes one of these operations once it is signed. */
#pragma once

#include "formats/backup_claim.h"
#include "novakmsctl/commands/backup/backup.h"
#include "novakmsctl/signing/authorize.h"

/* Initializes a claim with the chain id and with KMSRegistry's address, which it asks the node
 * for. */
enum ctl_exit ctl_claim_begin(struct novakms *client, struct backup_claim *claim);

/* Calls a method of BackupService, after a pause that leaves the node time for other callers.
 * Returns the response, which the caller frees with protobuf_c_message_free_unpacked, or NULL with
 * the error in *result. The caller always frees *result with novakms_free. */
ProtobufCMessage *ctl_backup_call(struct novakms *client, const char *method,
                                  const ProtobufCMessage *request, struct novakms_result **result);
/* Without --timeout, a transfer allows time for a slow link. 0 means the client's timeout. */
static inline uint32_t ctl_transfer_timeout_ms(const struct ctl_options *o) {
    return o->where.timeout_ms == 0 ? 60000 : 0;
}
/* Like ctl_backup_call, but with that timeout and without the pause. */
ProtobufCMessage *ctl_backup_transfer(const struct ctl_options *o, struct novakms *client,
                                      const char *method, const ProtobufCMessage *request,
                                      struct novakms_result **result);
/* Makes the next call go to another node, and returns true, if tried_count is less than the number of
 * nodes. */
bool ctl_try_next_node(struct novakms *client, uint32_t tried_count);

/* "2026-01-15 10:30:00Z (3 hours ago): 12 apps, 1000 records", and after a rotation
 * ", generation 2". */
#define CTL_SUMMARY_BYTES 160
const char *ctl_summary_text(const Novakms__V1__BackupSummary *summary,
                             char text[static CTL_SUMMARY_BYTES]);
/* Shows progress on a terminal, whenever the percentage changes. The last call must have done == total. */
void ctl_progress(const char *what, uint64_t done, uint64_t total);
