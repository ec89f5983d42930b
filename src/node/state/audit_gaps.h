/* SPDX-License-Identifier: Apache-2.0 */
/* Records of the periods for which the audit log may lack events. A hash chain cannot show that its end, or
 * all of it, is gone. The records are in the log's namespace, so they are replicated and backed up with it, but
 * they belong to no lane and are never trimmed. Any thread; the caller must not hold the store's lock. */
#pragma once

#include "formats/audit_log.h"
#include "state/own_records.h"

/* How long a segment is kept after its last event. */
#define AUDIT_CHANGES_TTL_MS (UINT64_C(400) * 86400000)
#define AUDIT_TTL_MS (UINT64_C(31) * 86400000)
/* A stream may use this part of the budget. */
#define AUDIT_STREAM_PART 4u
/* The most entries that audit_gaps_list writes. */
#define AUDIT_GAP_COUNT_MAX 512u

/* Records a gap. `id` tells apart gaps with the same application, lane and cause. If the gap is recorded
 * already, each of its times becomes the later of the two. A ttl_ms of 0 keeps the record. Returns the errors of
 * state_own_write. */
RC audit_gaps_note(const struct state_own *own, struct audit_gap gap, uint64_t id, uint64_t ttl_ms);
/* Records the loss of data that began the wait for a restore with the id `hold`. The cluster has restored a
 * complete backup that began at backup_unix_ms, or with 0 none. The newest backup counts. Same errors. */
RC audit_gaps_note_loss(const struct state_own *own, const uint8_t hold[static REPLICA_HOLD_BYTES],
                        uint64_t backup_unix_ms);
/* Records, once for each replica_loss_number, that a lost majority was replaced. Same errors. */
RC audit_gaps_note_majority(const struct state_own *own, uint64_t loss_number);
/* Appends the gaps that concern an application, or with 0 all gaps, as audit_gap_write does. Includes those
 * that follow from this node's state. TOO_BIG, NOMEM. */
RC audit_gaps_list(const struct state_own *own, uint64_t app_id, struct writer *out);
/* Sets *unix_ms to the date of the oldest of the backups that ended the losses of data. What was written earlier
 * precedes every loss, because a complete backup holds the gaps before it. 0 if there was no loss, or one that no
 * complete backup ended, or if a majority was lost before that date. TOO_BIG, NOMEM. */
RC audit_gaps_survived(const struct state_own *own, uint64_t *unix_ms);

#define AUDIT_LOSS_COUNT_MAX 256u

/* The fields are those of Loss in node.proto. */
struct audit_loss {
    enum audit_cause cause; /* DATA_LOST, MAJORITY_LOST, UNKNOWN, or ISOLATED for "unconfirmed". */
    uint64_t id;
    uint64_t unix_ms;
    uint64_t backup_unix_ms;
};
/* Lists the gaps in which data was lost too, however old they are. TOO_BIG, NOMEM. */
RC audit_gaps_losses(const struct state_own *own,
                     struct audit_loss out[static AUDIT_LOSS_COUNT_MAX], size_t *count);
