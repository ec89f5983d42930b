/* SPDX-License-Identifier: Apache-2.0 */
/* ShowBackup and RestoreBackup. A node runs one restore at a time (features/backup/restore.h). Its state outlives the
 * calls, so an interrupted client continues where it was. */
#include <inttypes.h>

#include "auth_base/rules.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "dispatch/checks.h"
#include "features/approval/admission.h"
#include "features/backup/internal.h"
#include "features/backup/restore.h"
#include "keys/generations.h"

#define KEY_COUNT_MAX 256u
/* A client repeats a part if the response was lost. One that keeps doing so lacks the part that is next. */
#define REPEAT_COUNT_MAX 3u
/* After this long without a call, a selective restore gives way to another app's. Clients retry for longer. */
#define YIELD_AFTER_MS 30000u

_Static_assert(BACKUP_HOLD_BYTES == REPLICA_HOLD_BYTES, "a restore text names the hold");

/* The parsed request of one call. */
struct request {
    struct backup_call call;
    const Novakms__V1__RestoreBackupRequest *in;
    struct backup_head end;
    struct backup_wanted wanted;
    struct backup_claim claim;
    uint64_t salvage_count;
};

static RC open_end(struct backup_call *c, ProtobufCBinaryData ciphertext, bool is_salvage,
                   struct backup_head *end) {
    TRY(backup_call_open_head(c, dispatch_span(ciphertext), end));
    return end->is_end || is_salvage ? OK : FAIL(&c->why, INVALID, "the backup is incomplete");
}

/* Creates the request that the handler finds in m->state. Returns NULL without memory. */
static struct request *begin_check(struct method_call *m) {
    struct request *r = arena_take(m->arena, sizeof(*r));
    if (r != NULL) {
        *r = (struct request){ .call = backup_call_begin(m) };
    }
    m->state = r;
    return r;
}

/* Closes the file's key, because the handler does not run if the signature is refused. */
static RC end_check(struct method_call *m, struct request *r, struct rc rc) {
    xaes_key_close(&r->call.key);
    m->why = r->call.why;
    return rc;
}

static RC claim_restore(struct method_call *m, struct request *r,
                        const Novakms__V1__SignedUntil *pass) {
    /* Version 1 names only the file's id, which whoever has an old secret can copy into a forged file. */
    if (r->claim.right == BACKUP_RESTORE_1 && r->call.generation != backup_call_newest(&r->call)) {
        return FAIL(&m->why, DENIED,
                    "signature: a text of version 1 cannot authorize a backup from before the last "
                    "rotation; upgrade novakmsctl");
    }
    return backup_claim_submit(m, &r->claim, (struct method_signatures){ .pass = pass });
}

/* ---- Files that custodians must accept ---- */

/* Whoever salvages chooses which chunks count as damaged, and so restores a part of each app's data. */
static bool is_operators_choice(const struct backup_call *c, uint64_t app_id, bool is_salvage) {
    return c->service->cfg.shared->is_on_app_registry && app_id == 0 && is_salvage;
}

/* Returns true if the file's generation or the custodians vouch for it, or approval is off. */
static bool may_restore(const struct backup_call *c, bool is_chosen, bool is_accepted) {
    struct adoption_standing standing;
    keys_generation_standing(c->service->cfg.shared->keys, c->root, clock_mono_ms(), &standing);
    return c->admission == NULL ||
           ((is_accepted || !is_chosen) &&
            adoption_accepts_file(&standing, c->header.secret_hash, is_accepted));
}

