/* SPDX-License-Identifier: Apache-2.0 */
/* BackupService's lifecycle, and what its methods share: authorizing the caller and opening the
 * file's header. */
#include "base/log.h"
#include "crypto/random.h"
#include "dispatch/checks.h"
#include "dispatch/values.h"
#include "features/backup/pass.h"
#include "features/backup/restore.h"
#include "features/backup/steps.h"
#include "features/backup/taking.h"
#include "keys/backup.h"
#include "keys/generations.h"
#include "state/audit.h"
#include "state/stranded.h"

struct backup_call backup_call_begin(void *service, void *closure_data) {
    struct backup_service *self = service;
    struct rpc_call *call = rpc_call_from(closure_data);
    return (struct backup_call){
        .service = self,
        .call = call,
        .is_stranded = service_is_stranded(self->cfg.shared->readiness),
        .now_unix_ms = service_clock_unix_ms(self->cfg.shared->clock, uv_now(rpc_call_loop(call))),
    };
}

void backup_call_fail(struct backup_call *c, struct rc rc) {
    status_complete(&c->why, rc);
    c->why.code = rc.err == E_NOMEM ? STATUS_UNAVAILABLE : c->why.code;
    rpc_call_fail(c->call, &c->why, NULL);
}

/* ---- The caller ---- */

static struct pass_judge judge_of(const struct backup_call *c) {
    const struct backup_service_cfg *cfg = &c->service->cfg;
    const struct service_status_cfg *node = service_status_cfg(cfg->status);
    return (struct pass_judge){ .chain_id = node->chain_id,
                                .kms_registry = node->kms_registry,
                                .now_unix_s = c->now_unix_ms / 1000,
                                .check_owner = cfg->check_owner,
                                .ctx = cfg->ctx };
}

struct pass_signed service_signed_of(const Novakms__V1__SignedUntil *in) {
    struct pass_signed out = { 0 };
    if (in != NULL) {
        out.until_unix_s = in->until;
        out.signature = service_span(in->signature);
    }
    return out;
}

static struct rc count_refusal(const struct backup_call *c, struct rc rc) {
    if (rc.err == E_DENIED) {
        audit_note(c->service->cfg.shared->audit, AUDIT_CALLER_REFUSED, NULL,
                   "reason=\"no valid signature for backups\"");
    }
    return rc;
}

RC backup_call_check_restore(struct backup_call *c, const Novakms__V1__SignedUntil *pass,
                             struct backup_claim *claim) {
    const struct pass_signed given = service_signed_of(pass);
    const struct pass_judge judge = judge_of(c);
    /* Version 1 names only the file's id, which whoever has an old secret can copy into a forged file. */
    if (claim->right == BACKUP_RESTORE_1 && c->generation != backup_call_newest(c)) {
        return FAIL(&c->why, DENIED,
                    "signature: a text of version 1 cannot authorize a backup from before the last "
                    "rotation; upgrade novakmsctl");
    }
    return count_refusal(c, backup_pass_restore(&given, &judge, claim, &c->why));
}

RC backup_call_check_taker(struct backup_call *c, const Novakms__V1__SignedUntil *own,
                           const Novakms__V1__SignedUntil *permission) {
    const struct pass pass = { .own = service_signed_of(own),
                               .permission = service_signed_of(permission) };
    struct pass_judge judge = judge_of(c);
    judge.check_owner = c->service->cfg.check_taker;
    if (c->is_stranded) {
        const uint64_t now_ms = uv_now(rpc_call_loop(c->call));
        judge.now_unix_s =
            service_clock_steady_unix_ms(c->service->cfg.shared->clock, now_ms) / 1000;
    }
    TRY(count_refusal(c, backup_pass_take(&pass, &judge, &c->delegate, &c->why)));
    if (!wallet_is_zero(&c->delegate)) {
        audit_note(c->service->cfg.shared->audit, AUDIT_PERMISSION_USED, &c->delegate,
                   "scope=backup");
    }
    return OK;
}

/* ---- The file ---- */

