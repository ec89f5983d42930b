/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the methods of applications on a worker. A method that must wait is parked, and is called again
 * from its start when the wait ends (run.h). */
#include "dispatch/run.h"

#include <inttypes.h>
#include <stdlib.h>

#include "audit/queue.h"
#include "base/clock.h"
#include "base/log.h"
#include "dispatch/agreement.h"
#include "dispatch/audit_calls.h"
#include "dispatch/method.h"

const struct status dispatch_not_serving = {
    .code = STATUS_UNAVAILABLE,
    .text = "the node is not in service; /status has the reason",
    .reason = REASON_NOT_READY
};

struct dispatch_runner {
    struct dispatch_worker worker;
    struct dispatch_runner_cfg cfg;
    struct dispatch_waits waits;
    struct dispatch_turns turns;
};

/* One call. On the stack; copied into the call's arena if it must wait. */
struct run {
    union { /* First. */
        struct dispatch_wait wait;
        struct dispatch_turn turn;
    };
    struct dispatch_runner *kms;
    struct rpc_call *rpc;
    const struct method_row *row;
    const ProtobufCMessageDescriptor *response;
    const void *in;
    ProtobufCClosure closure;
    const struct dispatch_caller *caller; /* NULL: the connection's. */
    uint64_t app_id;                      /* When it began to wait. */
    struct dispatch_call call;
};

static bool park(struct run *run);
static void queue(struct run *run);

/* Renews the inputs that can change during a wait, and clears the outputs of the method's last run. */
static void prepare_call(struct run *run) {
    const struct state_clock *clock = run->kms->worker.shared->clock;
    struct dispatch_call *call = &run->call;
    call->caller = run->caller != NULL ? run->caller : rpc_call_context(run->rpc);
    call->now_unix_ms = state_clock_unix_ms(clock, uv_now(run->kms->cfg.worker.loop));
    call->deadline_at_ms = rpc_call_deadline_at_ms(run->rpc);
    call->answer_bytes_max = rpc_call_answer_bytes_max(run->rpc);
    call->stamp = STORE_STAMP_NONE;
    call->version = STORE_STAMP_NONE;
    call->shown = (struct state_shown){ 0 };
    call->is_write = false;
    call->awaited = DISPATCH_AWAITS_SHOWN;
    call->pause_stamp = STORE_STAMP_NONE;
}

static bool may_have_written(const struct run *run) {
    return run->call.written.count > 0 || run->call.written.may_be_written;
}

/* Logs the errors that only the node's operator can fix. */
static void log_fault(const struct dispatch_call *call) {
    if (call->why.code == STATUS_INTERNAL || call->why.code == STATUS_DATA_LOSS) {
        /* Event service.fault: A call failed because of an internal error. */
        LOG_LIMITED(ERROR, "service.fault", "method=%s app=%" PRIu64 " code=%s reason=\"%s\"",
                    call->method, call->caller->app_id, status_name(call->why.code),
                    call->why.text);
    }
}

static struct rpc_error_details details_of(const struct dispatch_call *call,
                                           const struct store_stamp *stamp) {
    struct rpc_error_details details = { .may_miss = call->may_miss };
    if (!store_stamp_is_none(stamp)) {
        details.has_stamp = true;
        details.stamp_hlc = stamp->hlc;
        memcpy(details.stamp_writer, stamp->writer, STORE_WRITER_BYTES);
    }
    if (!store_stamp_is_none(&call->version)) {
        details.has_version = true;
        details.version_hlc = call->version.hlc;
        memcpy(details.version_writer, call->version.writer, STORE_WRITER_BYTES);
    }
    return details;
}

static void fail(struct run *run) {
    struct dispatch_call *call = &run->call;
    log_fault(call);
    if (run->row->audit == METHOD_LOGS_STORE_CALL) {
        dispatch_audit_use(&run->kms->worker, call, AUDIT_STORE_CALLED, SPAN_EMPTY, 0);
    } else if (run->row->audit == METHOD_LOGS_FAILURES) {
        dispatch_audit_failure(&run->kms->worker, call, run->in, &call->why);
    }
    dispatch_record_audit_unsettled(run->kms->worker.shared, call->records, &call->written);
    bool is_written = call->written.count > 0;
    if (may_have_written(run) && call->why.code == STATUS_UNAVAILABLE) {
        call->why.code = STATUS_UNKNOWN; /* UNAVAILABLE would promise that nothing was written. */
    }
    const struct rpc_error_details details =
        details_of(call, is_written ? &call->written.stamp : &call->stamp);
    rpc_call_fail(run->rpc, &call->why, &details);
}

