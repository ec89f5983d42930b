/* SPDX-License-Identifier: Apache-2.0 */
/* The history of the cluster's data, in replicated records (own_records.h). Any thread; the caller
 * must not hold the store's lock.
 *
 * A history lasts until the cluster loses its data. Within a history, a later backup holds every write of
 * an earlier one, or a write that superseded it. Across histories it does not, so novakmsctl keeps the
 * earlier file. */
#pragma once

#include "formats/backup.h"
#include "state/own_records.h"

/* Reads the id of the current history; all zero if none is recorded. NOMEM. */
RC state_history_read(const struct state_own *own, uint8_t out[static BACKUP_HISTORY_BYTES]);
/* As state_history_read, but begins a history if none is recorded. Call it only after proving that no
 * acknowledged write is missing here. Returns the errors of state_own_put. */
RC state_history_ensure(const struct state_own *own, uint8_t out[static BACKUP_HISTORY_BYTES]);
/* Begins a new history if the node is awaiting a restore; once for each such period. Call it before
 * replica_end_hold, so that every node that learns of the end has the record. Returns the errors of
 * state_own_put. */
RC state_history_renew(const struct state_own *own);
/* Returns true if the cluster has ever lost its data, even if a backup was restored afterwards. Every
 * state_history_renew records that, and nothing deletes the record. */
bool state_history_has_loss(const struct state_shared *shared, uint64_t now_unix_ms);
/* Sets *unix_ms to the end of the last loss if 0.2.0 ended it, which recorded no gap (state/audit_gaps.h), or else
 * to 0. NOMEM. */
RC state_history_undated_loss(const struct state_own *own, uint64_t *unix_ms);
/* Returns the end of the last loss of data, or 0. */
uint64_t state_history_loss_unix_ms(const struct state_own *own);
