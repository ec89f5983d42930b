/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of BackupService (dispatch/method.h). */
#include "features/backup/taking.h"

static const char refusal[] = "no valid signature for backups";
static const struct method_signing taking = { .takes_backups = true,
                                              .lifts_limits = true,
                                              .refusal = refusal };
static const struct method_signing restoring = {
    .lifts_limits = true,
    .refusal = refusal,
    .mismatch = "signature: was not made by KMSRegistry's owner for this backup and this selection",
    .app_mismatch =
        "signature: was not made by the app's owner for this backup and this selection. On "
        "AppRegistry, only the app's owner can restore a part of its data: give them the file"
};

/* The `check` for any request that has a `pass` and a `permission`. */
#define CLAIM_TAKING(m, in) backup_claim_taking((m), (in)->pass, (in)->permission)

/* A stranded node returns only files that are marked as unproven. */
METHOD_CHECKED(BackupService_ReadBackup, REGISTRY_OWNER, SERVING_OR_STRANDED, EFFECTS,
               backup_claim_read, DIRECT, backup_read, "read_backup", .works_in_halt = true,
               .signing = &taking);
METHOD_CHECKED(BackupService_CheckBackup, REGISTRY_OWNER, SERVING_OR_STRANDED, NOTHING,
               CLAIM_TAKING, DIRECT, backup_check, "check_backup", .works_in_halt = true,
               .signing = &taking);
METHOD_CHECKED(BackupService_ConfirmBackup, REGISTRY_OWNER, SERVING_NOT_STRANDED, NOTHING,
               CLAIM_TAKING, DIRECT, backup_confirm, "confirm_backup", .works_in_halt = true,
               .signing = &taking);
/* Anyone who has the file may learn its date and counts: the owner must see them before signing. */
METHOD_CHECKED(BackupService_ShowBackup, REGISTRY_OWNER_IF_CLAIMED, SERVING_NOT_STRANDED, NOTHING,
               backup_claim_show, DIRECT, backup_show, "show_backup", .works_in_halt = true,
               .signing = &restoring);
METHOD_CHECKED(BackupService_RestoreBackup, APP_OR_REGISTRY_OWNER, SERVING_NOT_STRANDED, EFFECTS,
               backup_claim_restore, DIRECT, backup_restore, "restore_backup",
               .signing = &restoring);
