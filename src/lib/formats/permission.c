/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the text of a permission, and verifies the signatures of a request (permission.h). */
#include "formats/permission.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "crypto/eth.h"

#define SCOPE_BYTES 64

/* ---- Permissions ---- */

const char *permission_scope_name(unsigned scope) {
    static const char *const names[] = { "",
                                         "secrets",
                                         "keys",
                                         "secrets+keys",
                                         "audit",
                                         "secrets+audit",
                                         "keys+audit",
                                         "secrets+keys+audit",
                                         [PERMISSION_ROTATION] = "rotation",
                                         [PERMISSION_OF_CLUSTER] = "audit+rotation" };
    ASSERT(scope < sizeof(names) / sizeof(names[0]) && names[scope] != NULL);
    return names[scope];
}

/* Returns 0 for an unknown word. */
static unsigned scope_bit(struct span word) {
    unsigned bit = PERMISSION_ROTATION;
    while (bit != 0 && !text_is(word, permission_scope_name(bit))) {
        bit >>= 1;
    }
    return bit;
}

RC permission_scope_read(struct span text, unsigned *out) {
    size_t start = 0;
    unsigned scope = 0;
    *out = 0;
    ENSURE(text.len > 0, MALFORMED);
    for (size_t i = 0; i <= text.len; i++) {
        if (i < text.len && text.ptr[i] != '+' && text.ptr[i] != ',') {
            continue;
        }
        const unsigned bit = scope_bit(text_trim((struct span){ text.ptr + start, i - start }));
        ENSURE(bit != 0, MALFORMED);
        scope |= bit;
        start = i + 1;
    }
    ENSURE((scope & ~PERMISSION_OF_APP) == 0 || (scope & ~PERMISSION_OF_CLUSTER) == 0, MALFORMED);
    *out = scope;
    return OK;
}

const char *permission_text(const struct permission *permission,
                            char text[static PERMISSION_TEXT_BYTES]) {
    char registry[WALLET_TEXT_BYTES];
    char delegate[WALLET_TEXT_BYTES];
    char scope[SCOPE_BYTES] = "";
    const char *subject = "Backup";
    if (permission->app_id != 0) {
        subject = "App";
        (void)snprintf(scope, sizeof(scope), ":app=%" PRIu64 ":scope=%s", permission->app_id,
                       permission_scope_name(permission->scope));
    } else if (permission->scope != 0) {
        subject = "Cluster";
        (void)snprintf(scope, sizeof(scope), ":scope=%s", permission_scope_name(permission->scope));
    }
    int len = snprintf(
        text, PERMISSION_TEXT_BYTES, "NovaKMS:%sPermission:v1:%" PRIu64 ":%s:%s%s:%" PRIu64,
        subject, permission->chain_id, wallet_format(&permission->kms_registry, registry),
        wallet_format(&permission->delegate, delegate), scope, permission->until_unix_s);
    ASSERT(len > 0 && len < PERMISSION_TEXT_BYTES);
    return text;
}

/* ---- Checking a request ---- */

static const char *owner_name(const struct pass_judge *judge) {
    return judge->app_id == 0 ? "KMSRegistry's owner" : "the app's owner";
}

static RC recover(struct span text, struct span signature, struct wallet *out) {
    struct eth_signature copy;
    ENSURE(signature.len == sizeof(copy.bytes), MALFORMED);
    memcpy(copy.bytes, signature.ptr, sizeof(copy.bytes));
    return eth_recover_message(text, &copy, out);
}

static RC check_date(const char *what, uint64_t until_unix_s, uint64_t span_s_max,
                     const struct pass_judge *judge, struct status *why) {
    if (until_unix_s == 0) {
        return FAIL_FOR(why, DENIED, SIGNATURE_REFUSED, "%s: is missing, or has expired", what);
    }
    if (until_unix_s < judge->now_unix_s) {
        return FAIL_FOR(why, DENIED, SIGNATURE_EXPIRED, "%s: has expired", what);
    }
    if (until_unix_s - judge->now_unix_s > span_s_max) {
        return FAIL_FOR(why, DENIED, SIGNATURE_REFUSED, "%s: must expire within %" PRIu64 " days",
                        what, span_s_max / 86400);
    }
    return OK;
}

