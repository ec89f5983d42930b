/* SPDX-License-Identifier: Apache-2.0 */
/* ReadBackup: returns the next chunks of a backup. The node keeps no state between calls.
 *
 * A file ends only in a call that has proved that this node has every write that was acknowledged with
 * QUORUM before the call began (docs/replication-proof.md, section 9). The call then reads the log to its
 * end, so the file has these writes too, even if an earlier run began it long ago. The call that begins a
 * file makes the same proof: the header needs the current history, and a node that is cut off should refuse
 * before the transfer. */
#include <inttypes.h>

#include "service/backup.h"
#include "service/backup_job.h"
#include "service/internal.h"

/* Of the chunks in one response, unless a single chunk is larger. */
#define RESPONSE_BYTES_MAX ((size_t)3 * 1024 * 1024)
#define PROOF_WAIT_MS_MAX 5000u

struct reading {
    struct backup_job job; /* First. */
    const Novakms__V1__ReadBackupRequest *in;
    uint8_t incarnation[STORE_WRITER_BYTES]; /* Of the store when the call began. */
    uint64_t respond_at_ms;                  /* Halfway to the call's deadline. */
    uint64_t proof_moment;                   /* 0: the members were not asked yet. */
    bool needs_proof;
    struct service_backup backup;
    struct writer chunks;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    Novakms__V1__BackupSummary summary;
    Novakms__V1__ReadBackupResponse out;
};

static const struct service_shared *shared_of(const struct reading *r) {
    return r->job.call.service->cfg.shared;
}

static uint64_t now_ms_of(const struct reading *r) {
    return uv_now(rpc_call_loop(r->job.call.call));
}

static RC check_not_held(struct backup_call *c) {
    if (backup_is_held(c)) {
        (void)service_explain_hold(c->service->cfg.shared, &c->why);
        return ERR(UNAVAILABLE);
    }
    return OK;
}

/* ---- The proof ---- */

static bool is_proven_cb(const struct service_wait *wait, const struct store *store) {
    const struct reading *r = (const struct reading *)(const void *)wait;
    struct replica_absence absence;
    (void)store;
    replica_prove_absence(shared_of(r)->replica, r->proof_moment, &absence);
    return absence.is_proven;
}

/* The first call asks the members and may wait. The call after the wait succeeds or fails. */
static RC prove(struct reading *r) {
    const struct backup_service_cfg *cfg = &r->job.call.service->cfg;
    bool has_waited = r->proof_moment != 0;
    struct replica_absence absence;
    (void)service_kv_lock(cfg->shared->kv);
    if (!has_waited) {
        r->proof_moment = replica_ask_absence(cfg->shared->replica);
    }
    replica_prove_absence(cfg->shared->replica, r->proof_moment, &absence);
    service_kv_unlock(cfg->shared->kv, false);
    if (absence.is_proven) {
        r->needs_proof = false;
        return OK;
    }
    if (has_waited) {
        return FAIL(&r->job.call.why, UNAVAILABLE,
                    "the node cannot prove that it has every acknowledged write: %" PRIu32
                    " of the %" PRIu32 " members that it needs responded. If it is the last "
                    "survivor, use backup --unproven",
                    absence.asked_count, absence.needed_count);
    }
    uint64_t until_ms = now_ms_of(r) + PROOF_WAIT_MS_MAX;
    r->job.is_waiting = true;
    r->job.wait.until_ms = until_ms < r->respond_at_ms ? until_ms : r->respond_at_ms;
    r->job.wait.is_due = is_proven_cb;
    if (cfg->ask_members != NULL) {
        cfg->ask_members(cfg->ctx);
    }
    return OK;
}

/* ---- The response ---- */

