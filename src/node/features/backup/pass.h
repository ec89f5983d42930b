/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes backups and restores. KMSRegistry's owner may do both, and may permit other wallets to
 * take backups (formats/permission.h). Any thread. */
#pragma once

#include "formats/backup_claim.h"
#include "formats/permission.h"

/* Checks that the caller may take backups, and sets *delegate as pass_check does. DENIED, UNAVAILABLE; both set *why. */
RC backup_pass_take(const struct pass *pass, const struct pass_judge *judge,
                    struct wallet *delegate, struct status *why);
/* Checks that the owner has signed a restore. The caller sets claim->right and claim->terms; this sets the
 * other fields. It does not know whether the signature was used. DENIED, UNAVAILABLE; both set *why. */
RC backup_pass_restore(const struct pass_signed *given, const struct pass_judge *judge,
                       struct backup_claim *claim, struct status *why);
