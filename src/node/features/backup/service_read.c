/* SPDX-License-Identifier: Apache-2.0 */
/* ReadBackup: returns the next chunk of a backup. A response is small, so that it does not delay the
 * worker's other callers.
 *
 * Each head names the one before it, so a request that carries the last head costs a round trip for each
 * chunk. The node therefore remembers where the latest files of version 2 stand, and a caller may send many
 * requests that "follow" that position without waiting for the responses.
 *
 * A file ends only after a proof that this node has every write that was acknowledged with QUORUM before
 * the caller's run began (src/core/replica/PROOF.md, section 9). The file is then read to the end of the log,
 * so it has these writes too, even if an earlier run began it long ago. In version 2 every request that does
 * not follow makes the proof, and only such a request lets others follow. In version 1 the requests that
 * begin and end the file make it. */
#include <inttypes.h>

#include "audit/audit.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/secret.h"
#include "dispatch/checks.h"
#include "dispatch/values.h"
#include "features/backup/steps.h"
#include "features/backup/taking.h"
#include "keys/generations.h"
#include "state/history.h"

#define PROOF_WAIT_MS_MAX 5000u
/* Requests that follow are not verified again for this long: that would be half of their cost. */
#define VERIFIED_US 1000000u

/* One call, in its arena. */
struct reading {
    struct dispatch_wait wait;    /* First. */
    struct dispatch_waits *waits; /* The worker's. */
    struct backup_call call;
    const Novakms__V1__ReadBackupRequest *in;
    Novakms__V1__ReadBackupResponse_Closure closure;
    uint8_t incarnation[STORE_WRITER_BYTES]; /* Of the store when the call began. */
    uint64_t began_us;                       /* Of the work since the last wait. */
    uint64_t proof_moment;                   /* 0: the members were not asked yet. */
    struct backup_verified verified;
    bool needs_proof;
    bool is_parked;
    struct backup_position position; /* Before the chunk. */
    struct backup_steps backup;
};

static const struct state_shared *shared_of(const struct reading *r) {
    return r->call.service->cfg.shared;
}

static RC check_not_held(struct backup_call *c) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    if (dispatch_is_held(c->service->cfg.shared, hold)) {
        (void)dispatch_explain_hold(hold, &c->why);
        return ERR(UNAVAILABLE);
    }
    return OK;
}

/* A node that has missed a rotation still takes writes, which must not leave it under the retired secret. A skip
 * lifts this, so that its data can be saved. An owner who knows that secret gains nothing by a skip: they could as
 * well give this node a successor of their own. */
static RC check_not_behind(struct backup_call *c) {
    struct keys_ring *keys = c->service->cfg.shared->keys;
    const struct rotation *rotation = keys_rotation_lock(keys, c->root);
    ENSURE(rotation != NULL, NOMEM);
    const bool is_behind = rotation_is_behind(rotation);
    const bool is_switching = rotation_pending(rotation) != NULL;
    const bool is_strict = rotation_is_strict(rotation);
    keys_rotation_unlock(keys, rotation);
    if (!is_behind) {
        return OK;
    }
    if (is_switching) {
        return FAIL_FOR(&c->why, UNAVAILABLE, CHAIN_CHECK_PENDING,
                        "a new generation is being checked on chain; try again");
    }
    return FAIL(&c->why, UNAVAILABLE,
                "this node lacks the newest generation, and exports nothing under a retired one; "
                "try another node. To save this node's data, custodians give it their shares, or "
                "%s: see docs/operators/runbooks/%s.md",
                is_strict ? "void a wrong entry" : "the owner skips the entry",
                is_strict ? "wrong-entry" : "generations");
}

/* Whoever has an old secret can forge the header and the head of a file, and would get today's data under that
 * secret. So a file never continues after a rotation. The caller starts a new one. */
static RC check_newest(struct backup_call *c) {
    TRY(check_not_behind(c));
    if (c->generation == backup_call_newest(c)) {
        return OK;
    }
    status_set(&c->why, STATUS_ABORTED, "the master secret was rotated after the backup began");
    return ERR(DENIED);
}

