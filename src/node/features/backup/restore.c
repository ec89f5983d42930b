/* SPDX-License-Identifier: Apache-2.0 */
/* A signature works once because of two marks in the cluster's namespace, named by the hash of its text.
 * "begun" is created before the first write, and "done" after the last. A restore that finds "begun" without
 * "done" was interrupted: it continues, but skips every key that has changed since that mark. In a serving
 * cluster both marks are conditional writes, so only one restore can complete.
 *
 * A cluster that is awaiting a restore cannot make conditional writes. There the text names the hold, which
 * ends with the last file and never returns. Both marks are plain writes, made at the start. */
#include "features/backup/restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "audit/audit.h"
#include "auth_base/rules.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "crypto/sha256.h"
#include "features/backup/steps.h"
#include "features/backup/whole.h"
#include "features/kv/kv.h"
#include "state/audit_gaps.h"
#include "state/own_records.h"

/* Sections and wallets that one call handles. Its worker serves no other call meanwhile. */
#define STEP_COUNT_MAX 128u
#define TASK_MS 10000u
#define TASK_APP_COUNT 2u
/* A mark outlives its signature on every node's clock. */
#define MARK_MARGIN_MS 86400000u
#define MARK_KEY_BYTES 160
/* The files that have been merged so far: the hold's id, and a struct backup_series. */
#define SERIES_KEY "restore/series"
#define SERIES_ARENA_BYTES 16384

/* ---- Tasks ---- */

static void close_task(struct restore_task *task) {
    if (task->is_open && dispatch_agreement_is_open(task->call.agreements)) {
        dispatch_agreement_collect(task->worker.shared, &task->arena, task->call.agreements,
                                   &task->call.written);
    }
    arena_close(&task->arena);
    task->is_open = false;
}

static void open_task(struct restore_task *task, uint64_t app_id) {
    const struct state_shared *shared = task->worker.shared;
    arena_init(&task->arena, 16 * (shared->value_bytes_max + (size_t)65536));
    task->caller.app_id = app_id;
    task->call = (struct dispatch_call){ .caller = &task->caller,
                                         .arena = &task->arena,
                                         .deadline_at_ms = clock_mono_ms() + TASK_MS };
    task->is_open = true;
}

/* Returns false while the task's conditional operation is undecided. */
static bool collect(struct restore_task *task) {
    const struct state_shared *shared = task->worker.shared;
    struct dispatch_call *call = &task->call;
    if (call->agreements == NULL || call->agreements->op == NULL) {
        return true;
    }
    (void)state_store_lock(shared->kv);
    bool is_decided = consensus_result(call->agreements->op) != NULL;
    state_store_unlock(shared->kv, false);
    if (is_decided || call->is_over) {
        dispatch_agreement_collect(shared, &task->arena, call->agreements, &call->written);
    }
    return is_decided || call->is_over;
}

static struct rc fail_task(const struct dispatch_call *call, struct status *why) {
    *why = call->why;
    if (why->code == STATUS_UNAVAILABLE || why->code == STATUS_UNKNOWN ||
        why->code == STATUS_DEADLINE_EXCEEDED) {
        why->code = STATUS_UNAVAILABLE; /* Every task can be repeated. */
        return ERR(UNAVAILABLE);
    }
    return ERR(DENIED);
}

/* Runs a task from its start, as dispatch/run.c runs a method that has waited. */
static RC run_task(struct restore_job *job, enum dispatch_outcome (*body)(struct restore_job *job),
                   uint64_t app_id, const struct backup_step *step, struct status *why) {
    struct restore_task *task = &job->task;
    struct dispatch_call *call = &task->call;
    if (!task->is_open) {
        open_task(task, app_id);
    }
    call->now_unix_ms = step->now_unix_ms;
    call->is_over = clock_mono_ms() >= call->deadline_at_ms;
    call->is_unproven = call->is_over;
    enum dispatch_outcome outcome = collect(task) ? body(job) : DISPATCH_WAITS;
    if (call->written.count > 0 && !store_writer_is_ballot(call->written.stamp.writer)) {
        job->written = call->written.stamp;
    }
    if (outcome == DISPATCH_WAITS) {
        if (job->cfg->ask_members != NULL) {
            job->cfg->ask_members(job->cfg->ctx);
        }
        return FAIL(why, AGAIN, "a majority of the members has not responded yet");
    }
    struct rc rc = outcome == DISPATCH_ANSWERED ? OK : fail_task(call, why);
    close_task(task);
    return rc;
}