/* Call it when all parts are staged. The hash is the node's own, so no client can name another. */
static RC check_authority(struct backup_call *c, const struct restore_job *job) {
    struct approval_tally tally = { 0 };
    char hash[HEX_TEXT_BYTES(BACKUP_HASH_BYTES)];
    if (c->admission != NULL) {
        admission_count_acceptances(c->admission, job->root, job->hash.bytes, c->now_unix_ms,
                                    &tally);
    }
    const bool is_chosen = is_operators_choice(c, job->claim.terms.app_id, job->salvage_count > 0);
    if (may_restore(c, is_chosen, tally.approved_until_unix_s != 0)) {
        return OK;
    }
    hex_encode((struct span){ job->hash.bytes, sizeof(job->hash.bytes) }, hash);
    if (is_chosen) {
        status_set(
            &c->why, STATUS_FAILED_PRECONDITION,
            "a salvage restores only a part of the apps' data: use an intact backup, or %" PRIu32
            " custodians must run `novakmsctl approve --backup HASH`; %" PRIu32 " accepted 0x%s",
            admission_threshold(c->admission), tally.count, hash);
    } else {
        status_set(&c->why, STATUS_FAILED_PRECONDITION,
                   "the backup's generation %s: %" PRIu32
                   " custodians must run `novakmsctl approve "
                   "--backup HASH`, with HASH from their own records; %" PRIu32 " accepted 0x%s",
                   c->generation < backup_call_newest(c) ? "is retired" : "may be retired",
                   admission_threshold(c->admission), tally.count, hash);
    }
    c->why.reason = REASON_APPROVAL_REQUIRED;
    return ERR(DENIED);
}

/* ---- ShowBackup ---- */

RC backup_claim_show(struct method_call *m, const Novakms__V1__ShowBackupRequest *in) {
    struct request *r = begin_check(m);
    ENSURE(r != NULL, NOMEM);
    struct rc rc = backup_call_read_header(&r->call, in->header);
    rc = rc.err == E_OK ? open_end(&r->call, in->end, in->salvage != 0, &r->end) : rc;
    TRY(end_check(m, r, rc));
    r->claim = (struct backup_claim){ .right = BACKUP_RESTORE_1, .terms.app_id = in->app_id };
    memcpy(r->claim.terms.id, r->call.header.id, sizeof(r->claim.terms.id));
    return in->pass == NULL ? OK : claim_restore(m, r, in->pass);
}

void backup_show(const struct method_call *m, const Novakms__V1__ShowBackupRequest *in,
                 Novakms__V1__ShowBackupResponse_Closure closure) {
    const struct request *r = m->state;
    const bool is_chosen = is_operators_choice(&r->call, in->app_id, in->salvage != 0);
    Novakms__V1__ShowBackupResponse out = NOVAKMS__V1__SHOW_BACKUP_RESPONSE__INIT;
    Novakms__V1__BackupSummary summary;
    uint8_t hold[REPLICA_HOLD_BYTES];
    backup_summary_fill(&r->call, &r->end, &summary);
    out.summary = &summary;
    out.files_apart_ms_max = state_store_cfg(m->env->shared.kv)->tombstone_retention_ms;
    out.acceptance_threshold =
        may_restore(&r->call, is_chosen, false) ? 0 : admission_threshold(r->call.admission);
    out.is_truncated = !r->end.is_end;
    out.is_data_held = dispatch_is_held(r->call.service->cfg.shared, hold);
    out.hold_id = (ProtobufCBinaryData){ out.is_data_held ? sizeof(hold) : 0, hold };
    closure(&out, m->rpc);
}

/* ---- The request ---- */

static RC read_wanted(struct backup_call *c, const Novakms__V1__RestoreBackupRequest *in,
                      struct backup_wanted *wanted) {
    if (in->n_keys > KEY_COUNT_MAX) {
        return FAIL(&c->why, INVALID, "keys: at most %u may be named", KEY_COUNT_MAX);
    }
    if (in->app_id == 0 && (in->n_keys > 0 || in->prefix.len > 0)) {
        return FAIL(&c->why, INVALID, "app_id: is needed to select keys");
    }
    if (in->app_id != 0 && auth_app_is_reserved(in->app_id)) {
        return FAIL(&c->why, INVALID, "app_id: is reserved");
    }
    struct span *keys = arena_take(rpc_call_arena(c->call), in->n_keys * sizeof(*keys));
    ENSURE(keys != NULL, NOMEM);
    for (size_t i = 0; i < in->n_keys; i++) {
        keys[i] = dispatch_span(in->keys[i]);
    }
    *wanted = (struct backup_wanted){ .is_all = in->app_id == 0,
                                      .app_id = in->app_id,
                                      .keys = keys,
                                      .key_count = in->n_keys,
                                      .prefix = dispatch_span(in->prefix) };
    return OK;
}

