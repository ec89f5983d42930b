/* SPDX-License-Identifier: Apache-2.0 */
/* One restore in a node: what features/backup/restorer.h leaves to its caller. That is recording the signature as used,
 * resolving wallets, and waiting for replication. A job outlives the calls of RestoreBackup and advances only
 * during them. Private to this module; the backup service's mutex guards a job. */
#pragma once

#include "dispatch/values.h"
#include "features/backup/restorer.h"
#include "features/backup/service.h"
#include "formats/backup_claim.h"
#include "formats/backup_hash.h"
#include "formats/permission.h"

#define RESTORE_ID_BYTES 16
#define RESTORE_RENAMED_COUNT_MAX 32

struct restore_renamed {
    uint64_t app_id;
    uint8_t key[STORE_KEY_BYTES_MAX];
    size_t key_len;
};

/* A task that uses the functions of the data methods, and may wait for other members as those do. */
struct restore_task {
    bool is_open;
    struct dispatch_worker worker;
    struct dispatch_caller caller;
    struct dispatch_call call;
    struct arena arena;
};

struct restore_job {
    const struct backup_service_cfg *cfg;
    struct backup_claim claim;    /* What the owner has signed. */
    uint8_t id[RESTORE_ID_BYTES]; /* The client's restore_id. */
    uint8_t root[KEYS_HASH_BYTES];
    struct backup_header header;
    struct backup_hash hash; /* Of the parts that are staged so far. */
    uint64_t taken_unix_ms;
    uint64_t begun_unix_ms; /* Of the backup. */
    uint64_t salvage_count;
    uint64_t called_at_ms;            /* Monotonic: the latest call. */
    unsigned repeat_count;            /* Consecutive parts that were staged already. */
    struct backup_restorer *restorer; /* NULL once the job is done. */
    struct backup_tally tally;        /* Once the job is done. */

    struct restore_task task;
    uint8_t run[RESTORE_ID_BYTES];     /* Random: tells this job's mark from another's. */
    struct store_stamp begun;          /* Of the mark that the signature's first use wrote. */
    struct store_stamp written;        /* The latest plain write of a task. */
    enum backup_resolution resolution; /* Of the latest wallet. */
    struct restore_renamed renamed[RESTORE_RENAMED_COUNT_MAX];
    size_t renamed_count;
};

/* Creates a job that the caller owns; *out is NULL on error. Borrows cfg. `root` is the hash of
 * generation 0, which encrypts the stored values. Errors of backup_restorer_init. */
RC restore_job_init(struct restore_job **out, const struct backup_service_cfg *cfg,
                    const uint8_t root[static KEYS_HASH_BYTES],
                    const struct backup_restorer_cfg *restorer);
/* Frees *job and sets it to NULL. Accepts NULL. */
void restore_job_close(struct restore_job **job);

/* DENIED, with *why, if this node knows that a restore with this claim is complete. */
RC restore_check_unused(const struct state_shared *shared, const struct backup_claim *claim,
                        uint64_t now_unix_ms, struct status *why);
/* Returns false if the store was reset, so that the job must start again. */
bool restore_job_is_kept(const struct restore_job *job);
/* Does a bounded amount of work after the last part is staged. OK: the job is done. AGAIN: call again; *why
 * says what it waits for. UNAVAILABLE: a transient error. After any other error, close the job. */
RC restore_job_advance(struct restore_job *job, const struct backup_step *step, struct status *why);

/* restore_wallet.c: decides on the pending half of a wallet, and sets job->resolution. */
enum dispatch_outcome restore_wallet(struct restore_job *job);
