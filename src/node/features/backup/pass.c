/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the signatures that authorize taking and restoring backups (pass.h). */
#include "features/backup/pass.h"

RC backup_pass_take(const struct pass *pass, const struct pass_judge *judge,
                    struct wallet *delegate, struct status *why) {
    const struct backup_claim claim = { .right = BACKUP_TAKE,
                                        .chain_id = judge->chain_id,
                                        .kms_registry = judge->kms_registry,
                                        .until_unix_s = pass->own.until_unix_s };
    char text[BACKUP_CLAIM_BYTES];
    return pass_check(pass, span_str(backup_claim_text(&claim, text)), judge, delegate, why);
}

RC backup_pass_restore(const struct pass_signed *given, const struct pass_judge *judge,
                       struct backup_claim *claim, struct status *why) {
    char text[BACKUP_CLAIM_BYTES];
    claim->chain_id = judge->chain_id;
    claim->kms_registry = judge->kms_registry;
    claim->until_unix_s = given->until_unix_s;
    TRY(pass_check_expiry(given, judge, why));
    struct rc rc = judge->check_owner(judge->ctx, span_str(backup_claim_text(claim, text)),
                                      given->signature, why);
    return rc.err != E_DENIED ? rc
                              : FAIL(why, DENIED,
                                     "signature: was not made by KMSRegistry's owner for this "
                                     "backup and this selection");
}
