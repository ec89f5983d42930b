/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a call from start to result: picks servers, retries, and waits for the member list or the
 * hooks. */
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/clock.h"
#include "libnovakms/children.h"
#include "libnovakms/client.h"
#include "libnovakms/idempotency.h"
#include "libnovakms/raw.h"

/* ---- The end of a call ---- */

static void call_free(struct client_call *call) {
    ASSERT(call->result == NULL);
    arena_close(&call->arena); /* Wipes. */
    free(call);
}

/* Hands the result to the program. */
static void tell(struct client_call *call, struct novakms_result *result) {
    struct novakms *client = call->client;
    DL_DELETE(client->calls, call);
    client->told_count++;
    novakms_result_cb result_cb = call->result_cb;
    void *data = call->data;
    call_free(call);
    result_cb(data, result);
}

static struct client_result *take_result(struct client_call *call) {
    struct client_result *r = call->result;
    ASSERT(r != NULL); /* Delivered twice. */
    call->result = NULL;
    return r;
}

static void set_failure(struct novakms_result *result, const struct status *why) {
    result->code = (enum novakms_code)why->code;
    result->reason = why->reason;
    text_copy(why->text, result->text, sizeof(result->text));
}

/* Takes the call's result and sets it to the error in why. */
static struct novakms_result *failed_result(struct client_call *call, const struct status *why) {
    struct novakms_result *result = &take_result(call)->public;
    set_failure(result, why);
    result->maybe_executed = call->maybe_executed;
    return result;
}

void client_tell_ready(struct novakms *client) {
    /* Calls that a callback adds wait for the next turn. */
    uint64_t last_id = client->last_id;
    for (;;) {
        struct client_call *call = client->calls;
        while (call != NULL && (call->ready == NULL || call->id > last_id)) {
            call = call->next;
        }
        if (call == NULL) {
            return;
        }
        tell(call, call->ready);
    }
}

static void on_ready(uv_timer_t *timer) {
    client_tell_ready(timer->data);
}

/* Delivers an error in the next loop iteration, never inside the function that starts the call. */
static void tell_later(struct client_call *call, const struct status *why) {
    call->ready = failed_result(call, why);
    int error = uv_timer_start(&call->client->ready_timer, on_ready, 0, 0);
    ASSERT(error == 0); /* Fails only for a closing handle. */
}

/* ---- Attempts ---- */

static RC attempt(struct client_call *call, struct status *why);
static void wait_for_list(struct client_call *call);
static void admit(struct client_call *call);

/* There is no memory for the response. A write still reports its effect. */
static void cut_answer(const struct client_call *call, struct novakms_result *result,
                       const struct novakms_stamp *highest) {
    struct status why;
    status_set(&why, STATUS_RESOURCE_EXHAUSTED, "out of memory for the answer");
    struct novakms_result cut = { .may_miss = result->may_miss };
    if (!call->is_read) {
        cut.maybe_executed = true;
        cut.stamp = *highest;
    }
    *result = cut; /* The old contents are freed with the arena. */
    set_failure(result, &why);
}

static struct novakms_result *read_answer(struct client_call *call,
                                          const ProtobufCMessage *message) {
    struct client_result *r = take_result(call);
    struct novakms_result *result = &r->public;
    struct novakms_stamp highest = { 0 };
    r->answer = message;
    bool ok = call->op.read(r, message, &highest);
    client_order_note(call, &highest, result->may_miss);
    if (!ok) {
        cut_answer(call, result, &highest);
    }
    return result;
}

static struct novakms_result *read_checked(struct client_call *call,
                                           const ProtobufCMessage *message) {
    UNFILLED struct status why;
    /* The channel has unpacked the response for this call alone. */
    const struct rc rc =
        call->client->hooks->check(call, (ProtobufCMessage *)(uintptr_t)message, &why);
    return rc.err == E_OK ? read_answer(call, message) : failed_result(call, &why);
}