/* The signature of a permission that a contract has approved on chain is empty. */
static bool has_permission(const struct pass *pass) {
    return pass->permission.until_unix_s != 0 || pass->permission.signature.len != 0;
}

RC pass_read_scope(struct pass *pass, struct span scope, struct status *why) {
    if (has_permission(pass) && (scope.len != 0 || pass->permission.signature.len != 0) &&
        permission_scope_read(scope, &pass->scope).err != E_OK) {
        return FAIL(why, INVALID,
                    "scope: must be that of the permission, such as keys or secrets+keys");
    }
    return OK;
}

RC pass_check_scope(const struct pass *pass, const struct wallet *delegate, unsigned needed,
                    struct status *why) {
    if (!wallet_is_zero(delegate) && (pass->scope & needed) == 0) {
        return FAIL_FOR(why, DENIED, SIGNATURE_REFUSED,
                        "permission: its scope is %s, and this call needs %s",
                        permission_scope_name(pass->scope), permission_scope_name(needed));
    }
    return OK;
}

RC pass_check_expiry(const struct pass_signed *given, const struct pass_judge *judge,
                     struct status *why) {
    return check_date("signature", given->until_unix_s, PASS_S_MAX, judge, why);
}

static RC check_permission(const struct pass *pass, const struct pass_judge *judge,
                           const struct wallet *caller, struct status *why) {
    char text[PERMISSION_TEXT_BYTES];
    const struct permission permission = { .chain_id = judge->chain_id,
                                           .kms_registry = judge->kms_registry,
                                           .delegate = *caller,
                                           .app_id = judge->app_id,
                                           .scope = pass->scope,
                                           .until_unix_s = pass->permission.until_unix_s };
    TRY(check_date("permission", permission.until_unix_s, PERMISSION_S_MAX, judge, why));
    struct rc rc = judge->check_owner(judge->ctx, span_str(permission_text(&permission, text)),
                                      pass->permission.signature, why);
    return rc.err != E_DENIED ? rc
                              : FAIL_FOR(why, DENIED, SIGNATURE_REFUSED,
                                         "permission: %s has not signed it for wallet %s",
                                         owner_name(judge), wallet_format(caller, text));
}

RC pass_check(const struct pass *pass, struct span text, const struct pass_judge *judge,
              struct wallet *delegate, struct status *why) {
    char shown[WALLET_TEXT_BYTES];
    struct wallet caller = { 0 };
    struct status refusal = { 0 };
    *delegate = caller;
    TRY(pass_check_expiry(&pass->own, judge, why));
    bool has_caller = recover(text, pass->own.signature, &caller).err == E_OK;
    /* The permission is tried first, so that its holder does not cost a call of the owner's contract. */
    if (has_caller && has_permission(pass)) {
        struct rc permitted = check_permission(pass, judge, &caller, &refusal);
        if (permitted.err != E_DENIED) {
            *delegate = caller;
            *why = refusal;
            return permitted;
        }
    }
    struct rc rc = judge->check_owner(judge->ctx, text, pass->own.signature, why);
    if (rc.err != E_DENIED) {
        return rc;
    }
    if (pass->own.signature.len == 0) {
        return FAIL_FOR(
            why, DENIED, SIGNATURE_REFUSED,
            "signature: is not valid: it is empty, and %s has not approved this text on chain",
            owner_name(judge));
    }
    if (!has_caller) {
        return FAIL_FOR(why, DENIED, SIGNATURE_REFUSED, "signature: is not valid");
    }
    if (has_permission(pass)) {
        *why = refusal;
        return rc;
    }
    return FAIL_FOR(why, DENIED, SIGNATURE_REFUSED, "wallet %s is not %s, and has no permission",
                    wallet_format(&caller, shown), owner_name(judge));
}