/* ---- Positions ---- */

RC backup_call_position(struct backup_call *c, ProtobufCBinaryData ciphertext,
                        struct backup_position *out) {
    const struct span bytes = { ciphertext.data, ciphertext.len };
    struct backup_head head;
    *out = (struct backup_position){ 0 };
    if (bytes.len > 0) {
        TRY(backup_call_open_head(c, bytes, &head));
        backup_position_set(out, &head, bytes);
    }
    return OK;
}

/* The caller holds the store's lock. Returns the slot of the call's file, or else that of the least
 * recently read file. The whole header is compared, because no head authenticates it in a request
 * that follows. */
static struct backup_followed *find_place(const struct backup_call *c, bool *is_found) {
    uint8_t wanted[BACKUP_HEADER_BYTES_MAX];
    const struct span header = backup_header_write(&c->header, wanted);
    struct backup_followed *all = c->service->followed;
    size_t idx = 0;
    *is_found = false;
    for (size_t i = 0; i < BACKUP_FOLLOWED_COUNT_MAX && !*is_found; i++) {
        *is_found = span_equal(header, (struct span){ all[i].header, sizeof(all[i].header) });
        if (*is_found || all[i].position.head.unix_ms < all[idx].position.head.unix_ms) {
            idx = i;
        }
    }
    return &all[idx];
}

static RC recall_position(struct reading *r) {
    bool is_found = false;
    (void)state_store_lock(shared_of(r)->kv);
    r->position = find_place(&r->call, &is_found)->position;
    state_store_unlock(shared_of(r)->kv, false);
    return is_found && r->position.has_head
               ? OK
               : FAIL(&r->call.why, NOT_FOUND, "follow: the node is not reading that backup");
}

/* The caller holds the store's lock. */
static void remember_position(const struct reading *r) {
    bool is_found = false;
    struct backup_followed *place = find_place(&r->call, &is_found);
    (void)backup_header_write(&r->call.header, place->header);
    place->verified = r->verified;
    place->position = r->backup.position;
    if (r->backup.is_whole) {
        *place = (struct backup_followed){ 0 };
    }
}

/* ---- The caller ---- */

static RC add_digest(struct writer *w, const Novakms__V1__SignedUntil *in) {
    uint8_t hash[SHA256_BYTES];
    TRY(sha256(in == NULL ? SPAN_EMPTY : dispatch_span(in->signature), hash));
    TRY(write_u64(w, in == NULL ? 0 : in->until));
    return write_span(w, (struct span){ hash, sizeof(hash) });
}

/* Returns true, and sets r->verified.at_us, if the same signatures were verified a moment ago. */
static bool was_verified(struct reading *r) {
    bool was = false;
    (void)state_store_lock(shared_of(r)->kv);
    for (size_t i = 0; i < BACKUP_FOLLOWED_COUNT_MAX && !was; i++) {
        const struct backup_verified *known = &r->call.service->followed[i].verified;
        was = r->began_us < known->at_us + VERIFIED_US &&
              secret_equal(known->digest, r->verified.digest, sizeof(known->digest));
        r->verified.at_us = known->at_us;
    }
    state_store_unlock(shared_of(r)->kv, false);
    return was;
}

RC backup_claim_read(struct method_call *m, const Novakms__V1__ReadBackupRequest *in) {
    struct reading *r = arena_take(m->arena, sizeof(*r));
    ENSURE(r != NULL, NOMEM);
    *r = (struct reading){ .call = backup_call_begin(m), .began_us = clock_mono_us() };
    m->state = r;
    struct writer w = { r->verified.digest, 0, sizeof(r->verified.digest) };
    TRY(add_digest(&w, in->pass));
    TRY(add_digest(&w, in->permission));
    TRY(backup_claim_taking(m, in->pass, in->permission));
    m->claim.was_verified = in->follow && was_verified(r);
    if (!m->claim.was_verified) {
        r->verified.at_us = r->began_us;
    }
    return OK;
}