/* A node's response can leave the outcome open too. An error with a timestamp means that the write
 * was made. UNKNOWN and DEADLINE_EXCEEDED without a timestamp mean that it may still take effect. */
static bool is_maybe_executed(const struct rpc_outcome *outcome) {
    enum status_code code = outcome->status.code;
    return outcome->executed == RPC_MAYBE_EXECUTED ||
           (outcome->executed == RPC_ANSWERED &&
            (code == STATUS_UNKNOWN || code == STATUS_DEADLINE_EXCEEDED || outcome->has_stamp));
}

static struct novakms_result *read_failure(struct client_call *call,
                                           const struct rpc_outcome *outcome) {
    struct novakms_result *result = failed_result(call, &outcome->status);
    struct novakms_stamp stamp = { 0 };
    if (outcome->has_stamp) {
        stamp.hlc = outcome->stamp.hlc;
        memcpy(stamp.writer, outcome->stamp.writer, sizeof(stamp.writer));
    }
    client_order_note(call, &stamp, outcome->may_miss);
    if (outcome->has_version) {
        result->version.hlc = outcome->version.hlc;
        memcpy(result->version.writer, outcome->version.writer, sizeof(result->version.writer));
    }
    result->retry_after_ms = outcome->retry_after_ms;
    result->may_miss = outcome->may_miss;
    result->stamp = stamp;
    result->maybe_executed = call->maybe_executed || (!call->is_read && is_maybe_executed(outcome));
    return result;
}

static bool has_time(const struct client_call *call) {
    return !call->client->is_closing && clock_mono_ms() < call->deadline_at_ms;
}

static struct client_try failed_try(const struct client_call *call,
                                    const struct rpc_outcome *outcome) {
    return (struct client_try){
        /* A server that has not passed its screening cannot decide that the caller is refused. */
        .code = outcome->is_unscreened ? STATUS_UNAUTHENTICATED : outcome->status.code,
        .executed = outcome->executed,
        .is_refusal = outcome->is_refusal,
        .is_read = call->is_read,
        .is_idempotent = call->is_idempotent,
        .has_stamp = outcome->has_stamp,
        .is_cut = call->has_share && outcome->status.code == STATUS_DEADLINE_EXCEEDED,
    };
}

/* Returns true if only the server's head start has expired, so it may still connect. */
static bool is_slow(const struct client_call *call, const struct rpc_outcome *outcome) {
    return call->has_head_start && outcome->executed == RPC_NOT_EXECUTED &&
           outcome->status.code == STATUS_DEADLINE_EXCEEDED;
}

/* Prefers a slow server that has connected by now, then an untried one (including members without a
 * slot), then one that is still connecting. */
static size_t pick(struct client_call *call) {
    struct novakms *client = call->client;
    size_t idx = client_servers_pick_connected(client, call->slow_mask);
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        idx = client_servers_pick(client, call->server_idx + 1, call->tried_mask);
    }
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        client_servers_renew(call);
        idx = client_servers_pick(client, call->server_idx + 1, call->tried_mask);
    }
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        idx = client_servers_pick(client, 0, ~call->slow_mask);
    }
    call->slow_mask &= idx < NOVAKMS_SERVER_COUNT_MAX ? ~(1u << idx) : UINT32_MAX;
    return idx;
}