static RC read_claim(struct backup_call *c, struct request *r) {
    const Novakms__V1__RestoreTerms *given = r->in->terms;
    struct backup_terms *terms = &r->claim.terms;
    r->claim.right = given == NULL ? BACKUP_RESTORE_1 : BACKUP_RESTORE;
    terms->taken_unix_s = r->end.unix_ms / 1000;
    terms->app_count = r->end.app_count;
    terms->record_count = r->end.record_count;
    TRY(backup_terms_set_file(terms, &c->header, dispatch_span(r->in->end)));
    if (backup_terms_select(terms, &r->wanted).err != E_OK) {
        return FAIL(&c->why, INVALID, "keys: a key or the prefix has more than %d bytes",
                    STORE_KEY_BYTES_MAX);
    }
    if (given == NULL) {
        (void)dispatch_is_held(c->service->cfg.shared, terms->hold);
        return OK;
    }
    if (given->selection != NULL) {
        terms->key_count = given->selection->keys;
        terms->has_prefix = given->selection->has_prefix != 0;
        TRY(span_copy(dispatch_span(given->selection->hash), terms->selection,
                      sizeof(terms->selection)));
    }
    terms->nonce = given->nonce;
    terms->has_more = r->wanted.is_all && given->has_more != 0;
    terms->earlier_count = r->wanted.is_all ? given->earlier_files : 0;
    terms->is_salvage = r->salvage_count > 0;
    if (r->wanted.is_all && given->hold_id.len != sizeof(terms->hold)) {
        return FAIL(&c->why, INVALID, "hold_id: has %zu bytes; it must have %d", given->hold_id.len,
                    BACKUP_HOLD_BYTES);
    }
    return r->wanted.is_all
               ? span_copy(dispatch_span(given->hold_id), terms->hold, sizeof(terms->hold))
               : OK;
}

static RC read_request(struct backup_call *c, struct request *r) {
    const Novakms__V1__RestoreBackupRequest *in = r->in;
    if (in->restore_id.len != RESTORE_ID_BYTES) {
        return FAIL(&c->why, INVALID, "restore_id: has %zu bytes; it must have %d",
                    in->restore_id.len, RESTORE_ID_BYTES);
    }
    r->salvage_count = in->terms == NULL ? 0 : in->terms->salvage_parts;
    TRY(backup_call_read_header(c, in->header));
    TRY(open_end(c, in->end, r->salvage_count > 0, &r->end));
    TRY(read_wanted(c, in, &r->wanted));
    return read_claim(c, r);
}

RC backup_claim_restore(struct method_call *m, const Novakms__V1__RestoreBackupRequest *in) {
    struct request *r = begin_check(m);
    ENSURE(r != NULL, NOMEM);
    r->in = in;
    TRY(end_check(m, r, read_request(&r->call, r)));
    /* An operator who could choose the keys could rewind one balance at will. */
    m->caller.app_id = m->env->shared.is_on_app_registry ? in->app_id : 0;
    if (m->caller.app_id != 0 && r->claim.right == BACKUP_RESTORE_1) {
        return FAIL(&m->why, DENIED,
                    "signature: only the app's owner can sign this restore, with a text of version "
                    "2, which names the keys");
    }
    return claim_restore(m, r, in->pass);
}

#define SAME_BYTES(a, b) \
    span_equal((struct span){ (a), sizeof(a) }, (struct span){ (b), sizeof(b) })