/* ---- Marks ---- */

static bool is_full(const struct backup_claim *claim) {
    return claim->terms.app_id == 0;
}

/* A text of version 1 does not name the hold, so the "begun" mark of a full restore does. */
static struct span mark_key(const struct backup_claim *claim, bool is_done,
                            char key[static MARK_KEY_BYTES]) {
    char text[BACKUP_CLAIM_BYTES];
    uint8_t hash[SHA256_BYTES];
    char name[HEX_TEXT_BYTES(SHA256_BYTES)];
    char hold[HEX_TEXT_BYTES(BACKUP_HOLD_BYTES)];
    struct rc rc = sha256(span_str(backup_claim_text(claim, text)), hash);
    ASSERT(rc.err == E_OK);
    hex_encode((struct span){ hash, sizeof(hash) }, name);
    hex_encode(
        (struct span){ claim->terms.hold, is_full(claim) && !is_done ? BACKUP_HOLD_BYTES : 0 },
        hold);
    (void)snprintf(key, MARK_KEY_BYTES, "restore/%s/%s%s", name, is_done ? "done" : "begun", hold);
    return span_str(key);
}

static struct rc fail_used(struct status *why) {
    status_set(why, STATUS_FAILED_PRECONDITION,
               "signature: has been used already; to restore again, sign a text with another nonce "
               "(novakmsctl restore --nonce N)");
    return ERR(DENIED);
}

RC restore_check_unused(const struct state_shared *shared, const struct backup_claim *claim,
                        uint64_t now_unix_ms, struct status *why) {
    char key[MARK_KEY_BYTES];
    bool is_done =
        state_store_holds(shared->kv, AUTH_APP_ID_CLUSTER, mark_key(claim, true, key), now_unix_ms);
    /* A full restore is complete only when its hold has ended. */
    bool is_same_hold =
        is_full(claim) && state_store_holds(shared->kv, AUTH_APP_ID_CLUSTER,
                                            mark_key(claim, false, key), now_unix_ms);
    return is_done && !is_same_hold ? fail_used(why) : OK;
}

static enum dispatch_outcome put_mark(struct restore_job *job, bool is_done,
                                      struct store_stamp *stamp) {
    struct dispatch_call *call = &job->task.call;
    char key[MARK_KEY_BYTES];
    uint64_t until_unix_ms = job->claim.until_unix_s * 1000;
    const struct kv_put put = {
        .key = mark_key(&job->claim, is_done, key),
        .value = is_done ? (struct span){ job->run, sizeof(job->run) } : SPAN_LIT("1"),
        .ttl_ms = MARK_MARGIN_MS +
                  (until_unix_ms > call->now_unix_ms ? until_unix_ms - call->now_unix_ms : 0),
        .only_new = !is_full(&job->claim),
        .or_same = true,
    };
    if (put.only_new) {
        return kv_create(&job->task.worker, call, &put, stamp);
    }
    if (!dispatch_put_one(&job->task.worker, call, &put, stamp, &call->why)) {
        return DISPATCH_FAILED;
    }
    dispatch_note_written(call, stamp);
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome mark_begun(struct restore_job *job) {
    struct dispatch_call *call = &job->task.call;
    char key[MARK_KEY_BYTES];
    struct dispatch_value done = { 0 };
    if (is_full(&job->claim)) { /* Afterwards the store may be too full for a mark. */
        DISPATCH_TRY(put_mark(job, false, &job->begun));
        return put_mark(job, true, &job->begun);
    }
    call->may_miss = true; /* `seen` only orders the mark; the read must not wait for it. */
    call->shown.seen = backup_restorer_newest(job->restorer);
    DISPATCH_TRY(kv_read(&job->task.worker, call, mark_key(&job->claim, true, key),
                         KV_READ_SURE_ABSENCE, &done));
    if (done.is_found) {
        (void)fail_used(&call->why);
        return DISPATCH_FAILED;
    }
    /* The mark must follow `seen` exactly. With may_miss it would follow only part of a timestamp that is
     * ahead of the clock, as ballots are after a recovery, and that key would be skipped as newer. */
    call->may_miss = false;
    return put_mark(job, false, &job->begun);
}

static enum dispatch_outcome mark_done(struct restore_job *job) {
    struct dispatch_call *call = &job->task.call;
    struct store_stamp stamp;
    enum dispatch_outcome outcome =
        call->written.count > 0 ? DISPATCH_ANSWERED : put_mark(job, true, &stamp);
    if (outcome == DISPATCH_FAILED && call->why.code == STATUS_ALREADY_EXISTS) {
        (void)fail_used(&call->why);
    }
    if (outcome != DISPATCH_ANSWERED) {
        return outcome;
    }
    call->written.durability = NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM;
    return dispatch_settle(&job->task.worker, call);
}

/* ---- Several files ---- */

/* Leaves *out as it is, unless files were merged during this hold. */
static RC read_series(const struct state_own *own, struct span hold, struct backup_series *out) {
    struct span value = SPAN_EMPTY;
    struct span history = SPAN_EMPTY;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, SERIES_ARENA_BYTES);
    const struct rc rc = state_own_get(own, SPAN_LIT(SERIES_KEY), &arena, &value);
    if (rc.err != E_OK || !span_has_prefix(value, hold)) {
        return rc.err == E_NOT_FOUND ? OK : rc;
    }
    struct reader r = { value.ptr + hold.len, value.len - hold.len };
    TRY(read_span(&r, sizeof(out->history), &history));
    TRY(span_copy(history, out->history, sizeof(out->history)));
    TRY(read_u64(&r, &out->oldest_unix_ms));
    TRY(read_u64(&r, &out->newest_unix_ms));
    return read_u64(&r, &out->merged_count);
}

