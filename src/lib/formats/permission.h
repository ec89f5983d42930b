/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes what people, rather than enclaves, may do. A request carries a signature of a one-line
 * personal message (EIP-191). The signer is an owner, or a delegate to whom that owner has given a
 * permission. The owner is KMSRegistry's for backups, rotations and the cluster's audit log, and an
 * application's for its secrets, keys and audit log. docs/reference/permissions.md lists the texts. No program signs such a text on behalf of an
 * unauthenticated client (identity/signer.h). Pure, any thread. */
#pragma once

#include "base/status.h"
#include "base/wallet.h"

#define PASS_S_MAX (2u * 86400)
#define PERMISSION_S_MAX (90u * 86400)

/* ---- Permissions ---- */

/* The bits of a scope. */
#define PERMISSION_SECRETS 1u
#define PERMISSION_KEYS 2u
#define PERMISSION_AUDIT 4u
#define PERMISSION_ROTATION 8u
/* What an application's owner can delegate, and what KMSRegistry's owner can. */
#define PERMISSION_OF_APP (PERMISSION_SECRETS | PERMISSION_KEYS | PERMISSION_AUDIT)
#define PERMISSION_OF_CLUSTER (PERMISSION_AUDIT | PERMISSION_ROTATION)

struct permission {
    uint64_t chain_id;
    struct wallet kms_registry;
    struct wallet delegate;
    uint64_t app_id; /* 0: KMSRegistry's owner signs. */
    unsigned scope;  /* 0, with an app_id of 0: the permission to take backups, and nothing else. */
    uint64_t until_unix_s;
};
#define PERMISSION_TEXT_BYTES 256
/* Writes the text that the owner signs, and a NUL. Returns text. */
const char *permission_text(const struct permission *permission,
                            char text[static PERMISSION_TEXT_BYTES]);
/* Returns a static string, such as "keys" or "secrets+keys+audit", or "" for no scope. */
const char *permission_scope_name(unsigned scope);
/* Parses such a name. Its words may have any order and letter case, and commas may separate them.
 * MALFORMED, also for an empty text and for a scope that no one owner can delegate. */
RC permission_scope_read(struct span text, unsigned *out);

/* ---- Checking a request ---- */

/* A signature, and the expiry in the signed text. */
struct pass_signed {
    uint64_t until_unix_s;
    struct span signature;
};
struct pass {
    struct pass_signed own;        /* The caller's. */
    struct pass_signed permission; /* The owner's; empty if the caller is the owner. */
    unsigned scope;                /* The permission's. The caller checks that it suffices. */
};
/* The cluster, the owner and the time for which a signature is checked. */
struct pass_judge {
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t app_id; /* 0: the owner is KMSRegistry's. */
    uint64_t now_unix_s;
    /* Returns OK if the owner has signed the text, DENIED if not, and UNAVAILABLE with *why if that is
     * not known yet. */
    RC (*check_owner)(void *ctx, struct span text, struct span signature, struct status *why);
    void *ctx;
};
/* Sets pass->scope from a request's field, if the pass has a permission. INVALID with *why. */
RC pass_read_scope(struct pass *pass, struct span scope, struct status *why);
/* After pass_check: checks that the signer is the owner, or a delegate with the scope `needed`. DENIED with
 * *why. */
RC pass_check_scope(const struct pass *pass, const struct wallet *delegate, unsigned needed,
                    struct status *why);
/* Checks that a signature has not expired, and expires within PASS_S_MAX. DENIED with *why. */
RC pass_check_expiry(const struct pass_signed *given, const struct pass_judge *judge,
                     struct status *why);
/* Checks that the owner or a delegate has signed the text. Sets *delegate, to zero for the owner. DENIED,
 * UNAVAILABLE; both set *why. */
RC pass_check(const struct pass *pass, struct span text, const struct pass_judge *judge,
              struct wallet *delegate, struct status *why);
