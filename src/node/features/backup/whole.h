/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the operator on AppRegistry from serving a part of a backup by interrupting a full restore. Two marks enclose
 * a file's records in the store's log. Each is written once, so a member that has pulled only some of the records
 * has only the first mark. On other registries these functions do nothing. Any thread, without the store's lock. */
#pragma once

#include "formats/backup_hash.h"
#include "state/own_records.h"

/* Begins the marks' keys, in the cluster's namespace. They describe one store, so no restore brings them back. */
#define BACKUP_WHOLE_PREFIX "restore/whole/"

/* Call it before the file's first record is written, and with is_applied after the last. Errors of state_own_put. */
RC backup_whole_mark(const struct state_own *own, const struct backup_hash *file, bool is_applied);
/* DENIED, with *why, if the store has only a part of a file. NOMEM. */
RC backup_restore_check_whole(const struct state_own *own, struct status *why);
