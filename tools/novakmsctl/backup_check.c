/* SPDX-License-Identifier: Apache-2.0 */
#include "backup_check.h"

#define REQUEST_BYTES ((size_t)2 * 1024 * 1024)
#define TRY_COUNT_MAX 3u

struct checking {
    struct ctl_taker *taker;
    const struct backup_file *file;
    size_t verified_count;           /* Chunks. */
    uint8_t head[BACKUP_HEAD_BYTES]; /* Of the last verified chunk. */
    Novakms__V1__BackupSummary *summary;
    bool is_intact;
    struct novakms_result *result; /* Of the last call. */
};

static ProtobufCBinaryData lend(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

static bool send_chunks(struct checking *k, struct span chunks) {
    Novakms__V1__CheckBackupRequest request = NOVAKMS__V1__CHECK_BACKUP_REQUEST__INIT;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    request.pass = &k->taker->pass.message;
    request.permission = k->taker->o->permission != NULL ? &k->taker->permission.message : NULL;
    request.header = lend(backup_header_write(&k->file->header, header));
    request.head = (ProtobufCBinaryData){ k->verified_count == 0 ? 0 : sizeof(k->head), k->head };
    request.chunks = lend(chunks);
    novakms_free(&k->result);
    ProtobufCMessage *answer = ctl_backup_transfer(k->taker->o, k->taker->client, "CheckBackup",
                                                   &request.base, &k->result);
    if (answer == NULL) {
        return false;
    }
    const Novakms__V1__CheckBackupResponse *response = (Novakms__V1__CheckBackupResponse *)answer;
    k->is_intact = response->summary != NULL;
    if (k->is_intact) {
        *k->summary = *response->summary; /* Numbers only. */
    }
    protobuf_c_message_free_unpacked(answer, NULL);
    return true;
}

/* Sends the next chunks. AGAIN: the call failed. */
static RC verify_next(struct checking *k, size_t bytes_max, struct status *why) {
    struct span chunks = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    const struct backup_range range = { k->verified_count, bytes_max };
    TRY(backup_file_read_range(k->file, &range, &arena, &chunks, why));
    ENSURE(send_chunks(k, chunks), AGAIN);
    struct reader r = { chunks.ptr, chunks.len };
    while (r.len > 0) {
        struct backup_chunk chunk;
        TRY(backup_chunk_read(&r, &chunk));
        TRY(span_copy(chunk.head, k->head, sizeof(k->head)));
        k->verified_count++;
    }
    ctl_progress("check", k->verified_count, k->file->count);
    return OK;
}

/* A new connection accepts large requests only after a small one, so every try begins with one. Retries
 * send less at a time, in case the link is slow. */
static RC verify(struct checking *k, struct status *why) {
    struct rc rc = ERR(AGAIN);
    for (unsigned i = 0; i < TRY_COUNT_MAX && rc.err == E_AGAIN; i++) {
        ENSURE(send_chunks(k, SPAN_EMPTY), AGAIN);
        do {
            rc = verify_next(k, REQUEST_BYTES >> (3 * i), why);
        } while (rc.err == E_OK && k->verified_count < k->file->count);
    }
    TRY(rc);
    return k->is_intact ? OK
                        : FAIL(why, MALFORMED, "the node did not confirm the end of the backup");
}

bool ctl_backup_verify(struct ctl_taker *taker, const struct backup_file *file,
                       Novakms__V1__BackupSummary *summary, struct novakms_result **result,
                       struct status *why) {
    struct checking k = { .taker = taker, .file = file, .summary = summary };
    struct rc rc = verify(&k, why);
    if (rc.err != E_OK && rc.err != E_AGAIN) {
        status_complete(why, rc);
    }
    if (rc.err != E_AGAIN) {
        novakms_free(&k.result);
    }
    *result = k.result;
    return rc.err == E_OK;
}
