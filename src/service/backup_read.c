/* SPDX-License-Identifier: Apache-2.0 */
/* ReadBackup: returns the next chunks of a backup. The node keeps no state between calls. */
#include "service/backup.h"
#include "service/backup_internal.h"
#include "service/checks.h"
#include "service/internal.h"

static RC read_chunks(struct backup_call *c, const Novakms__V1__ReadBackupRequest *in,
                      struct service_backup *backup) {
    struct backup_head before;
    const struct span head = service_span(in->head);
    TRY(backup_call_check_taker(c, in->pass, in->permission));
    if (backup_is_held(c)) {
        (void)service_explain_hold(c->service->cfg.shared, &c->why);
        return ERR(UNAVAILABLE);
    }
    c->header.version = BACKUP_VERSION_1;
    TRY(in->header.len == 0 ? backup_call_new_file(c) : backup_call_read_header(c, in->header));
    *backup = (struct service_backup){ .key = &c->key,
                                       .header = &c->header,
                                       .now_unix_ms = c->now_unix_ms };
    if (head.len > 0) {
        TRY(backup_call_open_head(c, head, &before));
        backup->cursor.head = &before;
        backup->cursor.tag = backup_head_tag(head);
    }
    return service_backup_take(c->service->cfg.shared->kv, backup, rpc_call_arena(c->call),
                               &c->why);
}

static ProtobufCBinaryData lend(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

static uint64_t log_last(const struct backup_call *c) {
    struct service_kv *kv = c->service->cfg.shared->kv;
    const struct store *store = service_kv_lock(kv);
    uint64_t last = store_log_last(store);
    service_kv_unlock(kv, false);
    return last;
}

void backup_read(Novakms__V1__BackupService_Service *service,
                 const Novakms__V1__ReadBackupRequest *in,
                 Novakms__V1__ReadBackupResponse_Closure closure, void *closure_data) {
    struct backup_call c = backup_call_begin(service, closure_data);
    struct service_backup backup;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    struct rc rc = read_chunks(&c, in, &backup);
    xaes_key_close(&c.key);
    if (rc.err != E_OK) {
        backup_call_fail(&c, rc);
        return;
    }
    Novakms__V1__ReadBackupResponse out = NOVAKMS__V1__READ_BACKUP_RESPONSE__INIT;
    Novakms__V1__BackupSummary summary;
    backup_summary_fill(&backup.head, &summary);
    if (in->header.len == 0) {
        out.header = lend(backup_header_write(&c.header, header));
    }
    out.chunks = lend(backup.chunks);
    out.is_whole = backup.is_whole;
    out.done = backup.head.next;
    out.total = log_last(&c);
    out.summary = &summary;
    rpc_call_trust(c.call);
    closure(&out, closure_data);
}
