/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated record of the cluster's last complete backup. Any thread; the caller must not hold the
 * store's lock. */
#pragma once

#include "state/own_records.h"

struct service_last_backup {
    uint64_t unix_ms;                 /* The date of the backup. 0: none is recorded. */
    uint64_t permission_until_unix_s; /* Of the permission that it used. 0: the owner took it. */
};
/* Reads the record of the last complete backup; all zero if there is none, or if it cannot be read. */
struct service_last_backup service_last_backup_read(const struct service_own *own);
/* Records a backup, unless a later one is recorded. Returns the errors of service_own_put. */
RC service_last_backup_note(const struct service_own *own, const struct service_last_backup *last);
/* Returns true if the record of the last backup is from before a loss of data, and came back with a restore. */
bool service_last_backup_predates_restore(const struct service_own *own);
