/* SPDX-License-Identifier: Apache-2.0 */
/* The calls about a finished backup. CheckBackup verifies a chunk with the file's key, which only nodes
 * have. ConfirmBackup records that the caller has stored a complete file. */
#include <inttypes.h>

#include "base/clock.h"
#include "features/backup/taking.h"
#include "formats/backup_check.h"

/* ---- CheckBackup ---- */

static RC check(struct backup_call *c, const Novakms__V1__CheckBackupRequest *in,
                struct backup_position *position) {
    const struct backup_chunk chunk = { { in->head.data, in->head.len },
                                        { in->body.data, in->body.len } };
    TRY(backup_call_read_header(c, in->header));
    if (chunk.head.len == 0) {
        return OK;
    }
    TRY(backup_call_position(c, in->previous, position));
    uint8_t *scratch = arena_take(rpc_call_arena(c->call), chunk.body.len + 1);
    ENSURE(scratch != NULL, NOMEM);
    if (backup_check_chunk(&c->key, &c->header, &chunk, scratch, position).err != E_OK) {
        return FAIL_FOR(&c->why, MALFORMED, BACKUP_DAMAGED,
                        "the backup is damaged at chunk %" PRIu64, backup_position_count(position));
    }
    return OK;
}

void backup_check(const struct method_call *m, const Novakms__V1__CheckBackupRequest *in,
                  Novakms__V1__CheckBackupResponse_Closure closure) {
    Novakms__V1__CheckBackupResponse out = NOVAKMS__V1__CHECK_BACKUP_RESPONSE__INIT;
    Novakms__V1__BackupSummary summary;
    struct backup_position position = { 0 };
    uint64_t began_us = clock_mono_us();
    struct backup_call c = backup_call_begin(m);
    struct rc rc = check(&c, in, &position);
    xaes_key_close(&c.key);
    if (rc.err != E_OK) {
        backup_call_fail(&c, rc);
        return;
    }
    backup_summary_fill(&c, &position.head, &summary);
    out.summary = position.head.is_end ? &summary : NULL;
    out.work_us = clock_mono_us() - began_us;
    closure(&out, m->rpc);
}

/* ---- ConfirmBackup ---- */

static RC confirm(struct backup_call *c, const Novakms__V1__ConfirmBackupRequest *in) {
    struct backup_position end;
    TRY(backup_call_read_header(c, in->header));
    TRY(backup_call_position(c, in->end, &end));
    if (!end.head.is_end) {
        return FAIL(&c->why, INVALID, "end: is not the last head of a complete backup");
    }
    if (c->header.version == BACKUP_VERSION_1 || c->header.is_unproven) {
        return FAIL(&c->why, INVALID, "header: the backup is not marked as proven");
    }
    if (c->generation != backup_call_newest(c)) { /* An old secret could forge its date. */
        return FAIL(&c->why, INVALID, "header: the backup is from before the last rotation");
    }
    const struct state_own own = backup_call_own(c);
    const struct backup_last last = {
        .unix_ms = end.head.unix_ms,
        .permission_until_unix_s = in->permission == NULL ? 0 : in->permission->until,
        .generation = c->generation,
    };
    return backup_last_note(&own, &last);
}

void backup_confirm(const struct method_call *m, const Novakms__V1__ConfirmBackupRequest *in,
                    Novakms__V1__ConfirmBackupResponse_Closure closure) {
    const Novakms__V1__ConfirmBackupResponse out = NOVAKMS__V1__CONFIRM_BACKUP_RESPONSE__INIT;
    struct backup_call c = backup_call_begin(m);
    struct rc rc = confirm(&c, in);
    xaes_key_close(&c.key);
    if (rc.err != E_OK) {
        backup_call_fail(&c, rc);
        return;
    }
    closure(&out, m->rpc);
}