/* Chooses the server for the next attempt. Returns false if there is none. */
static bool choose_next(struct client_call *call, enum client_next next, bool is_unscreened) {
    const struct novakms *client = call->client;
    if (next == CLIENT_NEXT_NONE) {
        return false;
    }
    call->again_mask &= ~(1u << call->server_idx);
    call->again_mask |= next == CLIENT_NEXT_ANY ? 1u << call->server_idx : 0;
    /* A skipped node must not cost the accepted ones their retries. */
    call->attempt_count -= is_unscreened ? 1 : 0;
    size_t idx = pick(call);
    if (idx == NOVAKMS_SERVER_COUNT_MAX && is_unscreened &&
        call->attempt_count < client->attempt_count_max) {
        idx = client_servers_pick(client, call->server_idx + 1, ~call->again_mask);
    }
    if (idx == NOVAKMS_SERVER_COUNT_MAX && next == CLIENT_NEXT_ANY &&
        call->attempt_count < client->attempt_count_max) {
        idx = client_servers_pick(client, call->server_idx + 1, 0);
    }
    call->server_idx = idx < NOVAKMS_SERVER_COUNT_MAX ? idx : call->server_idx;
    return idx < NOVAKMS_SERVER_COUNT_MAX;
}

/* A rejected server may have registered since the list was read, so refresh it once per call. */
static bool should_read_list(struct client_call *call, enum client_next next) {
    bool should = next != CLIENT_NEXT_NONE && call->is_unauthenticated &&
                  call->client->members.is_outdated && !call->has_waited;
    call->has_waited = call->has_waited || should;
    return should;
}

/* Returns true if an earlier error from an accepted node takes precedence over this outcome. */
static bool hides_response(const struct client_call *call, const struct rpc_outcome *outcome) {
    bool is_declined = outcome->status.code == STATUS_UNAVAILABLE && !is_maybe_executed(outcome);
    bool is_pending = call->said.reason == REASON_CHAIN_CHECK_PENDING;
    return call->has_response && (outcome->is_untrusted || (is_declined && is_pending));
}

/* Chooses the error to report. Callers retry a pending chain check, so it is kept if the next node
 * is unavailable. Any response or refusal is more informative than a failed connection. */
static struct novakms_result *last_failure(struct client_call *call,
                                           const struct rpc_outcome *outcome) {
    struct rpc_outcome told = *outcome;
    bool is_unreached = outcome->executed == RPC_NOT_EXECUTED && !outcome->is_refusal &&
                        outcome->status.code == STATUS_UNAVAILABLE;
    if ((is_unreached && call->said.code != STATUS_OK) || hides_response(call, outcome)) {
        told.status = call->said;
    }
    return read_failure(call, &told);
}

/* An older node only says that it has no such method. Says what that means and what to do. */
static void explain_unimplemented(const struct client_call *call, struct rpc_outcome *failure) {
    if (failure->executed == RPC_ANSWERED && failure->status.code == STATUS_UNIMPLEMENTED) {
        status_lead(&failure->status,
                    "%s was not executed; if the node is of an older release, upgrade every node: ",
                    call->op.method);
    }
}

static void on_failure(struct client_call *call, const struct rpc_outcome *outcome) {
    struct rpc_outcome failure = *outcome; /* A copy: the next attempt may change the channel. */
    if (call->is_cancelled) {              /* Cancelled between the failure and its delivery. */
        status_set(&failure.status, STATUS_CANCELLED, "the call was cancelled");
        tell(call, read_failure(call, &failure));
        return;
    }
    const struct client_try failed = failed_try(call, outcome);
    enum client_next next = has_time(call) ? client_policy_next(&failed) : CLIENT_NEXT_NONE;
    explain_unimplemented(call, &failure);
    if (call->is_idempotent && is_maybe_executed(outcome)) {
        call->maybe_executed = true;
    }
    if (outcome->executed == RPC_ANSWERED || outcome->is_refusal) {
        call->is_unauthenticated = failure.status.code == STATUS_UNAUTHENTICATED;
        call->said = hides_response(call, outcome) ? call->said : failure.status;
        call->has_response = call->has_response || !outcome->is_untrusted;
    }
    if (is_slow(call, outcome)) {
        call->slow_mask |= 1u << call->server_idx;
        call->head_start_count++;
    }
    if (choose_next(call, next, outcome->is_unscreened)) {
        if (attempt(call, &failure.status).err != E_OK) {
            tell(call, read_failure(call, &failure));
        }
    } else if (should_read_list(call, next)) {
        wait_for_list(call);
    } else if (call->is_hooked && outcome->executed == RPC_ANSWERED && has_time(call) &&
               call->client->hooks->retries(call, &failure.status)) {
        admit(call);
    } else {
        tell(call, last_failure(call, &failure));
    }
}

