/* SPDX-License-Identifier: Apache-2.0 */
/* What the source files of BackupService share. Private to this module. */
#pragma once

#include "crypto/xaes.h"
#include "dispatch/signed.h"
#include "features/backup/service.h"

struct admission; /* features/approval/admission.h */

/* One call. */
struct backup_call {
    struct backup_service *service;
    struct admission *admission; /* NULL: approval is off. */
    struct rpc_call *call;
    uint64_t now_unix_ms;
    bool is_stranded;
    struct backup_header header; /* The file's header. */
    struct xaes_key key;         /* The file's key, which the call closes. */
    /* Set with the header. Stored values are encrypted under the root, whatever the file's generation. */
    uint8_t root[KEYS_HASH_BYTES];
    uint32_t generation;    /* Of the master secret that encrypts the file. */
    struct wallet delegate; /* The permitted wallet; zero if the owner signed. */
    struct status why;
};
struct backup_call backup_call_begin(const struct method_call *m);
/* Fails the call. */
void backup_call_fail(struct backup_call *c, struct rc rc);

/* Completes a claim that has its right and terms, and passes its text to method_claim. */
RC backup_claim_submit(struct method_call *m, struct backup_claim *claim,
                       struct method_signatures given);
/* Sets the id, the secret's hash and the key for a new file, of the newest generation. */
RC backup_call_new_file(struct backup_call *c);
/* Sets the header and the key of an existing file. DENIED unless the file is of a generation in use. */
RC backup_call_read_header(struct backup_call *c, ProtobufCBinaryData in);
/* Sets the key again, after it was closed. */
RC backup_call_derive_key(struct backup_call *c);
/* Decrypts a head of that file. MALFORMED. */
RC backup_call_open_head(struct backup_call *c, struct span ciphertext, struct backup_head *out);
/* Returns the newest generation in use now. Call it after the header is set. */
uint32_t backup_call_newest(const struct backup_call *c);
void backup_summary_fill(const struct backup_call *c, const struct backup_head *head,
                         Novakms__V1__BackupSummary *out);

/* ShowBackup and RestoreBackup. Their texts name the file's contents, so the checks open its last head. */
RC backup_claim_show(struct method_call *m, const Novakms__V1__ShowBackupRequest *in);
RC backup_claim_restore(struct method_call *m, const Novakms__V1__RestoreBackupRequest *in);
void backup_show(const struct method_call *m, const Novakms__V1__ShowBackupRequest *in,
                 Novakms__V1__ShowBackupResponse_Closure closure);
void backup_restore(const struct method_call *m, const Novakms__V1__RestoreBackupRequest *in,
                    Novakms__V1__RestoreBackupResponse_Closure closure);
