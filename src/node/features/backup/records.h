/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated record of the cluster's last complete backup. Any thread; the caller must not hold the
 * store's lock. */
#pragma once

#include "state/own_records.h"

struct backup_last {
    uint64_t unix_ms;                 /* The date of the backup. 0: none is recorded. */
    uint64_t permission_until_unix_s; /* Of the permission that it used. 0: the owner took it. */
    uint32_t generation; /* That encrypts it. UINT32_MAX: 0.4.0 or older wrote the record. */
};
/* Reads the record of the last complete backup; all zero if there is none, or if it cannot be read. */
struct backup_last backup_last_read(const struct state_own *own);
/* Records a backup, unless a later one is recorded. Returns the errors of state_own_put. */
RC backup_last_note(const struct state_own *own, const struct backup_last *last);
/* Returns true if the record of the last backup is from before a loss of data, and came back with a restore. */
bool backup_last_predates_restore(const struct state_own *own);
