/* SPDX-License-Identifier: Apache-2.0 */
/* BackupService: gives KMSRegistry's owner, and whom he permits, the store in sealed chunks, and brings them
 * back for him. Nothing is kept of a backup that is taken; of one that is brought back, how far it is. All
 * workers share it. */
#pragma once

#include <novakms/v1/backup.pb-c.h>
#include <pthread.h>

#include "backup/bring.h"
#include "service/kms_methods.h"
#include "service/status.h"
#include "service/waits.h"

#define BACKUP_RESTORE_ID_BYTES 16

struct backup_service_cfg {
    const struct service_shared *shared; /* Lent while calls run, as the next. */
    struct service_status *status;
    /* KMSRegistry's owner. False with *why: he is not known yet. */
    bool (*owner)(void *ctx, struct wallet *owner, struct status *why);
    /* After a recovery: the data is back, and is served from here on. False with *why: not yet. */
    bool (*serve_data)(void *ctx, struct status *why);
    /* Returns the waiting calls of the worker that runs this loop. */
    struct service_waits *(*waits)(void *ctx, const uv_loop_t *loop);
    /* A call waits for the members: replica_next has work. NULL: there are no members. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* Embedded; zero is closed. */
struct backup_service {
    Novakms__V1__BackupService_Service service; /* First: the generated code passes its address. */
    struct backup_service_cfg cfg;
    pthread_mutex_t mutex; /* Guards the rest: the restore that is under way, or was the last. */
    struct backup_bring *bring;
    uint8_t restore_id[BACKUP_RESTORE_ID_BYTES];
    bool is_all; /* Of everything. */
    bool is_done;
};

/* Copies cfg. */
void backup_service_init(struct backup_service *service, const struct backup_service_cfg *cfg);
/* When no call runs any more. Accepts a closed one. */
void backup_service_close(struct backup_service *service);