bool backup_restore_has_begun(const struct state_own *own, struct span hold,
                              uint64_t *merged_count) {
    struct backup_series series = { 0 };
    const struct rc rc = read_series(own, hold, &series);
    *merged_count = series.merged_count;
    return rc.err == E_OK && series.newest_unix_ms != 0;
}

/* Called before and after a file is merged. The record is replicated after the file's records, so the next file
 * may go to any node that has it. */
static RC join_series(const struct restore_job *job, bool is_merged, uint64_t now_unix_ms,
                      struct status *why) {
    const struct state_own own = { job->cfg->shared, job->root, now_unix_ms };
    const struct span hold = { job->claim.terms.hold, sizeof(job->claim.terms.hold) };
    struct backup_series series = { 0 };
    uint8_t value[STATE_OWN_VALUE_BYTES_MAX];
    struct writer w = { value, 0, sizeof(value) };
    TRY(read_series(&own, hold, &series));
    if (series.merged_count < job->claim.terms.earlier_count) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "this node lacks the earlier files of the restore; repeat it with all files");
        return ERR(DENIED);
    }
    if (series.newest_unix_ms == 0 && !job->claim.terms.has_more) {
        return OK;
    }
    TRY(backup_series_add(&series, &job->header, job->taken_unix_ms,
                          state_store_cfg(own.shared->kv)->tombstone_retention_ms, why));
    TRY(write_span(&w, hold));
    TRY(write_span(&w, (struct span){ series.history, sizeof(series.history) }));
    TRY(write_u64(&w, series.oldest_unix_ms));
    TRY(write_u64(&w, series.newest_unix_ms));
    TRY(write_u64(&w, (uint64_t)job->claim.terms.earlier_count + (is_merged ? 1U : 0U)));
    return state_own_put(&own, SPAN_LIT(SERIES_KEY), writer_span(&w));
}

/* ---- Steps ---- */

static bool is_kept(const struct restore_job *job, const struct store *store) {
    return backup_restorer_is_kept(job->restorer, store) &&
           (store_stamp_is_none(&job->written) ||
            store_writer_is_of(job->written.writer, store_writer(store)));
}

bool restore_job_is_kept(const struct restore_job *job) {
    struct state_store *kv = job->cfg->shared->kv;
    bool is_still_here = is_kept(job, state_store_lock(kv));
    state_store_unlock(kv, false);
    return is_still_here;
}

/* After all nodes were lost there may be no majority, so the members that respond suffice for a full
 * restore. */