/* Marks the call as executed, before the transport can end it on its own. */
static void say_executed(const struct run *run) {
    const struct rpc_error_details details = details_of(&run->call, &run->call.written.stamp);
    rpc_call_set_executed(run->rpc, &details);
}

static void answer(const struct run *run, const ProtobufCMessage *out) {
    if (may_have_written(run)) {
        say_executed(run);
    }
    if (run->row->audit == METHOD_LOGS_STORE_CALL) {
        dispatch_audit_use(&run->kms->worker, &run->call, AUDIT_STORE_CALLED, SPAN_EMPTY, 0);
    }
    run->closure(out, run->rpc);
}

/* Calls the method, and completes or parks the call. A call that cannot be parked continues at once. */
static void run_method(struct run *run) {
    struct dispatch_runner *kms = run->kms; /* A parked run is wiped when its call ends. */
    UNFILLED union {
        ProtobufCMessage base;
        uint8_t bytes[DISPATCH_RESPONSE_BYTES_MAX];
    } out;
    enum dispatch_outcome outcome = DISPATCH_WAITS;
    bool awaits_turn = false;
    do {
        run->response->message_init(&out.base);
        prepare_call(run);
        outcome = run->row->run(&kms->worker, &run->call, run->in, &out);
        awaits_turn = run->call.awaited == DISPATCH_AWAITS_TURN;
    } while (outcome == DISPATCH_WAITS && !awaits_turn && !park(run));
    if (outcome == DISPATCH_ANSWERED) {
        answer(run, &out.base);
    } else if (outcome == DISPATCH_FAILED) {
        fail(run);
    } else if (awaits_turn) {
        queue(run);
    }
    dispatch_turns_end(&kms->turns);
}

void dispatch_run(struct dispatch_runner *kms, const struct dispatch_request *request) {
    struct run run = { .kms = kms,
                       .rpc = request->call,
                       .row = request->row,
                       .in = request->in,
                       .response = request->response,
                       .closure = request->closure,
                       .call = { .arena = rpc_call_arena(request->call),
                                 .method = request->row->name,
                                 .state = request->state } };
    if (request->caller != NULL) {
        static const struct status no_memory = {
            .code = STATUS_UNAVAILABLE, .text = "the node is out of memory for this call; try again"
        };
        struct dispatch_caller *caller = arena_take(run.call.arena, sizeof(*caller));
        if (caller == NULL) {
            rpc_call_fail(run.rpc, &no_memory, NULL);
            return;
        }
        *caller = *request->caller;
        run.caller = caller;
        run.call.is_unauthenticated =
            !method_is_signed(run.row) || run.row->caller == METHOD_BY_REGISTRY_OWNER_IF_CLAIMED;
    }
    run_method(&run);
}

/* ---- Waiting ---- */

static const struct run *run_of(const struct dispatch_wait *wait) {
    return (const struct run *)(const void *)wait;
}

static bool knows_shown(const struct dispatch_wait *wait, const struct store *store) {
    return state_shown_is_known(&run_of(wait)->call.shown, store);
}

static bool is_proven(const struct dispatch_wait *wait, const struct store *store) {
    const struct run *run = run_of(wait);
    struct replica_absence absence;
    (void)store;
    replica_prove_absence(run->kms->worker.shared->replica, run->call.absence_moment, &absence);
    return absence.is_proven;
}

static bool is_agreed(const struct dispatch_wait *wait, const struct store *store) {
    (void)store;
    return consensus_result(run_of(wait)->call.agreements->op) != NULL;
}

static bool has_acks(const struct dispatch_wait *wait, const struct store *store) {
    const struct run *run = run_of(wait);
    uint32_t ack_count = 0;
    return state_is_durable(run->kms->worker.shared->replica, store, &run->call.written,
                            &ack_count);
}

static bool is_spread(const struct dispatch_wait *wait, const struct store *store) {
    const struct run *run = run_of(wait);
    (void)store;
    return !store_stamp_is_none(&run->call.pause_stamp) &&
           replica_living_have(run->kms->worker.shared->replica, &run->call.pause_stamp);
}

/* Rechecks a call that waited before it had any effect. The caller is authorized against the
 * current registry state, and must still belong to the same app. A node that is handing over makes
 * no more writes, because the members may already have pulled everything. Returns false if the call
 * has ended. */
