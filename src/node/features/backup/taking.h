/* SPDX-License-Identifier: Apache-2.0 */
/* The methods of BackupService that need the permission to take backups. Private to the module. */
#pragma once

#include "features/backup/internal.h"
#include "features/backup/records.h"

/* Reads the head that a request names as the last one so far; an empty one means the start of the file.
 * MALFORMED. */
RC backup_call_position(struct backup_call *c, ProtobufCBinaryData ciphertext,
                        struct backup_position *out);
/* Returns access to the cluster's own records. Borrows from c. */
static inline struct state_own backup_call_own(const struct backup_call *c) {
    return (struct state_own){ c->service->cfg.shared, c->root, c->now_unix_ms };
}

/* Claims the text for taking backups. NOMEM. */
RC backup_claim_taking(struct method_call *m, const Novakms__V1__SignedUntil *pass,
                       const Novakms__V1__SignedUntil *permission);
/* Likewise, and leaves the call in m->state for backup_read. */
RC backup_claim_read(struct method_call *m, const Novakms__V1__ReadBackupRequest *in);

/* ReadBackup, CheckBackup and ConfirmBackup. */
void backup_read(const struct method_call *m, const Novakms__V1__ReadBackupRequest *in,
                 Novakms__V1__ReadBackupResponse_Closure closure);
void backup_check(const struct method_call *m, const Novakms__V1__CheckBackupRequest *in,
                  Novakms__V1__CheckBackupResponse_Closure closure);
void backup_confirm(const struct method_call *m, const Novakms__V1__ConfirmBackupRequest *in,
                    Novakms__V1__ConfirmBackupResponse_Closure closure);
