/* SPDX-License-Identifier: Apache-2.0 */
/* What the source files of BackupService share. Private to this module. */
#pragma once

#include "crypto/xaes.h"
#include "features/backup/service.h"
#include "rpc/server.h"

/* The files for which a stranded node (state/stranded.h) accepts a call. */
enum backup_stranded { BACKUP_STRANDED_NONE, BACKUP_STRANDED_UNPROVEN, BACKUP_STRANDED_ANY };

/* One call. */
struct backup_call {
    struct backup_service *service;
    struct rpc_call *call;
    uint64_t now_unix_ms;
    bool is_stranded;
    enum backup_stranded stranded_files;
    struct backup_header header; /* The file's header. */
    struct xaes_key key;         /* The file's key, which the call closes. */
    /* Set with the header. Stored values are encrypted under the root, whatever the file's generation. */
    uint8_t root[KEYS_HASH_BYTES];
    uint32_t generation;    /* Of the master secret that encrypts the file. */
    struct wallet delegate; /* The permitted wallet; zero if the owner signed. */
    struct status why;
};
struct backup_call backup_call_begin(void *service, void *closure_data);
/* Fails the call. */
void backup_call_fail(struct backup_call *c, struct rc rc);

/* Checks that the caller is the owner, or has the owner's permission to take backups. */
RC backup_call_check_taker(struct backup_call *c, const Novakms__V1__SignedUntil *own,
                           const Novakms__V1__SignedUntil *permission);
/* Sets the id, the secret's hash and the key for a new file, of the newest generation. */
RC backup_call_new_file(struct backup_call *c);
/* Sets the header and the key of an existing file. DENIED unless the file is of a generation in use. */
RC backup_call_read_header(struct backup_call *c, ProtobufCBinaryData in);
/* Decrypts a head of that file. MALFORMED. */
RC backup_call_open_head(struct backup_call *c, struct span ciphertext, struct backup_head *out);
/* Returns the newest generation in use now. Call it after the header is set. */
uint32_t backup_call_newest(const struct backup_call *c);
void backup_summary_fill(const struct backup_call *c, const struct backup_head *head,
                         Novakms__V1__BackupSummary *out);

/* Checks the owner's signature of a restore, as backup_pass_restore. */
RC backup_call_check_restore(struct backup_call *c, const Novakms__V1__SignedUntil *pass,
                             struct backup_claim *claim);
/* Returns true if the cluster is awaiting a restore after a recovery. */
bool backup_is_held(const struct backup_call *c);

/* ShowBackup and RestoreBackup. */
void backup_show(Novakms__V1__BackupService_Service *service,
                 const Novakms__V1__ShowBackupRequest *in,
                 Novakms__V1__ShowBackupResponse_Closure closure, void *closure_data);
void backup_restore(Novakms__V1__BackupService_Service *service,
                    const Novakms__V1__RestoreBackupRequest *in,
                    Novakms__V1__RestoreBackupResponse_Closure closure, void *closure_data);