/* A full restore needs a cluster that awaits one, and a selective restore needs a cluster that
 * serves data. A takeover supplies its own data. The caller holds the service's mutex, which excludes a resume. */
static RC check_state(struct backup_call *c, const struct request *r) {
    const char *reason = NULL;
    uint8_t hold[REPLICA_HOLD_BYTES];
    const bool is_held = dispatch_is_held(c->service->cfg.shared, hold);
    if (is_held && dispatch_explain_hold(hold, &c->why)) {
        c->why.code = STATUS_FAILED_PRECONDITION;
        return ERR(DENIED);
    }
    if (is_held && !r->wanted.is_all) {
        reason = "the cluster is awaiting a full restore: leave out the app and its keys";
    } else if (!is_held && r->wanted.is_all) {
        reason = "the cluster serves data: only a selective restore of one app is possible";
    } else if (is_held && !SAME_BYTES(hold, r->claim.terms.hold)) {
        reason = "signature: is for another loss of data; sign the current text";
    }
    if (reason != NULL) {
        status_set(&c->why, STATUS_FAILED_PRECONDITION, "%s", reason);
    }
    return reason == NULL ? OK : ERR(DENIED);
}

/* ---- The job ---- */

static bool is_same_work(const struct restore_job *job, const struct request *r) {
    const struct backup_terms *a = &job->claim.terms;
    const struct backup_terms *b = &r->claim.terms;
    return SAME_BYTES(a->file, b->file) && a->app_id == b->app_id &&
           SAME_BYTES(a->selection, b->selection) && job->salvage_count == r->salvage_count;
}

static bool is_same_signature(const struct restore_job *job, const struct request *r) {
    char a[BACKUP_CLAIM_BYTES];
    char b[BACKUP_CLAIM_BYTES];
    return strcmp(backup_claim_text(&job->claim, a), backup_claim_text(&r->claim, b)) == 0;
}

static bool is_same_client(const struct restore_job *job, const struct request *r) {
    return span_equal((struct span){ job->id, sizeof(job->id) }, dispatch_span(r->in->restore_id));
}

/* Staged parts do not depend on the signature, so another one may continue with them. */
static bool can_continue(const struct restore_job *job, const struct request *r) {
    return job != NULL && job->restorer != NULL && is_same_work(job, r) &&
           (backup_restorer_left(job->restorer) > 0 || is_same_signature(job, r)) &&
           restore_job_is_kept(job);
}

static RC start(struct backup_call *c, const struct request *r) {
    struct backup_service *s = c->service;
    const struct backup_restorer_cfg cfg = { .limits = state_store_cfg(s->cfg.shared->kv),
                                             .header = &c->header,
                                             .end = &r->end,
                                             .salvage_count = r->salvage_count };
    struct backup_hash hash;
    restore_job_close(&s->restore);
    TRY(backup_hash_begin(&hash, &c->header, dispatch_span(r->in->end)));
    TRY(restore_job_init(&s->restore, &s->cfg, c->root, &cfg));
    s->restore->hash = hash;
    LOG(WARN, "backup.restore", "begins records=%" PRIu64 " of_unix_ms=%" PRIu64 " app=%" PRIu64,
        r->end.record_count, r->end.unix_ms, r->wanted.app_id);
    if (r->claim.right == BACKUP_RESTORE_1) {
        LOG(WARN, "backup.restore",
            "reason=\"the signature is of the deprecated version 1, which names neither the "
            "backup's date nor the keys; upgrade novakmsctl\"");
    }
    return OK;
}

/* Where owners sign, one of them could otherwise leave another's data partly restored. */
static bool is_taken_by_another_app(const struct backup_service *s, uint64_t app_id) {
    const struct restore_job *job = s->restore;
    return s->cfg.shared->is_on_app_registry && app_id != 0 && job != NULL &&
           job->restorer != NULL && job->claim.terms.app_id != 0 &&
           job->claim.terms.app_id != app_id &&
           clock_mono_ms() < job->called_at_ms + YIELD_AFTER_MS;
}

