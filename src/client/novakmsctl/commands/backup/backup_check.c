/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the chunks of a backup file to a node for verification. */
#include "novakmsctl/commands/backup/backup_check.h"

#include "novakmsctl/commands/backup/backup_pipeline.h"

struct checking {
    struct ctl_taker *taker;
    const struct backup_file *file;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    size_t verified_count; /* Chunks. */
    size_t first_idx;      /* The pipeline's first chunk. */
    size_t next_idx;       /* The chunk of its next request. */
    Novakms__V1__BackupSummary *summary;
    bool is_intact;
};

static void init_request(struct checking *k, Novakms__V1__CheckBackupRequest *request) {
    novakms__v1__check_backup_request__init(request);
    request->pass = &k->taker->pass.message;
    request->permission = k->taker->o->permission != NULL ? &k->taker->permission.message : NULL;
    request->header = ctl_backup_bytes(backup_header_write(&k->file->header, k->header));
}

static RC add_chunk(const struct checking *k, size_t idx, struct arena *arena,
                    Novakms__V1__CheckBackupRequest *request, struct status *why) {
    struct backup_chunk previous = { 0 };
    struct backup_chunk chunk;
    TRY(idx == 0 ? OK : backup_file_read(k->file, idx - 1, arena, &previous, why));
    TRY(backup_file_read(k->file, idx, arena, &chunk, why));
    request->previous = ctl_backup_bytes(previous.head);
    request->head = ctl_backup_bytes(chunk.head);
    request->body = ctl_backup_bytes(chunk.body);
    return OK;
}

static void note_verified(struct checking *k, const ProtobufCMessage *message) {
    const Novakms__V1__CheckBackupResponse *response = (const void *)message;
    k->verified_count++;
    k->is_intact = response->summary != NULL;
    if (k->is_intact) {
        *k->summary = *response->summary; /* Numbers only. */
    }
    ctl_progress("check", k->verified_count, k->file->count);
}

/* ---- The pipeline; after any failure, verify_one finds the reason ---- */

static const ProtobufCMessage *next_cb(void *ctx, struct arena *arena) {
    struct checking *k = ctx;
    struct status why;
    Novakms__V1__CheckBackupRequest *request = arena_take(arena, sizeof(*request));
    if (request == NULL || k->next_idx == k->file->count) {
        return NULL;
    }
    init_request(k, request);
    return add_chunk(k, k->next_idx++, arena, request, &why).err == E_OK ? &request->base : NULL;
}

static bool receive_cb(void *ctx, size_t number, const ProtobufCMessage *response,
                       struct ctl_pace *pace) {
    struct checking *k = ctx;
    if (response == NULL || k->first_idx + number != k->verified_count) {
        return false;
    }
    pace->work_us = ((const Novakms__V1__CheckBackupResponse *)(const void *)response)->work_us;
    note_verified(k, response);
    return true;
}

static void verify_many(struct checking *k) {
    const struct ctl_pipeline pipeline = { .o = k->taker->o,
                                           .client = k->taker->client,
                                           .method = "CheckBackup",
                                           .next = next_cb,
                                           .receive = receive_cb,
                                           .ctx = k };
    k->first_idx = k->verified_count;
    k->next_idx = k->verified_count;
    ctl_pipeline_run(&pipeline, (struct ctl_pace){ (size_t)(k->file->len / k->file->count), 0 });
}

/* ---- Single calls ---- */

/* AGAIN: the call failed. */
static RC call(struct checking *k, const Novakms__V1__CheckBackupRequest *request,
               struct novakms_result **result) {
    novakms_free(result);
    ProtobufCMessage *response =
        ctl_backup_transfer(k->taker->o, k->taker->client, "CheckBackup", &request->base, result);
    ENSURE(response != NULL, AGAIN);
    if (request->head.len > 0) {
        note_verified(k, response);
    }
    protobuf_c_message_free_unpacked(response, NULL);
    return OK;
}

/* A new connection accepts a large request only after a small one. */
static RC verify_one(struct checking *k, struct novakms_result **result, struct status *why) {
    Novakms__V1__CheckBackupRequest request;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 3 * BACKUP_BODY_BYTES_MAX);
    init_request(k, &request);
    TRY(call(k, &request, result));
    TRY(add_chunk(k, k->verified_count, &arena, &request, why));
    return call(k, &request, result);
}

static RC verify(struct checking *k, struct novakms_result **result, struct status *why) {
    while (k->verified_count < k->file->count) {
        TRY(verify_one(k, result, why));
        verify_many(k);
    }
    return k->is_intact ? OK
                        : FAIL(why, MALFORMED, "the node did not confirm the end of the backup");
}

bool ctl_backup_verify(struct ctl_taker *taker, const struct backup_file *file,
                       Novakms__V1__BackupSummary *summary, struct novakms_result **result,
                       struct status *why) {
    struct checking k = { .taker = taker, .file = file, .summary = summary };
    *result = NULL;
    struct rc rc = verify(&k, result, why);
    if (rc.err != E_OK && rc.err != E_AGAIN) {
        status_complete(why, rc);
    }
    if (rc.err != E_AGAIN) {
        novakms_free(result);
    }
    return rc.err == E_OK;
}