static RC await_replicas(const struct restore_job *job, struct status *why) {
    const struct state_shared *shared = job->cfg->shared;
    const struct store_stamp *written = backup_restorer_written(job->restorer);
    written = store_stamp_compare(&job->written, written) > 0 ? &job->written : written;
    const struct store *store = state_store_lock(shared->kv);
    bool is_replicated = store_stamp_is_none(written) ||
                         replica_has_quorum(shared->replica, written) ||
                         (is_full(&job->claim) && replica_living_have(shared->replica, written));
    is_replicated = is_replicated && is_kept(job, store);
    state_store_unlock(shared->kv, false);
    return is_replicated ? OK : FAIL(why, AGAIN, "the other members do not have the records yet");
}

static RC mark_file(const struct restore_job *job, bool is_applied, uint64_t now_unix_ms) {
    const struct state_own own = { job->cfg->shared, job->root, now_unix_ms };
    return is_full(&job->claim) ? backup_whole_mark(&own, &job->hash, is_applied) : OK;
}

/* Only a whole, proven file shows that the audit log is complete up to its date. */
static RC date_loss(const struct restore_job *job, uint64_t now_unix_ms) {
    const struct state_own own = { job->cfg->shared, job->root, now_unix_ms };
    return is_full(&job->claim) && job->salvage_count == 0 && !job->header.is_unproven
               ? audit_gaps_note_loss(&own, job->claim.terms.hold, job->begun_unix_ms)
               : OK;
}

/* A selective restore can rewind an application's data to the backup's date, so that application's own log has the
 * event too. */
static void log_event(const struct restore_job *job, enum audit_kind kind, const char *facts) {
    char date[CLOCK_TEXT_BYTES] = "";
    char detail[AUDIT_DETAIL_BYTES];
    (void)clock_text(job->taken_unix_ms / 1000, date);
    (void)snprintf(detail, sizeof(detail), "%s taken=%.10sT%s", facts, date, date + 11);
    struct audit_event event = { .kind = kind, .detail = span_str(detail) };
    audit_add(job->cfg->shared->audit, &event);
    if (!is_full(&job->claim)) {
        event.app_id = job->claim.terms.app_id;
        audit_add(job->cfg->shared->audit, &event);
    }
}

/* Data is served only when the other members have it. If this node crashed earlier, they would still be
 * awaiting a restore. */
static RC finish(struct restore_job *job, const struct backup_step *step, struct status *why) {
    TRY(job->task.is_open ? OK : await_replicas(job, why));
    TRY(mark_file(job, true, step->now_unix_ms));
    TRY(date_loss(job, step->now_unix_ms));
    if (job->claim.terms.has_more) {
        TRY(join_series(job, true, step->now_unix_ms, why));
    } else if (is_full(&job->claim)) {
        const struct state_own own = { job->cfg->shared, job->root, step->now_unix_ms };
        TRY(backup_restore_check_whole(&own, why));
        ENSURE(job->cfg->serve_data(job->cfg->serve_data_ctx, why), AGAIN);
    } else {
        TRY(run_task(job, mark_done, AUTH_APP_ID_CLUSTER, step, why));
    }
    const struct backup_tally *tally = backup_restorer_tally(job->restorer);
    /* Event backup.restore: A restore began, finished, failed or was abandoned; or it used a deprecated signature, or
     * renamed a wallet. */
    LOG(WARN, "backup.restore",
        "done records=%" PRIu64 " expired=%" PRIu64 " newer=%" PRIu64 " renamed=%" PRIu64
        " missing_chunks=%" PRIu64,
        tally->restored_count, tally->expired_count, tally->newer_count, tally->renamed_count,
        tally->missing_chunk_count);
    char detail[32];
    (void)snprintf(detail, sizeof(detail), "records=%" PRIu64, tally->restored_count);
    log_event(job, AUDIT_RESTORE_FINISHED, detail);
    job->tally = *tally;
    backup_restorer_close(&job->restorer);
    keys_apps_close(&job->task.worker.keys);
    return OK;
}