static RC find_job(struct backup_call *c, const struct request *r) {
    struct backup_service *s = c->service;
    if (is_taken_by_another_app(s, r->wanted.app_id)) {
        return FAIL(&c->why, UNAVAILABLE, "this node is restoring another app's data; try again");
    }
    bool continues = can_continue(s->restore, r);
    if (!continues || backup_restorer_left(s->restore->restorer) > 0) {
        TRY(restore_check_unused(s->cfg.shared, &r->claim, c->now_unix_ms, &c->why));
    }
    TRY(continues ? OK : start(c, r));
    ASSERT(s->restore != NULL);
    s->restore->claim = r->claim;
    s->restore->called_at_ms = clock_mono_ms();
    return span_copy(dispatch_span(r->in->restore_id), s->restore->id, sizeof(s->restore->id));
}

/* Every part is hashed exactly when it is staged, whichever call or client sends it. */
static RC stage_next(struct backup_call *c, const struct backup_chunk *chunk,
                     const struct backup_opened *opened, const struct backup_step *step) {
    struct restore_job *job = c->service->restore;
    TRY(backup_restorer_stage(job->restorer, opened, step, &c->why));
    return backup_hash_add(&job->hash, chunk);
}

static RC stage(struct backup_call *c, const struct request *r, const struct backup_step *step) {
    struct restore_job *job = c->service->restore;
    const struct backup_chunk chunk = { dispatch_span(r->in->head), dispatch_span(r->in->body) };
    uint64_t left = backup_restorer_left(job->restorer);
    struct backup_opened opened;
    if (chunk.head.len == 0 || left == 0) {
        return OK;
    }
    struct rc rc = backup_open(&c->key, &c->header, &chunk, rpc_call_arena(c->call), &opened);
    TRY(err_class(rc.err) == ERR_PEER ? OK : rc);
    if (r->salvage_count > 0) {
        const struct backup_opened *intact = rc.err == E_OK ? &opened : NULL;
        return r->in->part == left - 1 ? stage_next(c, &chunk, intact, step) : OK;
    }
    if (rc.err != E_OK) {
        return FAIL_FOR(&c->why, MALFORMED, BACKUP_DAMAGED,
                        "the backup is damaged: chunk %" PRIu64 " does not decrypt", left - 1);
    }
    job->repeat_count = opened.head.number >= left ? job->repeat_count + 1 : 0;
    return job->repeat_count > 0 && job->repeat_count <= REPEAT_COUNT_MAX
               ? OK
               : stage_next(c, &chunk, &opened, step);
}

static RC work(struct backup_call *c, const struct request *r, struct status *waits_for) {
    struct restore_job *job = c->service->restore;
    const struct backup_step step = { &r->wanted, c->now_unix_ms };
    TRY(stage(c, r, &step));
    if (backup_restorer_left(job->restorer) > 0) {
        return OK;
    }
    /* Once records are being written, a refusal would only leave the restore incomplete. */
    const enum backup_phase phase = backup_restorer_phase(job->restorer);
    TRY(phase == BACKUP_CHECKING || phase == BACKUP_CHECKED ? check_authority(c, job) : OK);
    struct rc rc = restore_job_advance(job, &step, &c->why);
    if (rc.err == E_AGAIN) {
        *waits_for = c->why;
        return OK;
    }
    return rc;
}

/* The caller holds the service's mutex. */
static RC go_on(struct backup_call *c, const struct request *r, struct status *waits_for) {
    struct backup_service *s = c->service;
    const struct restore_job *last = s->restore;
    if (last != NULL && last->restorer == NULL && is_same_client(last, r) &&
        is_same_work(last, r)) {
        return OK; /* The last response was lost. */
    }
    TRY(check_state(c, r));
    TRY(find_job(c, r));
    struct rc rc = work(c, r, waits_for);
    if (rc.err != E_OK && rc.err != E_UNAVAILABLE) {
        status_complete(&c->why, rc);
        LOG(WARN, "backup.restore", "failed code=%s", status_name(c->why.code));
        restore_job_close(&s->restore);
    }
    return rc;
}