static ProtobufCBinaryData lend(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

static RC respond(struct reading *r) {
    struct backup_call *c = &r->job.call;
    const struct store *store = service_kv_lock(shared_of(r)->kv);
    bool is_same_store = span_equal((struct span){ store_writer(store), STORE_WRITER_BYTES },
                                    (struct span){ r->incarnation, STORE_WRITER_BYTES });
    uint64_t log_last = store_log_last(store);
    service_kv_unlock(shared_of(r)->kv, false);
    /* The log of a store that was emptied ends early, and the proof was about the old store. */
    if (!is_same_store) {
        return FAIL(&c->why, UNAVAILABLE, "the node discarded its data during the call");
    }
    TRY(check_not_held(c));
    novakms__v1__read_backup_response__init(&r->out);
    backup_summary_fill(&r->backup.position.head, &r->summary);
    if (r->in->header.len == 0) {
        r->out.header = lend(backup_header_write(&c->header, r->header));
    }
    r->out.chunks = lend(writer_span(&r->chunks));
    r->out.is_whole = r->backup.is_whole;
    r->out.done = r->backup.position.head.next;
    r->out.total = log_last;
    r->out.summary = &r->summary;
    r->job.response = &r->out.base;
    return OK;
}

/* ---- Chunks ---- */

/* Sizes the response by its first chunk: a short backup needs no large buffer. */
static RC make_room(struct reading *r, const struct service_backup *first) {
    size_t bytes = r->in->bytes_max < RESPONSE_BYTES_MAX ? r->in->bytes_max : RESPONSE_BYTES_MAX;
    if (first->is_whole || bytes < first->chunks.len) {
        bytes = first->chunks.len;
    }
    r->chunks = (struct writer){ arena_take(rpc_call_arena(r->job.call.call), bytes), 0, bytes };
    ENSURE(r->chunks.ptr != NULL, NOMEM);
    return OK;
}

static RC add_chunk(struct reading *r) {
    struct service_backup next = r->backup;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, 2 * BACKUP_BODY_BYTES_MAX);
    next.now_unix_ms = r->job.call.now_unix_ms;
    TRY(service_backup_take(shared_of(r)->kv, &next, &arena, &r->job.call.why));
    if (next.is_whole && r->needs_proof) {
        return prove(r); /* The chunk is dropped, and read again after the proof. */
    }
    if (r->chunks.len == 0) {
        TRY(make_room(r, &next));
    }
    if (write_span(&r->chunks, next.chunks).err != E_OK) {
        return respond(r); /* The next call reads this chunk again. */
    }
    r->backup = next;
    bool is_full = r->chunks.bytes - r->chunks.len < next.chunks.len;
    return next.is_whole || is_full || now_ms_of(r) >= r->respond_at_ms ? respond(r) : OK;
}

/* An unproven backup must not begin a history: the node may only have missed the current one. */
static RC set_history(struct backup_call *c) {
    const struct service_own own = backup_call_own(c);
    if (c->header.version == BACKUP_VERSION_1) {
        return OK;
    }
    return c->header.is_unproven ? service_history_read(&own, c->header.history)
                                 : service_history_ensure(&own, c->header.history);
}

static RC step_cb(struct backup_job *job) {
    struct reading *r = (struct reading *)(void *)job;
    bool is_beginning = r->in->header.len == 0 && r->chunks.len == 0;
    if (r->needs_proof && (is_beginning || r->proof_moment != 0)) {
        return prove(r);
    }
    if (is_beginning) {
        TRY(set_history(&job->call));
    }
    return add_chunk(r);
}

/* ---- The call ---- */

static RC begin_file(struct backup_call *c, const Novakms__V1__ReadBackupRequest *in) {
    c->header.version = in->version_max >= BACKUP_VERSION_2 ? BACKUP_VERSION_2 : BACKUP_VERSION_1;
    c->header.is_unproven = in->unproven != 0;
    if (c->header.is_unproven && c->header.version == BACKUP_VERSION_1) {
        return FAIL(&c->why, INVALID, "unproven: needs a version_max of 2 or more");
    }
    return backup_call_new_file(c);
}

static RC prepare(struct reading *r) {
    struct backup_call *c = &r->job.call;
    const Novakms__V1__ReadBackupRequest *in = r->in;
    uint64_t now_ms = now_ms_of(r);
    uint64_t deadline_at_ms = rpc_call_deadline_at_ms(c->call);
    TRY(backup_call_check_taker(c, in->pass, in->permission));
    rpc_call_trust(c->call);
    service_kv_writer(shared_of(r)->kv, r->incarnation);
    TRY(check_not_held(c));
    TRY(in->header.len == 0 ? begin_file(c, in) : backup_call_read_header(c, in->header));
    /* Only a head authenticates a header: the caller must not choose the history of a new file. */
    if (in->header.len > 0 && in->head.len == 0 && c->header.version != BACKUP_VERSION_1) {
        return FAIL(&c->why, INVALID, "head: is required with a header");
    }
    r->backup = (struct service_backup){ .key = &c->key, .header = &c->header };
    r->needs_proof = !c->header.is_unproven;
    r->respond_at_ms = deadline_at_ms > now_ms ? now_ms + (deadline_at_ms - now_ms) / 2 : now_ms;
    return backup_call_position(c, in->head, &r->backup.position);
}

void backup_read(Novakms__V1__BackupService_Service *service,
                 const Novakms__V1__ReadBackupRequest *in,
                 Novakms__V1__ReadBackupResponse_Closure closure, void *closure_data) {
    struct reading *r = backup_job_make(service, closure_data, sizeof(*r));
    if (r != NULL) {
        r->in = in;
        r->job.step = step_cb;
        r->job.closure = (ProtobufCClosure)closure;
        backup_job_run(&r->job, prepare(r));
    }
}