/* ---- The proof ---- */

static void run(struct reading *r, struct rc prepared);

static bool is_proven_cb(const struct dispatch_wait *wait, const struct store *store) {
    const struct reading *r = (const struct reading *)(const void *)wait;
    struct replica_absence absence;
    (void)store;
    replica_prove_absence(shared_of(r)->replica, r->proof_moment, &absence);
    return absence.is_proven;
}

static void resume_cb(struct dispatch_wait *wait, bool is_due) {
    struct reading *r = (struct reading *)(void *)wait;
    (void)is_due;
    r->is_parked = false;
    r->began_us = clock_mono_us();
    r->call.now_unix_ms = state_clock_unix_ms(shared_of(r)->clock, r->began_us / 1000);
    run(r, OK);
}

static void abandon_cb(struct dispatch_wait *wait) {
    xaes_key_close(&((struct reading *)(void *)wait)->call.key);
}

/* The wait ends halfway to the deadline, so that the caller can try another node. */
static RC park(struct reading *r) {
    const struct backup_service_cfg *cfg = &r->call.service->cfg;
    const uv_loop_t *loop = rpc_call_loop(r->call.call);
    uint64_t now_ms = uv_now(loop);
    uint64_t deadline_at_ms = rpc_call_deadline_at_ms(r->call.call);
    uint64_t wait_ms = deadline_at_ms > now_ms ? (deadline_at_ms - now_ms) / 2 : 0;
    if (!dispatch_waits_has_capacity(r->waits, r->call.call)) {
        return FAIL(&r->call.why, UNAVAILABLE, "too many calls are waiting on this node");
    }
    r->is_parked = true;
    r->wait = (struct dispatch_wait){
        .call = r->call.call,
        .until_ms = now_ms + (wait_ms < PROOF_WAIT_MS_MAX ? wait_ms : PROOF_WAIT_MS_MAX),
        .is_due = is_proven_cb,
        .resume = resume_cb,
        .abandon = abandon_cb,
    };
    dispatch_waits_add(r->waits, &r->wait);
    if (cfg->ask_members != NULL) {
        cfg->ask_members(cfg->ctx);
    }
    return OK;
}

/* Returns AGAIN after parking the call. It is then called once more, and succeeds or fails. */
static RC prove(struct reading *r) {
    const struct state_shared *shared = shared_of(r);
    bool has_waited = r->proof_moment != 0;
    struct replica_absence absence;
    (void)state_store_lock(shared->kv);
    if (!has_waited) {
        r->proof_moment = replica_ask_absence(shared->replica);
    }
    replica_prove_absence(shared->replica, r->proof_moment, &absence);
    state_store_unlock(shared->kv, false);
    if (absence.is_proven) {
        r->needs_proof = false;
        return OK;
    }
    if (has_waited) {
        return FAIL(&r->call.why, UNAVAILABLE,
                    "the node cannot prove that it has every acknowledged write: %" PRIu32
                    " of the %" PRIu32 " members that it needs responded. If it is the last "
                    "survivor, use backup --unproven",
                    absence.asked_count, absence.needed_count);
    }
    TRY(park(r));
    return ERR(AGAIN);
}

/* ---- The chunk ---- */

/* An unproven backup must not begin a history: the node may only have missed the current one. */
static RC set_history(struct backup_call *c) {
    const struct state_own own = backup_call_own(c);
    uint8_t *history = c->header.history;
    TRY(c->header.is_unproven ? state_history_read(&own, history)
                              : state_history_ensure(&own, history));
    /* The survivors of a lost majority may lack writes that an earlier file has, so their files name another
     * history with the same stem. */
    (void)state_store_lock(own.shared->kv);
    uint64_t loss = backup_history_is_known(history) ? replica_loss_number(own.shared->replica) : 0;
    state_store_unlock(own.shared->kv, false);
    for (size_t i = BACKUP_HISTORY_BYTES - 1; i >= BACKUP_HISTORY_STEM_BYTES; i--, loss >>= 8) {
        history[i] ^= (uint8_t)loss;
    }
    return OK;
}