static RC list_renamed(const struct restore_job *job, struct arena *arena,
                       Novakms__V1__RestoreBackupResponse *out) {
    out->renamed_records = arena_take(arena, job->renamed_count * sizeof(*out->renamed_records));
    ENSURE(out->renamed_records != NULL, NOMEM);
    for (size_t i = 0; i < job->renamed_count; i++) {
        const struct restore_renamed *renamed = &job->renamed[i];
        Novakms__V1__RenamedRecord *record = arena_take(arena, sizeof(*record) + renamed->key_len);
        ENSURE(record != NULL, NOMEM);
        novakms__v1__renamed_record__init(record);
        record->app_id = renamed->app_id;
        record->key = (ProtobufCBinaryData){ renamed->key_len, (uint8_t *)(record + 1) };
        memcpy(record->key.data, renamed->key, renamed->key_len);
        out->renamed_records[out->n_renamed_records++] = record;
    }
    return OK;
}

static RC report(const struct restore_job *job, struct arena *arena,
                 Novakms__V1__RestoreBackupResponse *out) {
    if (job->restorer != NULL) {
        out->left = backup_restorer_left(job->restorer);
        out->records = backup_restorer_tally(job->restorer)->restored_count;
        return OK;
    }
    out->is_done = true;
    out->records = job->tally.restored_count;
    out->expired = job->tally.expired_count;
    out->newer = job->tally.newer_count;
    out->renamed = job->tally.renamed_count;
    out->missing = job->tally.missing_count;
    out->missing_chunks = job->tally.missing_chunk_count;
    return list_renamed(job, arena, out);
}

static RC restore(struct backup_call *c, const struct request *r,
                  Novakms__V1__RestoreBackupResponse *out, struct status *waits_for) {
    if (r->in->terms != NULL && r->in->terms->selection != NULL) {
        return OK;
    }
    TRY(backup_call_derive_key(c));
    if (pthread_mutex_trylock(&c->service->mutex) != 0) {
        return FAIL(&c->why, UNAVAILABLE, "another part is being restored; try again");
    }
    struct rc rc = go_on(c, r, waits_for);
    rc = rc.err == E_OK ? report(c->service->restore, rpc_call_arena(c->call), out) : rc;
    (void)pthread_mutex_unlock(&c->service->mutex);
    return rc;
}

void backup_restore(const struct method_call *m, const Novakms__V1__RestoreBackupRequest *in,
                    Novakms__V1__RestoreBackupResponse_Closure closure) {
    (void)in;
    const struct request *r = m->state;
    struct backup_call c = r->call;
    Novakms__V1__RestoreBackupResponse out = NOVAKMS__V1__RESTORE_BACKUP_RESPONSE__INIT;
    struct status waits_for = { 0 };
    struct rc rc = restore(&c, r, &out, &waits_for);
    xaes_key_close(&c.key);
    if (rc.err != E_OK) {
        backup_call_fail(&c, rc);
        return;
    }
    out.waits_for = waits_for.text;
    closure(&out, m->rpc);
}

void backup_service_expire(struct backup_service *service, uint64_t now_ms) {
    if (pthread_mutex_trylock(&service->mutex) != 0) {
        return;
    }
    const struct restore_job *job = service->restore;
    if (job != NULL && now_ms > job->called_at_ms + BACKUP_RESTORE_IDLE_MS) {
        if (job->restorer != NULL) {
            LOG(WARN, "backup.restore", "abandoned records=%" PRIu64,
                backup_restorer_tally(job->restorer)->restored_count);
        }
        restore_job_close(&service->restore);
    }
    (void)pthread_mutex_unlock(&service->mutex);
}
