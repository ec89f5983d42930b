/* SPDX-License-Identifier: Apache-2.0 */
/* Who may take and restore backups: KMSRegistry's owner, and for taking them the wallets that the owner
 * permits. Each signs a one-line personal message (EIP-191); docs/operators/backup.md lists the texts. No program
 * signs such a text for an unauthenticated client (identity/signer.h). Any thread. */
#pragma once

#include "backup/bring.h"
#include "base/wallet.h"
#include "crypto/eth.h"

#define BACKUP_PASS_S_MAX (2u * 86400)
#define BACKUP_PERMISSION_S_MAX (90u * 86400)
#define BACKUP_HOLD_BYTES 16

enum backup_right {
    BACKUP_TAKE,
    BACKUP_PERMIT,
    BACKUP_RESTORE_1, /* Deprecated: it names only the file's id and the application. */
    BACKUP_RESTORE,
};

/* What a restore signature covers. */
struct backup_terms {
    uint8_t id[BACKUP_ID_BYTES];     /* The file's id. Only for BACKUP_RESTORE_1. */
    uint8_t file[BACKUP_HASH_BYTES]; /* The hash of its header and last head, */
    uint64_t taken_unix_s;           /* and what that head says. */
    uint64_t app_count;
    uint64_t record_count;
    uint64_t app_id;  /* 0: a full restore. */
    size_t key_count; /* Of a selective restore, like the next two. */
    bool has_prefix;
    uint8_t selection[BACKUP_HASH_BYTES];
    uint8_t hold[BACKUP_HOLD_BYTES]; /* Of a full restore. */
    bool is_salvage;
    uint64_t nonce;
};
/* Sets id and file from the file's header and its last head, as it is in the file. TOO_BIG, CRYPTO. */
RC backup_terms_set_file(struct backup_terms *terms, const struct backup_header *header,
                         struct span end);
/* Sets app_id and the selection. TOO_BIG if a key or the prefix is longer than any key. CRYPTO. */
RC backup_terms_select(struct backup_terms *terms, const struct backup_wanted *wanted);

/* What is signed. */
struct backup_claim {
    enum backup_right right;
    uint64_t chain_id;
    struct wallet kms_registry;
    struct wallet wallet;      /* Of PERMIT: who may take backups. */
    struct backup_terms terms; /* Of a restore. */
    uint64_t until_unix_s;
};
#define BACKUP_CLAIM_BYTES 512
/* Writes the text and a NUL. Returns text. */
const char *backup_claim_text(const struct backup_claim *claim,
                              char text[static BACKUP_CLAIM_BYTES]);

/* A signature, and the expiry that its text has. */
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