/* Later calls begin with a server that answers. */
static void choose_preferred(const struct client_call *call, const struct rpc_outcome *outcome) {
    struct novakms *client = call->client;
    client->servers[call->server_idx].is_unreached =
        outcome->executed == RPC_NOT_EXECUTED && (!outcome->is_refusal || outcome->is_unscreened) &&
        outcome->status.code != STATUS_CANCELLED;
    if (outcome->executed == RPC_ANSWERED && outcome->status.code != STATUS_UNAVAILABLE) {
        client->preferred_idx = call->server_idx;
    } else if (client->preferred_idx == call->server_idx &&
               outcome->status.code != STATUS_CANCELLED) {
        client->preferred_idx = (call->server_idx + 1) % NOVAKMS_SERVER_COUNT_MAX;
    }
}

static void on_answer(const ProtobufCMessage *message, void *data) {
    struct client_call *call = data;
    const struct rpc_outcome *outcome =
        rpc_channel_outcome(call->client->servers[call->server_idx].channel);
    call->channel_call_id = 0;
    if (message != NULL && !client_generations_match(call->request, message)) {
        /* An older node has ignored the field. The channel wipes its response. */
        static const struct rpc_outcome ignored = {
            .status = { .code = STATUS_UNIMPLEMENTED,
                        .text = "it did not use the requested generation" },
            .executed = RPC_ANSWERED,
        };
        on_failure(call, &ignored);
        return;
    }
    if (message == NULL && client_child_is_unsupported(call->request, &outcome->status)) {
        static const struct rpc_outcome refused = {
            .status = { .code = STATUS_UNIMPLEMENTED, .text = "it has no child keys" },
            .executed = RPC_ANSWERED,
        };
        on_failure(call, &refused);
        return;
    }
    choose_preferred(call, outcome);
    if (message == NULL) {
        on_failure(call, outcome);
    } else {
        tell(call, call->is_hooked ? read_checked(call, message) : read_answer(call, message));
    }
}

static RC attempt(struct client_call *call, struct status *why) {
    struct novakms *client = call->client;
    client_dev_follow(client);
    TRY(client_refresh(client, why));
    struct rpc_channel *channel = client->servers[call->server_idx].channel;
    ProtobufCService *service = rpc_channel_service(channel, call->op.service);
    if (service == NULL) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "out of memory");
        return ERR(NOMEM);
    }
    const ProtobufCMethodDescriptor *method =
        protobuf_c_service_descriptor_get_method_by_name(call->op.service, call->op.method);
    uint64_t now_ms = clock_mono_ms();
    uint64_t left_ms = call->deadline_at_ms > now_ms ? call->deadline_at_ms - now_ms : 1;
    uint32_t untried_count = client_servers_count(client, call->tried_mask);
    uint32_t try_ms = client_policy_try_ms(left_ms, untried_count);
    uint32_t wait_ms = client_policy_head_start_ms(client->head_start_ms, call->head_start_count);
    call->has_head_start = (untried_count > 1 || call->slow_mask != 0) && wait_ms < try_ms &&
                           !rpc_channel_is_connected(channel);
    wait_ms = call->has_head_start ? wait_ms : try_ms;
    call->has_share = wait_ms < left_ms;
    call->tried_mask |= 1u << call->server_idx;
    call->attempt_count++;
    client_order_show(call);
    const bool may_repeat = call->is_read || call->is_idempotent;
    rpc_channel_set_timeout(channel, may_repeat ? try_ms : (uint32_t)left_ms);
    rpc_channel_set_wait(channel, wait_ms);
    uint64_t told_count = client->told_count;
    service->invoke(service, (unsigned)(method - call->op.service->methods), call->request,
                    on_answer, call);
    if (client->told_count == told_count) { /* Otherwise memory ran out and the call is gone. */
        call->channel_call_id = rpc_channel_last_call(channel);
    }
    /* Restore it for direct users of the stubs. */
    rpc_channel_set_timeout(channel, client->timeout_ms);
    rpc_channel_set_wait(channel, 0);
    return OK;
}