/* A node that is stranded or cut off may lack every later write. With today's date, its file would pass for a
 * recent one, and a merge could undo deletes whose tombstones the other files no longer have. */
static uint64_t unproven_date(const struct backup_call *c) {
    const struct state_own own = backup_call_own(c);
    const uint64_t served_unix_ms =
        c->is_stranded ? state_clock_mark_unix_ms(own.shared->clock) : c->now_unix_ms;
    (void)state_store_lock(own.shared->kv);
    const uint64_t synced_unix_ms = replica_synced_unix_ms(own.shared->replica, served_unix_ms);
    state_store_unlock(own.shared->kv, false);
    /* The record of a backup was replicated after that backup's data. */
    const uint64_t last_unix_ms = backup_last_read(&own).unix_ms;
    if (synced_unix_ms > last_unix_ms) {
        return synced_unix_ms;
    }
    return last_unix_ms != 0 ? last_unix_ms + 1 : served_unix_ms;
}

static RC take(struct reading *r) {
    struct backup_call *c = &r->call;
    r->backup = (struct backup_steps){
        .key = &c->key, .header = &c->header, .now_unix_ms = c->now_unix_ms, .position = r->position
    };
    if (c->header.is_unproven) {
        r->backup.now_unix_ms = unproven_date(c);
    }
    /* The chunk of an earlier attempt stays in the arena, which is large enough for both. */
    return backup_take_step(shared_of(r)->kv, &r->backup, rpc_call_arena(c->call), &c->why);
}

/* The event is in the store before the first chunk is read, so the file contains it. */
static void log_backup(const struct backup_call *c) {
    struct audit *audit = c->service->cfg.shared->audit;
    char id[HEX_TEXT_BYTES(BACKUP_ID_BYTES)];
    hex_encode((struct span){ c->header.id, sizeof(c->header.id) }, id);
    audit_note(audit, AUDIT_BACKUP_TAKEN, &c->delegate, "by=%s id=%s%s",
               wallet_is_zero(&c->delegate) ? "owner" : "delegate", id,
               c->header.is_unproven ? " unproven=yes" : "");
    audit_commit(audit);
}

static RC read_chunk(struct reading *r) {
    bool is_version_2 = r->call.header.version == BACKUP_VERSION_2;
    if (r->needs_proof && (is_version_2 || !r->position.has_head || r->proof_moment != 0)) {
        TRY(prove(r));
    }
    if (is_version_2 && !r->position.has_head) {
        TRY(set_history(&r->call));
    }
    if (!r->position.has_head) { /* A file that is refused must not be logged as taken. */
        TRY(check_newest(&r->call));
        TRY(check_not_held(&r->call));
        log_backup(&r->call);
    }
    TRY(take(r));
    if (r->needs_proof && r->backup.is_whole) {
        TRY(prove(r));
        TRY(take(r));
    }
    TRY(check_newest(&r->call));
    return check_not_held(&r->call);
}

/* ---- The call ---- */

static ProtobufCBinaryData borrow(struct span in) {
    return (ProtobufCBinaryData){ in.len, (uint8_t *)(uintptr_t)in.ptr };
}

static RC list_secrets(const struct backup_call *c, Novakms__V1__ReadBackupResponse *out) {
    const size_t count = (size_t)c->generation + 1;
    uint8_t *hashes = arena_take(rpc_call_arena(c->call), count * KEYS_HASH_BYTES);
    out->secret_hashes = arena_take(rpc_call_arena(c->call), count * sizeof(*out->secret_hashes));
    ENSURE(hashes != NULL && out->secret_hashes != NULL, NOMEM);
    for (uint32_t number = 0; number < count; number++) {
        uint8_t *hash = hashes + (size_t)number * KEYS_HASH_BYTES;
        if (keys_generation_hash(c->service->cfg.shared->keys, c->root, number, hash)) {
            out->secret_hashes[out->n_secret_hashes++] =
                (ProtobufCBinaryData){ KEYS_HASH_BYTES, hash };
        }
    }
    return OK;
}