static bool may_go_on(const struct run *run) {
    const struct state_readiness *readiness = run->kms->worker.shared->readiness;
    if (run->caller != NULL && !state_readiness_allows(readiness)) {
        rpc_call_fail(run->rpc, &dispatch_not_serving, NULL);
        return false;
    }
    if (run->caller == NULL && !rpc_call_recheck(run->rpc)) {
        return false;
    }
    const struct dispatch_caller *caller =
        run->caller != NULL ? run->caller : rpc_call_context(run->rpc);
    struct status why;
    if (caller->app_id != run->app_id) {
        status_set(&why, STATUS_ABORTED, "the wallet's app changed during the call; try again");
    } else if (run->call.is_write && !state_readiness_admits(readiness)) {
        status_set(&why, STATUS_UNAVAILABLE, "the node is stopping");
    } else {
        return true;
    }
    rpc_call_fail(run->rpc, &why, NULL);
    return false;
}

static void ask_members(const struct dispatch_runner *kms) {
    if (kms->cfg.ask_members != NULL) {
        kms->cfg.ask_members(kms->cfg.ctx);
    }
}

static void end_agreement(struct run *run, bool is_due) {
    dispatch_agreement_collect(run->kms->worker.shared, run->call.arena, run->call.agreements,
                               &run->call.written);
    if (!may_have_written(run)) {
        rpc_call_clear_executed(run->rpc);
    }
    if (!is_due) {
        ask_members(run->kms); /* Other operations may have waited for this one. */
    }
}

static void end_wait(struct run *run, bool is_due) {
    switch (run->call.awaited) {
    case DISPATCH_AWAITS_SHOWN:
        run->call.may_miss = !is_due;
        break;
    case DISPATCH_AWAITS_ABSENCE:
        run->call.is_unproven = !is_due;
        break;
    case DISPATCH_AWAITS_AGREEMENT:
        end_agreement(run, is_due);
        break;
    case DISPATCH_AWAITS_ACKS:
        run->call.is_over = true;
        break;
    case DISPATCH_AWAITS_PAUSE:
    case DISPATCH_AWAITS_TURN:
        break;
    }
}

static void go_on_cb(void *ctx) {
    struct run *run = ctx;
    if (may_have_written(run) || may_go_on(run)) {
        run_method(run);
    }
}

static void resume_cb(struct dispatch_wait *wait, bool is_due) {
    struct run *run = (struct run *)(void *)wait;
    end_wait(run, is_due);
    if (run->call.awaited == DISPATCH_AWAITS_ACKS) {
        state_durability_count(run->kms->worker.shared->durability_stats,
                               uv_now(run->kms->cfg.worker.loop) - run->call.written.at_ms, is_due);
    }
    go_on_cb(run);
}

static void abandon_cb(struct dispatch_wait *wait) {
    struct run *run = (struct run *)(void *)wait;
    end_agreement(run, false);
    dispatch_record_audit_unsettled(run->kms->worker.shared, run->call.records, &run->call.written);
}

static uint64_t left_ms_of(const struct run *run, uint64_t now_ms) {
    uint64_t deadline_at_ms = rpc_call_deadline_at_ms(run->rpc);
    return deadline_at_ms > now_ms ? deadline_at_ms - now_ms : 0;
}

/* Returns the latest end of a wait that still lets the response arrive before the deadline. */
static uint64_t until_answer(const struct run *run, uint64_t now_ms) {
    uint64_t left_ms = left_ms_of(run, now_ms);
    uint64_t margin_ms = left_ms / 10;
    margin_ms =
        margin_ms < DISPATCH_ANSWER_MARGIN_MIN_MS ? DISPATCH_ANSWER_MARGIN_MIN_MS : margin_ms;
    margin_ms =
        margin_ms > DISPATCH_ANSWER_MARGIN_MAX_MS ? DISPATCH_ANSWER_MARGIN_MAX_MS : margin_ms;
    return now_ms + (left_ms > margin_ms ? left_ms - margin_ms : 0);
}

/* Returns the end of the wait for the caller's timestamps. The call must not time out over this
 * optional wait, or the caller would never receive may_miss and drop the timestamps. A write keeps
 * half of its time for execution and acknowledgement. */