/* ---- Waiting for the member list, or for the hooks ---- */

/* Makes a call's first attempt, or its first with a new list. */
static RC try_first(struct client_call *call, struct status *why) {
    size_t idx = client_servers_pick(call->client, call->client->preferred_idx, 0);
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        return client_servers_explain(call->client, why);
    }
    call->tried_mask = 0;
    call->slow_mask = 0;
    call->again_mask = 0;
    call->rotated_count = 0;
    call->server_idx = idx;
    return attempt(call, why);
}

static void on_wait_over(uv_timer_t *timer);

/* Arms the timer for the earliest deadline among the waiting calls. */
static void arm_wait(struct novakms *client) {
    uint64_t at_ms = UINT64_MAX;
    for (const struct client_call *call = client->calls; call != NULL; call = call->next) {
        if (call->wait != CLIENT_WAITS_NOT && call->deadline_at_ms < at_ms) {
            at_ms = call->deadline_at_ms;
        }
    }
    (void)uv_timer_stop(&client->wait_timer);
    if (at_ms == UINT64_MAX) {
        return;
    }
    uint64_t now_ms = clock_mono_ms();
    int error =
        uv_timer_start(&client->wait_timer, on_wait_over, at_ms > now_ms ? at_ms - now_ms : 0, 0);
    ASSERT(error == 0); /* Fails only for a closing handle. */
}

static void end_waiting(struct client_call *call, const struct status *why) {
    call->wait = CLIENT_WAITS_NOT;
    tell_later(call, why);
}

static void on_wait_over(uv_timer_t *timer) {
    struct novakms *client = timer->data;
    uint64_t now_ms = clock_mono_ms();
    for (struct client_call *call = client->calls; call != NULL; call = call->next) {
        if (call->wait != CLIENT_WAITS_NOT && now_ms >= call->deadline_at_ms) {
            struct status why;
            status_set(&why, STATUS_DEADLINE_EXCEEDED, "%s",
                       call->wait == CLIENT_WAITS_FOR_HOOKS
                           ? "no node returned the key's record before the call's deadline"
                           : "the registry was not read before the call's deadline, so no server "
                             "could be verified");
            end_waiting(call, &why);
        }
    }
    arm_wait(client);
}

static void wait_for_list(struct client_call *call) {
    call->wait = CLIENT_WAITS_FOR_LIST;
    arm_wait(call->client);
    client_members_read(&call->client->members); /* For a file, this resumes the call. */
}

static void resume(struct client_call *call) {
    struct novakms *client = call->client;
    struct status why = { 0 };
    call->wait = CLIENT_WAITS_NOT;
    struct rc rc = client_members_are_usable(&client->members)
                       ? try_first(call, &why)
                       : client_members_explain(&client->members, &why);
    if (rc.err != E_OK) {
        tell_later(call, &why);
    }
}

static struct client_call *find_waiting(struct novakms *client, uint64_t last_id) {
    struct client_call *call = client->calls;
    while (call != NULL && (call->wait != CLIENT_WAITS_FOR_LIST || call->id > last_id)) {
        call = call->next;
    }
    return call;
}

void client_resume(struct novakms *client) {
    uint64_t last_id = client->last_id;
    struct client_call *call = NULL;
    while ((call = find_waiting(client, last_id)) != NULL) {
        resume(call);
    }
    arm_wait(client);
}

static void cancel_waiting(struct client_call *call) {
    struct status why;
    status_set(&why, STATUS_CANCELLED, "the call was cancelled");
    end_waiting(call, &why);
}