static RC respond(struct reading *r) {
    Novakms__V1__ReadBackupResponse out = NOVAKMS__V1__READ_BACKUP_RESPONSE__INIT;
    Novakms__V1__BackupSummary summary;
    uint8_t header[BACKUP_HEADER_BYTES_MAX];
    const struct store *store = state_store_lock(shared_of(r)->kv);
    /* The log of a store that was emptied ends early, and the proof was about the old store. */
    bool is_same_store = span_equal((struct span){ store_writer(store), STORE_WRITER_BYTES },
                                    (struct span){ r->incarnation, STORE_WRITER_BYTES });
    if (is_same_store && r->call.header.version == BACKUP_VERSION_2) {
        remember_position(r);
    }
    out.total = store_log_last(store);
    state_store_unlock(shared_of(r)->kv, false);
    if (!is_same_store) {
        return FAIL(&r->call.why, UNAVAILABLE, "the node discarded its data during the call");
    }
    backup_summary_fill(&r->call, &r->backup.position.head, &summary);
    if (r->in->header.len == 0) {
        out.header = borrow(backup_header_write(&r->call.header, header));
    }
    if (!r->in->follow) {
        TRY(list_secrets(&r->call, &out));
    }
    out.chunks = borrow(r->backup.chunks);
    out.is_whole = r->backup.is_whole;
    out.done = r->backup.position.head.next;
    out.summary = &summary;
    out.previous = borrow((struct span){ r->position.tag, r->in->follow ? XAES_TAG_BYTES : 0 });
    out.work_us = clock_mono_us() - r->began_us;
    r->closure(&out, r->call.call); /* This frees r. */
    return OK;
}

static void run(struct reading *r, struct rc prepared) {
    struct rc rc = prepared.err == E_OK ? read_chunk(r) : prepared;
    if (r->is_parked) {
        return;
    }
    xaes_key_close(&r->call.key);
    rc = rc.err == E_OK ? respond(r) : rc;
    if (rc.err != E_OK) {
        backup_call_fail(&r->call, rc);
    }
}

static RC begin_file(struct backup_call *c, const Novakms__V1__ReadBackupRequest *in) {
    c->header.version = in->version_max >= BACKUP_VERSION_2 ? BACKUP_VERSION_2 : BACKUP_VERSION_1;
    c->header.is_unproven = in->unproven != 0;
    if (c->header.is_unproven && c->header.version == BACKUP_VERSION_1) {
        return FAIL(&c->why, INVALID, "unproven: needs a version_max of 2 or more");
    }
    return backup_call_new_file(c);
}

static RC prepare(struct reading *r) {
    struct backup_call *c = &r->call;
    const Novakms__V1__ReadBackupRequest *in = r->in;
    state_store_writer(shared_of(r)->kv, r->incarnation);
    TRY(check_not_held(c));
    TRY(in->header.len == 0 ? begin_file(c, in) : backup_call_read_header(c, in->header));
    if (c->is_stranded && !c->header.is_unproven) {
        c->why = method_stranded;
        return ERR(UNAVAILABLE);
    }
    if (in->follow) {
        return recall_position(r);
    }
    /* Only a head authenticates a header: the caller must not choose the id of a new file. */
    if (in->header.len > 0 && in->head.len == 0 && c->header.version != BACKUP_VERSION_1) {
        return FAIL(&c->why, INVALID, "head: is required with a header");
    }
    r->needs_proof = !c->header.is_unproven;
    return backup_call_position(c, in->head, &r->position);
}

void backup_read(const struct method_call *m, const Novakms__V1__ReadBackupRequest *in,
                 Novakms__V1__ReadBackupResponse_Closure closure) {
    struct reading *r = m->state;
    r->call.delegate = m->caller.wallet;
    r->in = in;
    r->closure = closure;
    r->waits = dispatch_runner_waits(m->env->workers[m->worker_idx].kms);
    run(r, prepare(r));
}
