/* SPDX-License-Identifier: Apache-2.0 */
/* BackupService: returns the store in encrypted chunks to KMSRegistry's owner and to permitted wallets, and
 * restores a backup for the owner. It keeps the positions of recent backups and the state of one restore.
 * All workers share it. */
#pragma once

#include <novakms/v1/backup.pb-c.h>
#include <pthread.h>

#include "crypto/sha256.h"
#include "dispatch/call.h"
#include "dispatch/waits.h"
#include "formats/backup_claim.h"
#include "state/status.h"

/* A restore that gets no call for this long is abandoned. */
#define BACKUP_RESTORE_IDLE_MS 600000u

struct restore_job; /* features/backup/restore.h */

struct backup_service_cfg {
    const struct state_shared *shared; /* This and `status` are borrowed while calls run. */
    struct state_status *status;
    /* Ends the wait for a restore, so that data is served again. Returns false with *why if that is
     * not possible yet. */
    bool (*serve_data)(void *ctx, struct status *why);
    void *serve_data_ctx;
    /* A call waits for the members: replica_next has work. NULL: there are no members. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* The signatures of a request, once they have been verified. */
struct backup_verified {
    uint8_t digest[2 * (8 + SHA256_BYTES)]; /* The expiry and the hash of each. */
    uint64_t at_us;                         /* Monotonic. */
};

/* The position of a file of version 2 that is being taken. */
#define BACKUP_FOLLOWED_COUNT_MAX 16
struct backup_followed {
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    struct backup_position position; /* Without a head, the slot is free. */
    struct backup_verified verified; /* Of the last request. */
};

/* Embedded; zero is closed. */
struct backup_service {
    struct backup_service_cfg cfg;
    struct backup_followed followed[BACKUP_FOLLOWED_COUNT_MAX]; /* Guarded by the store's lock. */
    pthread_mutex_t mutex;                                      /* Guards `restore`. */
    struct restore_job *restore; /* The restore that is in progress or was the last; or NULL. */
};

/* Copies cfg. */
void backup_service_init(struct backup_service *service, const struct backup_service_cfg *cfg);
/* Sets cfg.serve_data and its ctx. Call it before the workers start. */
void backup_service_on_restored(struct backup_service *service,
                                bool (*serve_data)(void *ctx, struct status *why), void *ctx);
/* Frees a restore that was abandoned. now_ms is monotonic. Call it every few seconds. */
void backup_service_expire(struct backup_service *service, uint64_t now_ms);
/* Call it when no call is running. Accepts a closed service. */
void backup_service_close(struct backup_service *service);