/* Sets c->root, which does not change during the call. */
static RC find_root(struct backup_call *c) {
    if (!c->is_stranded && !service_readiness_admits(c->service->cfg.shared->readiness)) {
        return FAIL(&c->why, UNAVAILABLE, "this node is not in service; try another node");
    }
    service_status_master_hash(c->service->cfg.status, c->root);
    if (!c->is_stranded) {
        return OK;
    }
    TRY(service_stranded_check(c->service->cfg.shared, c->root, &c->why));
    if (c->stranded_files == BACKUP_STRANDED_ANY ||
        (c->stranded_files == BACKUP_STRANDED_UNPROVEN && c->header.is_unproven)) {
        return OK;
    }
    return FAIL(&c->why, UNAVAILABLE,
                "this node is not in service; try another node. If none serves, save this node's "
                "data with backup --unproven");
}

uint32_t backup_call_newest(const struct backup_call *c) {
    return keys_generation_newest(c->service->cfg.shared->keys, c->root);
}

static RC derive_key(struct backup_call *c) {
    return keys_backup(c->service->cfg.shared->keys, c->header.secret_hash,
                       (struct span){ c->header.id, sizeof(c->header.id) }, &c->key);
}

RC backup_call_new_file(struct backup_call *c) {
    TRY(random_bytes(c->header.id, sizeof(c->header.id)));
    TRY(find_root(c));
    c->generation = backup_call_newest(c);
    ENSURE(keys_generation_hash(c->service->cfg.shared->keys, c->root, c->generation,
                                c->header.secret_hash),
           NOT_FOUND);
    return derive_key(c);
}

RC backup_call_read_header(struct backup_call *c, ProtobufCBinaryData in) {
    struct rc rc = backup_header_read(service_span(in), &c->header, &c->why);
    if (rc.err != E_OK) {
        status_lead(&c->why, "header: the file ");
        return rc;
    }
    TRY(find_root(c));
    if (!keys_generation_find(c->service->cfg.shared->keys, c->root, c->header.secret_hash,
                              &c->generation)) {
        status_set(
            &c->why, STATUS_FAILED_PRECONDITION,
            "the backup was made with a different master secret than the cluster's, or with a "
            "generation that this node lacks");
        return ERR(DENIED);
    }
    return derive_key(c);
}

RC backup_call_open_head(struct backup_call *c, struct span ciphertext, struct backup_head *out) {
    return backup_head_open(&c->key, &c->header, ciphertext, out).err == E_OK
               ? OK
               : FAIL_FOR(&c->why, MALFORMED, BACKUP_DAMAGED, "the backup is damaged");
}

bool backup_is_held(const struct backup_call *c) {
    const struct service_shared *shared = c->service->cfg.shared;
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)service_kv_lock(shared->kv);
    bool is_held = replica_is_held(shared->replica, hold);
    service_kv_unlock(shared->kv, false);
    return is_held;
}

void backup_summary_fill(const struct backup_call *c, const struct backup_head *head,
                         Novakms__V1__BackupSummary *out) {
    novakms__v1__backup_summary__init(out);
    out->unix_ms = head->unix_ms;
    out->apps = head->app_count;
    out->records = head->record_count;
    out->generation = c->generation;
    out->newest_generation = backup_call_newest(c);
}

/* ---- Lifecycle ---- */

void backup_service_init(struct backup_service *service, const struct backup_service_cfg *cfg) {
    *service = (struct backup_service){ .cfg = *cfg };
    service->service = (Novakms__V1__BackupService_Service){
        .base = NOVAKMS__V1__BACKUP_SERVICE__BASE_INIT,
        .read_backup = backup_read,
        .check_backup = backup_check,
        .confirm_backup = backup_confirm,
        .show_backup = backup_show,
        .restore_backup = backup_restore,
    };
    ASSERT(pthread_mutex_init(&service->mutex, NULL) == 0);
}

void backup_service_close(struct backup_service *service) {
    if (service->cfg.shared != NULL) {
        restore_job_close(&service->restore);
        (void)pthread_mutex_destroy(&service->mutex);
    }
    *service = (struct backup_service){ 0 };
}