void client_cancel_waiting(struct novakms *client) {
    for (struct client_call *call = client->calls; call != NULL; call = call->next) {
        if (call->wait != CLIENT_WAITS_NOT) {
            cancel_waiting(call);
        }
    }
}

/* Makes the first attempt, now or when the list has been read. */
static RC try_when_listed(struct client_call *call, struct status *why) {
    struct novakms *client = call->client;
    if (!client->finds_servers && !client->members.is_chain) {
        return try_first(call, why);
    }
    switch (client_members_plan(&client->members)) {
    case CLIENT_LIST_USE_AND_READ:
        client_members_read(&client->members);
        return try_first(call, why);
    case CLIENT_LIST_USE:
        return try_first(call, why);
    case CLIENT_LIST_WAIT:
        wait_for_list(call);
        return OK;
    case CLIENT_LIST_FAIL:
        break;
    }
    return client_members_explain(&client->members, why);
}

static void on_hooks_due(uv_timer_t *timer) {
    struct novakms *client = timer->data;
    client->hooks->work(client);
}

void client_wake_hooks(struct novakms *client) {
    if (!client->is_closing) {
        (void)uv_timer_start(&client->hooks_timer, on_hooks_due, 0, 0);
    }
}

/* Begins the attempts, unless the hooks delay or refuse the call. The call may be gone afterwards. */
static void admit(struct client_call *call) {
    struct status why = { 0 };
    call->attempt_count = 0;
    call->has_response = false;
    call->said.code = STATUS_OK;
    struct rc rc = call->is_hooked ? call->client->hooks->admit(call, &why) : OK;
    if (rc.err == E_AGAIN) {
        call->wait = CLIENT_WAITS_FOR_HOOKS;
        arm_wait(call->client);
        client_wake_hooks(call->client);
        return;
    }
    rc = rc.err == E_OK ? try_when_listed(call, &why) : rc;
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        tell_later(call, &why);
    }
}

void client_call_release(struct client_call *call, const struct status *failure) {
    call->wait = CLIENT_WAITS_NOT;
    if (failure != NULL) {
        tell_later(call, failure);
    } else {
        admit(call);
    }
}

/* ---- Starting, cancelling, waiting ---- */

/* Checks the arguments and builds the request. */
static RC prepare(struct client_call *call, const void *args, struct status *why) {
    const struct novakms *client = call->client;
    if (call->op.needs_identity && !client->identity.exists) {
        status_set(why, STATUS_UNAUTHENTICATED, "%s needs an identity, and the client has none",
                   call->op.method);
        return ERR(DENIED);
    }
    const char *problem = NULL;
    if (call->request == NULL) {
        call->request = call->op.build(&call->arena, args, &problem);
    }
    if (problem != NULL) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s", problem);
        return ERR(INVALID);
    }
    if (call->request == NULL) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the request does not fit into memory; at most %zu bytes are allowed",
                   CLIENT_REQUEST_BYTES_MAX);
        return ERR(NOMEM);
    }
    const enum client_idempotency level = client_idempotency_of(call->op.service, call->op.method);
    call->is_read = level == CLIENT_NO_SIDE_EFFECTS;
    call->is_idempotent = level == CLIENT_IDEMPOTENT || client_key_is_idempotent(call->request);
    return OK;
}

