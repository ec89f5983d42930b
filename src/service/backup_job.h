/* SPDX-License-Identifier: Apache-2.0 */
/* A call of BackupService that works in short slices, so that its worker serves other callers in
 * between. Private to the module. Everything runs on the call's loop. */
#pragma once

#include "service/backup_internal.h"
#include "service/backup_records.h"
#include "service/waits.h"

/* The first member of a method's state, which lives in the call's arena. */
struct backup_job {
    struct service_wait wait; /* First. */
    struct backup_call call;
    /* Does a small piece of work, or responds. An error fails the call, with call.why. */
    RC (*step)(struct backup_job *job);
    /* Set by step to wait: until wait.until_ms, or until wait.is_due holds. */
    bool is_waiting;
    /* Set by step: the response, which lives in the call's arena. */
    const ProtobufCMessage *response;
    ProtobufCClosure closure;
};

/* Returns a zeroed state of `bytes` bytes, whose job has its call set. Returns NULL after failing the
 * call. */
void *backup_job_make(void *service, void *closure_data, size_t bytes);
/* Fails the call if `prepared` is an error. Otherwise calls step until it sets a response or fails. Closes
 * the file's key when the call ends, in whatever way. */
void backup_job_run(struct backup_job *job, struct rc prepared);

/* Reads the head that a request names as the last one so far; an empty one means the start of the file.
 * MALFORMED. */
RC backup_call_position(struct backup_call *c, ProtobufCBinaryData sealed,
                        struct backup_position *out);
/* Returns access to the cluster's own records, under the file's master secret. Borrows from c. */
struct service_own backup_call_own(const struct backup_call *c);

/* ReadBackup, CheckBackup and ConfirmBackup. */
void backup_read(Novakms__V1__BackupService_Service *service,
                 const Novakms__V1__ReadBackupRequest *in,
                 Novakms__V1__ReadBackupResponse_Closure closure, void *closure_data);
void backup_check(Novakms__V1__BackupService_Service *service,
                  const Novakms__V1__CheckBackupRequest *in,
                  Novakms__V1__CheckBackupResponse_Closure closure, void *closure_data);
void backup_confirm(Novakms__V1__BackupService_Service *service,
                    const Novakms__V1__ConfirmBackupRequest *in,
                    Novakms__V1__ConfirmBackupResponse_Closure closure, void *closure_data);
