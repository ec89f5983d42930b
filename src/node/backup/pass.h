/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes backups and restores. KMSRegistry's owner may do both, and may permit other wallets to
 * take backups. Each signs a one-line personal message (formats/backup_claim.h). No program signs
 * such a text on behalf of an unauthenticated client (identity/signer.h). Any thread. */
#pragma once

#include "base/wallet.h"
#include "crypto/eth.h"
#include "formats/backup_claim.h"

/* A signature, and the expiry in the signed text. */
struct backup_signed {
    uint64_t until_unix_s;
    struct span signature;
};
struct backup_pass {
    struct backup_signed own;        /* The caller's. */
    struct backup_signed permission; /* The owner's; empty if the caller is the owner. */
};
/* The cluster and the time for which a signature is checked. */
struct backup_judge {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t now_unix_s;
    /* Returns OK if KMSRegistry's owner has signed the text, DENIED if not, and UNAVAILABLE with *why if that
     * is not known yet. */
    RC (*check_owner)(void *ctx, struct span text, struct span signature, struct status *why);
    void *ctx;
};
/* Checks that the caller may take backups. DENIED, UNAVAILABLE; both set *why. */
RC backup_pass_take(const struct backup_pass *pass, const struct backup_judge *judge,
                    struct status *why);
/* Checks that the owner has signed a restore. The caller sets claim->right and claim->terms; this sets the
 * other fields. It does not know whether the signature was used. DENIED, UNAVAILABLE; both set *why. */
RC backup_pass_restore(const struct backup_signed *given, const struct backup_judge *judge,
                       struct backup_claim *claim, struct status *why);