static uint64_t until_known(const struct run *run, uint64_t now_ms) {
    uint64_t until_ms = now_ms + run->kms->worker.shared->read_wait_ms;
    uint64_t last_ms =
        run->call.is_write ? now_ms + left_ms_of(run, now_ms) / 2 : until_answer(run, now_ms);
    /* The call fails without the proof of absence, so that wait uses all available time. */
    return until_ms < last_ms && run->call.awaited != DISPATCH_AWAITS_ABSENCE ? until_ms : last_ms;
}

static uint64_t until_of(const struct run *run, uint64_t now_ms) {
    uint64_t until_ms = until_answer(run, now_ms);
    uint64_t sooner_ms = until_ms;
    switch (run->call.awaited) {
    case DISPATCH_AWAITS_SHOWN:
        return until_known(run, now_ms);
    case DISPATCH_AWAITS_ABSENCE:
        if (run->call.records == NULL) {
            return until_known(run, now_ms);
        }
        /* A partitioned node refuses every use of a key. The client needs time for another node. */
        sooner_ms = left_ms_of(run, now_ms) / 2;
        sooner_ms = now_ms + (sooner_ms < DISPATCH_LEASE_MS ? sooner_ms : DISPATCH_LEASE_MS);
        break;
    case DISPATCH_AWAITS_PAUSE:
        sooner_ms = run->call.pause_until_ms;
        break;
    case DISPATCH_AWAITS_AGREEMENT:
    case DISPATCH_AWAITS_ACKS:
    case DISPATCH_AWAITS_TURN:
        break;
    }
    return sooner_ms < until_ms ? sooner_ms : until_ms;
}

/* Queues the call for its app's turn, or fails it. Unauthenticated clients share one queue. */
static void queue(struct run *run) {
    struct run *queued = arena_take(run->call.arena, sizeof(*queued));
    struct rc rc = ERR(NOMEM);
    run->app_id = run->call.caller->app_id;
    if (queued != NULL) {
        *queued = *run;
        queued->turn =
            (struct dispatch_turn){ .call = run->rpc, .resume = go_on_cb, .ctx = queued };
        rc = dispatch_turns_add(&run->kms->turns, run->call.is_unauthenticated ? 0 : run->app_id,
                                &queued->turn);
    }
    if (rc.err != E_OK) {
        status_set(&run->call.why, STATUS_UNAVAILABLE,
                   "too many slow calls are queued on this node; try again");
        fail(run);
    }
}

static bool may_wait(const struct run *run) {
    const struct dispatch_waits *waits = &run->kms->waits;
    /* Owners' changes have a reserve, which the waiting calls of instances cannot fill. */
    if (run->caller != NULL && run->call.is_write) {
        return atomic_load(&waits->count) <
                   DISPATCH_WAIT_COUNT_MAX + DISPATCH_WAIT_COUNT_MAX / 16 &&
               waits->bytes < DISPATCH_WAIT_BYTES_MAX + DISPATCH_WAIT_BYTES_MAX / 16;
    }
    return dispatch_waits_has_capacity(waits, run->rpc) &&
           (!run->call.is_unauthenticated ||
            atomic_load(&waits->count) < DISPATCH_WAIT_UNAUTHENTICATED_COUNT_MAX);
}

/* Parks the call. Returns false if it cannot wait: the method must then be called again, and will
 * not wait for the same thing. A call may wait several times, for example first for the caller's
 * timestamps and then for acknowledgements. */
static bool park(struct run *run) {
    static bool (*const is_due[])(const struct dispatch_wait *wait, const struct store *store) = {
        [DISPATCH_AWAITS_SHOWN] = knows_shown,   [DISPATCH_AWAITS_ABSENCE] = is_proven,
        [DISPATCH_AWAITS_AGREEMENT] = is_agreed, [DISPATCH_AWAITS_ACKS] = has_acks,
        [DISPATCH_AWAITS_PAUSE] = is_spread,
    };
    struct dispatch_runner *kms = run->kms;
    uint64_t now_ms = uv_now(kms->cfg.worker.loop);
    run->app_id = run->call.caller->app_id;
    run->call.written.at_ms = now_ms;
    bool is_agreeing = dispatch_agreement_is_open(run->call.agreements);
    if (is_agreeing) {
        run->call.awaited = DISPATCH_AWAITS_AGREEMENT;
    }
    uint64_t until_ms = until_of(run, now_ms);
    struct run *parked = NULL;
    if (until_ms > now_ms) {
        parked = arena_take(run->call.arena, sizeof(*parked));
    }
    if (parked == NULL || !may_wait(run)) {
        end_wait(run, false);
        return false;
    }
    *parked = *run;
    parked->wait = (struct dispatch_wait){
        .call = run->rpc,
        .until_ms = until_ms,
        .is_due = is_due[run->call.awaited],
        .resume = resume_cb,
        .abandon = is_agreeing ? abandon_cb : NULL,
    };
    if (may_have_written(run) ||
        (is_agreeing && dispatch_agreement_is_write(run->call.agreements))) {
        say_executed(run);
    }
    dispatch_waits_add(&kms->waits, &parked->wait);
    if (is_agreeing || run->call.awaited == DISPATCH_AWAITS_ABSENCE) {
        ask_members(kms);
    }
    return true;
}

