/* SPDX-License-Identifier: Apache-2.0 */
/* BackupService's lifecycle, and what its methods share: building the signed text and opening the
 * file's header. */
#include "base/log.h"
#include "crypto/random.h"
#include "dispatch/checks.h"
#include "dispatch/values.h"
#include "features/approval/feature.h"
#include "features/backup/feature.h"
#include "features/backup/restore.h"
#include "features/backup/steps.h"
#include "features/backup/taking.h"
#include "keys/backup.h"
#include "keys/generations.h"

struct backup_call backup_call_begin(const struct method_call *m) {
    return (struct backup_call){
        .service = backup_service_of(m->env),
        .admission = admission_of(m->env),
        .call = m->rpc,
        .is_stranded = m->is_stranded,
        .delegate = m->caller.wallet,
        .now_unix_ms = state_clock_unix_ms(m->env->shared.clock, m->now_ms),
    };
}

void backup_call_fail(struct backup_call *c, struct rc rc) {
    status_complete(&c->why, rc);
    c->why.code = rc.err == E_NOMEM ? STATUS_UNAVAILABLE : c->why.code;
    rpc_call_fail(c->call, &c->why, NULL);
}

/* ---- The caller ---- */

RC backup_claim_submit(struct method_call *m, struct backup_claim *claim,
                       struct method_signatures given) {
    char text[BACKUP_CLAIM_BYTES];
    claim->chain_id = m->env->shared.chain_id;
    claim->kms_registry = m->env->shared.kms_registry;
    claim->until_unix_s = method_until(given.pass);
    return method_claim(m, backup_claim_text(claim, text), given);
}

RC backup_claim_taking(struct method_call *m, const Novakms__V1__SignedUntil *pass,
                       const Novakms__V1__SignedUntil *permission) {
    struct backup_claim claim = { .right = BACKUP_TAKE };
    return backup_claim_submit(
        m, &claim, (struct method_signatures){ .pass = pass, .permission = permission });
}

/* ---- The file ---- */

uint32_t backup_call_newest(const struct backup_call *c) {
    return keys_generation_newest(c->service->cfg.shared->keys, c->root);
}

RC backup_call_derive_key(struct backup_call *c) {
    return keys_backup(c->service->cfg.shared->keys, c->header.secret_hash,
                       (struct span){ c->header.id, sizeof(c->header.id) }, &c->key);
}

RC backup_call_new_file(struct backup_call *c) {
    TRY(random_bytes(c->header.id, sizeof(c->header.id)));
    state_status_master_hash(c->service->cfg.status, c->root);
    c->generation = backup_call_newest(c);
    ENSURE(keys_generation_hash(c->service->cfg.shared->keys, c->root, c->generation,
                                c->header.secret_hash),
           NOT_FOUND);
    return backup_call_derive_key(c);
}

RC backup_call_read_header(struct backup_call *c, ProtobufCBinaryData in) {
    struct rc rc = backup_header_read(dispatch_span(in), &c->header, &c->why);
    if (rc.err != E_OK) {
        status_lead(&c->why, "header: the file ");
        return rc;
    }
    state_status_master_hash(c->service->cfg.status, c->root);
    if (!keys_generation_find(c->service->cfg.shared->keys, c->root, c->header.secret_hash,
                              &c->generation)) {
        status_set(
            &c->why, STATUS_FAILED_PRECONDITION,
            "the backup was made with a different master secret than the cluster's, or with a "
            "generation that this node lacks");
        return ERR(DENIED);
    }
    return backup_call_derive_key(c);
}

RC backup_call_open_head(struct backup_call *c, struct span ciphertext, struct backup_head *out) {
    return backup_head_open(&c->key, &c->header, ciphertext, out).err == E_OK
               ? OK
               : FAIL_FOR(&c->why, MALFORMED, BACKUP_DAMAGED, "the backup is damaged");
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
    ASSERT(pthread_mutex_init(&service->mutex, NULL) == 0);
}

void backup_service_on_restored(struct backup_service *service,
                                bool (*serve_data)(void *ctx, struct status *why), void *ctx) {
    service->cfg.serve_data = serve_data;
    service->cfg.serve_data_ctx = ctx;
}

void backup_service_close(struct backup_service *service) {
    if (service->cfg.shared != NULL) {
        restore_job_close(&service->restore);
        (void)pthread_mutex_destroy(&service->mutex);
    }
    *service = (struct backup_service){ 0 };
}
