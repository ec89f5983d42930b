/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the signatures that authorize taking and restoring backups (pass.h). */
#include "backup/pass.h"

#include <inttypes.h>

static RC recover(const struct backup_claim *claim, struct span signature, struct wallet *out) {
    char text[BACKUP_CLAIM_BYTES];
    struct eth_signature copy;
    ENSURE(signature.len == sizeof(copy.bytes), MALFORMED);
    memcpy(copy.bytes, signature.ptr, sizeof(copy.bytes));
    return eth_recover_message(span_str(backup_claim_text(claim, text)), &copy, out);
}

static RC check_owner(const struct backup_claim *claim, struct span signature,
                      const struct backup_judge *judge, struct status *why) {
    char text[BACKUP_CLAIM_BYTES];
    return judge->check_owner(judge->ctx, span_str(backup_claim_text(claim, text)), signature, why);
}

static struct backup_claim claim_of(const struct backup_judge *judge, enum backup_right right,
                                    uint64_t until_unix_s) {
    return (struct backup_claim){ .right = right,
                                  .chain_id = judge->chain_id,
                                  .kms_registry = judge->kms_registry,
                                  .until_unix_s = until_unix_s };
}

static RC check_date(const char *what, uint64_t until_unix_s, uint64_t span_s_max,
                     const struct backup_judge *judge, struct status *why) {
    if (until_unix_s < judge->now_unix_s) {
        return FAIL(why, DENIED, "%s: has expired", what);
    }
    if (until_unix_s - judge->now_unix_s > span_s_max) {
        return FAIL(why, DENIED, "%s: must expire within %" PRIu64 " days", what,
                    span_s_max / 86400);
    }
    return OK;
}

static RC check_permission(const struct backup_signed *given, const struct backup_judge *judge,
                           const struct wallet *caller, struct status *why) {
    char text[WALLET_TEXT_BYTES];
    struct backup_claim claim = claim_of(judge, BACKUP_PERMIT, given->until_unix_s);
    claim.wallet = *caller;
    TRY(check_date("permission", given->until_unix_s, BACKUP_PERMISSION_S_MAX, judge, why));
    struct rc rc = check_owner(&claim, given->signature, judge, why);
    return rc.err != E_DENIED
               ? rc
               : FAIL(why, DENIED,
                      "permission: KMSRegistry's owner has not signed it for wallet %s",
                      wallet_format(caller, text));
}

RC backup_pass_take(const struct backup_pass *pass, const struct backup_judge *judge,
                    struct status *why) {
    const struct backup_claim claim = claim_of(judge, BACKUP_TAKE, pass->own.until_unix_s);
    char text[WALLET_TEXT_BYTES];
    struct wallet caller;
    struct status refusal = { 0 };
    TRY(check_date("signature", pass->own.until_unix_s, BACKUP_PASS_S_MAX, judge, why));
    bool has_caller = recover(&claim, pass->own.signature, &caller).err == E_OK;
    /* The permission is tried first, so that its holder does not cost a call of the owner's contract. */
    if (has_caller && pass->permission.signature.len > 0) {
        struct rc permitted = check_permission(&pass->permission, judge, &caller, &refusal);
        if (permitted.err != E_DENIED) {
            *why = refusal;
            return permitted;
        }
    }
    struct rc rc = check_owner(&claim, pass->own.signature, judge, why);
    if (rc.err != E_DENIED) {
        return rc;
    }
    if (!has_caller) {
        return FAIL(why, DENIED, "signature: is not valid");
    }
    if (pass->permission.signature.len > 0) {
        *why = refusal;
        return rc;
    }
    return FAIL(why, DENIED, "wallet %s is not KMSRegistry's owner, and has no permission",
                wallet_format(&caller, text));
}

RC backup_pass_restore(const struct backup_signed *given, const struct backup_judge *judge,
                       struct backup_claim *claim, struct status *why) {
    claim->chain_id = judge->chain_id;
    claim->kms_registry = judge->kms_registry;
    claim->until_unix_s = given->until_unix_s;
    TRY(check_date("signature", given->until_unix_s, BACKUP_PASS_S_MAX, judge, why));
    struct rc rc = check_owner(claim, given->signature, judge, why);
    return rc.err != E_DENIED ? rc
                              : FAIL(why, DENIED,
                                     "signature: was not made by KMSRegistry's owner for this "
                                     "backup and this selection");
}