/* Returns NULL if memory is exhausted or the client is closing. */
static struct client_call *add_call(struct novakms *client, const struct client_op *op,
                                    uint32_t timeout_ms, void *data, novakms_result_cb result_cb) {
    if (client->is_closing) {
        return NULL;
    }
    const bool is_hooked = client->hooks != NULL && client->hooks->service == op->service;
    struct client_call *call =
        calloc(1, sizeof(*call) + (is_hooked ? client->hooks->call_bytes : 0));
    struct client_result *result = client_result_make();
    if (call == NULL || result == NULL) {
        free(call);
        free(result);
        return NULL;
    }
    call->result = result;
    call->is_hooked = is_hooked;
    uv_update_time(client->loop);
    arena_init(&call->arena, CLIENT_REQUEST_BYTES_MAX);
    call->id = ++client->last_id;
    call->client = client;
    call->op = *op;
    call->data = data;
    call->result_cb = result_cb;
    timeout_ms = timeout_ms == 0 ? client->timeout_ms : timeout_ms;
    timeout_ms = timeout_ms > NOVAKMS_TIMEOUT_MAX_MS ? NOVAKMS_TIMEOUT_MAX_MS : timeout_ms;
    call->deadline_at_ms = clock_mono_ms() + timeout_ms;
    DL_APPEND(client->calls, call);
    return call;
}

/* The call may be gone after it. */
static void launch(struct client_call *call, const void *args) {
    UNFILLED struct status why;
    if (prepare(call, args, &why).err == E_OK) {
        admit(call);
    } else {
        tell_later(call, &why);
    }
}

uint64_t client_start(struct novakms *client, const struct client_op *op, const void *args,
                      void *data, novakms_result_cb result_cb) {
    static const struct novakms_plain_args plain = { 0 };
    args = args == NULL ? &plain : args;
    uint32_t timeout_ms = 0;
    memcpy(&timeout_ms, (const char *)args + op->timeout_offset, sizeof(timeout_ms));
    struct client_call *call = add_call(client, op, timeout_ms, data, result_cb);
    if (call == NULL) {
        return 0;
    }
    uint64_t id = call->id;
    launch(call, args);
    return id;
}

RC client_forward(struct novakms *client, const struct client_raw *raw, uint64_t *id, void *data,
                  novakms_result_cb result_cb) {
    const struct client_op *known = client_op_find(raw->service, raw->method);
    const struct client_op op =
        known != NULL ? *known : client_op_generic(raw->service, raw->method);
    struct client_call *call = add_call(client, &op, raw->timeout_ms, data, result_cb);
    ENSURE(call != NULL, NOMEM);
    call->request = (ProtobufCMessage *)(uintptr_t)raw->request;
    call->is_hooked = call->is_hooked && !raw->skips_hooks;
    client_order_keep_given(call);
    *id = call->id;
    launch(call, NULL);
    return OK;
}

void novakms_cancel(struct novakms *client, uint64_t id) {
    struct client_call *call = NULL;
    DL_SEARCH_SCALAR(client->calls, call, id, id);
    if (call != NULL && call->wait != CLIENT_WAITS_NOT) {
        cancel_waiting(call);
    } else if (call != NULL && call->channel_call_id != 0) {
        call->is_cancelled = true;
        rpc_channel_cancel(client->servers[call->server_idx].channel, call->channel_call_id);
    }
}

static void keep_result(void *data, struct novakms_result *result) {
    *(struct novakms_result **)data = result;
}

enum novakms_code client_wait(struct novakms *client, const struct client_op *op, const void *args,
                              struct novakms_result **out) {
    *out = NULL;
    if (!client->owns_loop || client->is_running) {
        struct client_result *r = client_result_make();
        *out = client_result_nomem();
        if (r != NULL) {
            struct status why;
            status_set(&why, STATUS_FAILED_PRECONDITION,
                       "blocking calls need a client with a private loop and cannot be made in a "
                       "callback; use the _start functions");
            set_failure(&r->public, &why);
            *out = &r->public;
        }
        return (*out)->code;
    }
    client->is_running = true;
    (void)uv_run(client->loop, UV_RUN_NOWAIT); /* Handle input that arrived since the last call. */
    if (client_start(client, op, args, out, keep_result) == 0) {
        *out = client_result_nomem();
    }
    while (*out == NULL) {
        (void)uv_run(client->loop, UV_RUN_ONCE);
    }
    client->is_running = false;
    return (*out)->code;
}
