/* SPDX-License-Identifier: Apache-2.0 */
/* The calls about a finished backup. CheckBackup verifies chunks with the file's key, which only nodes
 * have. ConfirmBackup records that the caller has stored a complete file. */
#include <inttypes.h>

#include "backup/check.h"
#include "service/backup_job.h"

/* ---- CheckBackup ---- */

struct checking {
    struct backup_job job; /* First. */
    struct reader chunks;  /* Those that are left. */
    struct backup_position position;
    Novakms__V1__BackupSummary summary;
    Novakms__V1__CheckBackupResponse out;
};

static RC check_next(struct checking *k) {
    struct backup_call *c = &k->job.call;
    struct backup_chunk chunk;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    TRY(backup_chunk_read(&k->chunks, &chunk));
    uint8_t *scratch = arena_take(&arena, chunk.body.len + 1);
    ENSURE(scratch != NULL, NOMEM);
    return backup_check_chunk(&c->key, &c->header, &chunk, scratch, &k->position);
}

static RC step_cb(struct backup_job *job) {
    struct checking *k = (struct checking *)(void *)job;
    struct rc rc = k->chunks.len > 0 ? check_next(k) : OK;
    if (rc.err != E_OK && rc.err != E_NOMEM) {
        return FAIL(&job->call.why, MALFORMED, "the backup is damaged at chunk %" PRIu64,
                    backup_position_count(&k->position));
    }
    TRY(rc);
    if (k->chunks.len == 0) {
        novakms__v1__check_backup_response__init(&k->out);
        backup_summary_fill(&k->position.head, &k->summary);
        k->out.summary = k->position.head.is_end ? &k->summary : NULL;
        job->response = &k->out.base;
    }
    return OK;
}

static RC prepare(struct checking *k, const Novakms__V1__CheckBackupRequest *in) {
    struct backup_call *c = &k->job.call;
    TRY(backup_call_check_taker(c, in->pass, in->permission));
    rpc_call_trust(c->call);
    TRY(backup_call_read_header(c, in->header));
    k->chunks = (struct reader){ in->chunks.data, in->chunks.len };
    return backup_call_position(c, in->head, &k->position);
}

void backup_check(Novakms__V1__BackupService_Service *service,
                  const Novakms__V1__CheckBackupRequest *in,
                  Novakms__V1__CheckBackupResponse_Closure closure, void *closure_data) {
    struct checking *k = backup_job_make(service, closure_data, sizeof(*k));
    if (k != NULL) {
        k->job.step = step_cb;
        k->job.closure = (ProtobufCClosure)closure;
        backup_job_run(&k->job, prepare(k, in));
    }
}

/* ---- ConfirmBackup ---- */

static RC confirm(struct backup_call *c, const Novakms__V1__ConfirmBackupRequest *in) {
    struct backup_position end;
    TRY(backup_call_check_taker(c, in->pass, in->permission));
    TRY(backup_call_read_header(c, in->header));
    TRY(backup_call_position(c, in->end, &end));
    if (!end.head.is_end) {
        return FAIL(&c->why, INVALID, "end: is not the last head of a complete backup");
    }
    if (c->header.version == BACKUP_VERSION_1 || c->header.is_unproven) {
        return FAIL(&c->why, INVALID, "header: the backup is not marked as proven");
    }
    const struct service_own own = backup_call_own(c);
    const struct service_last_backup last = {
        .unix_ms = end.head.unix_ms,
        .permission_until_unix_s = in->permission == NULL ? 0 : in->permission->until,
    };
    return service_last_backup_note(&own, &last);
}

void backup_confirm(Novakms__V1__BackupService_Service *service,
                    const Novakms__V1__ConfirmBackupRequest *in,
                    Novakms__V1__ConfirmBackupResponse_Closure closure, void *closure_data) {
    const Novakms__V1__ConfirmBackupResponse out = NOVAKMS__V1__CONFIRM_BACKUP_RESPONSE__INIT;
    struct backup_call c = backup_call_begin(service, closure_data);
    struct rc rc = confirm(&c, in);
    xaes_key_close(&c.key);
    if (rc.err != E_OK) {
        backup_call_fail(&c, rc);
        return;
    }
    closure(&out, closure_data);
}