/* ---- Lifecycle ---- */

RC dispatch_runner_init(struct dispatch_runner **out, const struct dispatch_runner_cfg *cfg) {
    *out = NULL;
    struct dispatch_runner *kms = calloc(1, sizeof(*kms));
    ENSURE(kms != NULL, NOMEM);
    kms->cfg = *cfg;
    kms->worker.env = cfg->env;
    kms->worker.shared = cfg->shared;
    kms->worker.turns = &kms->turns;
    kms->worker.ask_members = cfg->ask_members;
    kms->worker.ctx = cfg->ctx;
    kms->worker.takes_old_paths = cfg->takes_old_paths;
    uint32_t key_count = cfg->key_count == 0 ? DISPATCH_KEYS_PER_WORKER : cfg->key_count;
    struct rc rc = keys_apps_init(&kms->worker.keys, cfg->shared->keys, key_count);
    rc = rc.err == E_OK ? keys_named_init(&kms->worker.named, kms->worker.keys, key_count) : rc;
    if (rc.err == E_OK && cfg->shared->audit != NULL) {
        rc = audit_counter_init(&kms->worker.counter);
    }
    if (rc.err == E_OK) {
        keys_apps_use(kms->worker.keys, cfg->shared->secret_hash);
        const struct dispatch_waits_cfg waits = {
            .kv = cfg->shared->kv,
            .worker = cfg->worker,
            .count_max = DISPATCH_WAIT_COUNT_MAX,
            .bytes_max = DISPATCH_WAIT_BYTES_MAX,
        };
        rc = dispatch_waits_init(&kms->waits, &waits);
    }
    if (rc.err != E_OK) {
        dispatch_runner_close(&kms);
        return rc;
    }
    dispatch_turns_init(&kms->turns, cfg->worker.loop, clock_mono_us);
    *out = kms;
    return OK;
}

struct dispatch_worker *dispatch_runner_worker(struct dispatch_runner *kms) {
    return &kms->worker;
}

struct dispatch_waits *dispatch_runner_waits(struct dispatch_runner *kms) {
    return &kms->waits;
}

void dispatch_runner_use_secret(struct dispatch_runner *kms,
                                const uint8_t hash[static KEYS_HASH_BYTES]) {
    keys_apps_use(kms->worker.keys, hash);
    keys_named_forget(kms->worker.named);
    kms->worker.lease = (struct dispatch_lease){ 0 };
}

bool dispatch_runner_is_genuine(struct dispatch_runner *kms, const struct store_remote *record,
                                struct arena *arena) {
    const struct keys_app *keys = NULL;
    uint8_t *scratch = arena_take(arena, record->ciphertext.len);
    return scratch != NULL && record->app_id != 0 &&
           keys_apps_get(kms->worker.keys, record->app_id, &keys).err == E_OK &&
           state_seal_is_good(&keys->seal, record, scratch);
}

void dispatch_runner_collect_audit(struct dispatch_runner *kms, bool ends_period) {
    if (kms->worker.counter != NULL) {
        audit_collect(kms->worker.shared->audit, kms->worker.counter, ends_period);
    }
}

void dispatch_runner_stop(struct dispatch_runner *kms) {
    dispatch_waits_stop(&kms->waits);
    dispatch_turns_stop(&kms->turns);
}

void dispatch_runner_close(struct dispatch_runner **kms) {
    if (*kms == NULL) {
        return;
    }
    dispatch_runner_collect_audit(*kms, true);
    audit_counter_close(&(*kms)->worker.counter);
    keys_named_close(&(*kms)->worker.named);
    keys_apps_close(&(*kms)->worker.keys);
    free(*kms);
    *kms = NULL;
}