/* After the mark, because a node that awaits a restore writes no event into an empty store. */
static void log_start(const struct restore_job *job) {
    const struct backup_terms *terms = &job->claim.terms;
    char id[HEX_TEXT_BYTES(BACKUP_ID_BYTES)];
    char app[24] = "all";
    char detail[128];
    hex_encode((struct span){ terms->id, sizeof(terms->id) }, id);
    if (!is_full(&job->claim)) {
        (void)snprintf(app, sizeof(app), "%" PRIu64, terms->app_id);
    }
    (void)snprintf(detail, sizeof(detail), "id=%s app=%s%s", id, app,
                   terms->is_salvage ? " salvage=yes" : "");
    log_event(job, AUDIT_RESTORE_STARTED, detail);
    audit_commit_all(job->cfg->shared->audit);
}

static RC take_step(struct restore_job *job, const struct backup_step *step, struct status *why) {
    struct backup_restorer *restorer = job->restorer;
    switch (backup_restorer_phase(restorer)) {
    case BACKUP_CHECKING:
    case BACKUP_APPLYING:
        return backup_restore_step(job->cfg->shared->kv, restorer, step, why);
    case BACKUP_CHECKED:
        TRY(is_full(&job->claim) ? join_series(job, false, step->now_unix_ms, why) : OK);
        TRY(run_task(job, mark_begun, AUTH_APP_ID_CLUSTER, step, why));
        TRY(mark_file(job, false, step->now_unix_ms));
        log_start(job);
        backup_restorer_commit(restorer, is_full(&job->claim) ? STORE_STAMP_NONE : job->begun);
        return OK;
    case BACKUP_WALLET:
        TRY(run_task(job, restore_wallet, backup_restorer_wallet(restorer)->record.app_id, step,
                     why));
        backup_restorer_resolve(restorer, job->resolution);
        return OK;
    case BACKUP_APPLIED:
        return finish(job, step, why);
    case BACKUP_STAGING:
        break;
    }
    return ERR(INVALID);
}

/* The writes must follow the "begun" mark. After a recovery its ballot can be as far ahead as the store allows,
 * by a clock that was read later than this call's. One more millisecond leaves room for the writes' stamps. */
static RC await_mark(const struct restore_job *job, uint64_t now_unix_ms, struct status *why) {
    const uint64_t skew_ms = state_store_cfg(job->cfg->shared->kv)->clock_skew_ms;
    return store_hlc_is_future(job->begun.hlc, now_unix_ms - 1, skew_ms)
               ? FAIL(why, AGAIN, "the restore's timestamp is still ahead of the node's clock")
               : OK;
}

RC restore_job_advance(struct restore_job *job, const struct backup_step *step,
                       struct status *why) {
    for (unsigned i = 0; i < STEP_COUNT_MAX && job->restorer != NULL; i++) {
        TRY(await_mark(job, step->now_unix_ms, why));
        TRY(take_step(job, step, why));
    }
    return job->restorer == NULL ? OK : FAIL(why, AGAIN, "the node is writing the records");
}

/* ---- Lifecycle ---- */

RC restore_job_init(struct restore_job **out, const struct backup_service_cfg *cfg,
                    const uint8_t root[static KEYS_HASH_BYTES],
                    const struct backup_restorer_cfg *restorer) {
    *out = NULL;
    AUTO(restore_job_close) struct restore_job *job = calloc(1, sizeof(*job));
    ENSURE(job != NULL, NOMEM);
    job->cfg = cfg;
    memcpy(job->root, root, sizeof(job->root));
    job->header = *restorer->header;
    job->taken_unix_ms = restorer->end->unix_ms;
    job->begun_unix_ms = restorer->end->begun_unix_ms;
    job->salvage_count = restorer->salvage_count;
    job->task.worker.shared = cfg->shared;
    job->task.worker.is_for_node = true;
    TRY(random_bytes(job->run, sizeof(job->run)));
    TRY(keys_apps_init(&job->task.worker.keys, cfg->shared->keys, TASK_APP_COUNT));
    keys_apps_use(job->task.worker.keys, root);
    TRY(backup_restorer_init(&job->restorer, restorer));
    *out = job;
    job = NULL;
    return OK;
}

void restore_job_close(struct restore_job **job) {
    if (*job == NULL) {
        return;
    }
    close_task(&(*job)->task);
    keys_apps_close(&(*job)->task.worker.keys);
    backup_restorer_close(&(*job)->restorer);
    free(*job);
    *job = NULL;
}
