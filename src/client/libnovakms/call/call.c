/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a call from start to result: picks servers, retries, and waits for the member list or the
 * hooks. */
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/clock.h"
#include "libnovakms/call/older.h"
#include "libnovakms/client.h"

/* A call with about the default timeout or more stops waiting for a first member list this long before its deadline.
 * It then fails with UNAVAILABLE, which tells the caller that nothing was executed. */
#define LIST_MARGIN_MS 1000u

/* ---- The end of a call ---- */

static void call_free(struct client_call *call) {
    ASSERT(call->result == NULL);
    arena_close(&call->arena); /* Wipes. */
    free(call);
}

/* Hands the result to the program. */
static void deliver(struct client_call *call, struct novakms_result *result) {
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

/* Takes the call's result and sets it to the error in why. */
static struct novakms_result *failed_result(struct client_call *call, const struct status *why) {
    struct novakms_result *result = &take_result(call)->public;
    client_result_fail(result, why);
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
        deliver(call, call->ready);
    }
}

static void on_ready(uv_timer_t *timer) {
    client_tell_ready(timer->data);
}

/* Delivers a result in the next loop iteration, never inside the function that starts the call. */
static void deliver_later(struct client_call *call, struct novakms_result *result) {
    call->ready = result;
    int error = uv_timer_start(&call->client->ready_timer, on_ready, 0, 0);
    ASSERT(error == 0); /* Fails only for a closing handle. */
}

static void tell_later(struct client_call *call, const struct status *why) {
    deliver_later(call, failed_result(call, why));
}

/* ---- Attempts ---- */

static RC attempt(struct client_call *call, struct status *why);
static void wait_for_list(struct client_call *call);
static void wait_until(struct client_call *call, enum client_wait_cause cause, uint64_t at_ms);
static RC try_when_listed(struct client_call *call, struct status *why);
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
    client_result_fail(result, &why);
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
    call->maybe_executed = call->maybe_executed || (rc.err != E_OK && !call->is_read);
    return rc.err == E_OK ? read_answer(call, message) : failed_result(call, &why);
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
    return result;
}

static bool has_time(const struct client_call *call) {
    return !call->client->is_closing && clock_mono_ms() < call->deadline_at_ms;
}

static struct client_try failed_try(const struct client_call *call,
                                    const struct rpc_outcome *outcome) {
    return (struct client_try){
        .code = outcome->status.code,
        .executed = outcome->executed,
        .refusal = outcome->refusal,
        .reason = outcome->status.reason,
        .is_read = call->is_read,
        .is_idempotent = call->is_idempotent,
        .has_stamp = outcome->has_stamp,
        .is_slow = call->has_head_start && outcome->executed == RPC_NOT_EXECUTED &&
                   outcome->status.code == STATUS_DEADLINE_EXCEEDED,
        .is_cut = call->has_share && outcome->status.code == STATUS_DEADLINE_EXCEEDED,
    };
}

/* Prefers a slow server that has connected by now, then an untried one (including members without a
 * slot), then one that is still connecting. */
static size_t pick(struct client_call *call) {
    struct novakms *client = call->client;
    size_t idx = client_servers_pick_connected(client, call->slow_mask);
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        const bool has_switched = call->switch_count != client->standby.switch_count;
        idx = client_servers_pick(
            client, has_switched ? client->preferred_idx : call->server_idx + 1, call->tried_mask);
    }
    if (idx == NOVAKMS_SERVER_COUNT_MAX) {
        client_servers_renew(call);
        idx = client_servers_pick(client, call->server_idx + 1, call->tried_mask);
    }
    /* A call that is waiting for any node to return must not stay with one that hangs. */
    if (idx == NOVAKMS_SERVER_COUNT_MAX && call->pause_count == 0) {
        idx = client_servers_pick(client, 0, ~call->slow_mask);
    }
    call->slow_mask &= idx < NOVAKMS_SERVER_COUNT_MAX ? ~(1u << idx) : UINT32_MAX;
    return idx;
}

/* Returns true if a call that has tried every server gets another round. */
static bool should_pause(const struct client_call *call, enum client_next next) {
    return next != CLIENT_NEXT_NONE &&
           client_policy_is_outage(call->rank, call->failure.status.reason) &&
           clock_mono_ms() < call->retry_until_ms;
}

static void pause_call(struct client_call *call) {
    const uint64_t at_ms = clock_mono_ms() + client_policy_pause_ms(call->pause_count++);
    wait_until(call, CLIENT_WAITS_TO_RETRY,
               at_ms < call->retry_until_ms ? at_ms : call->retry_until_ms);
}

/* Chooses the server for the next attempt. Returns false if there is none. */
static bool choose_next(struct client_call *call, enum client_next next, bool is_rejection) {
    const struct novakms *client = call->client;
    if (next == CLIENT_NEXT_NONE) {
        return false;
    }
    call->again_mask &= ~(1u << call->server_idx);
    call->again_mask |= next == CLIENT_NEXT_ANY ? 1u << call->server_idx : 0;
    /* A skipped node must not cost the accepted ones their retries. */
    call->attempt_count -= is_rejection ? 1 : 0;
    const bool may_repeat =
        call->attempt_count < client->attempt_count_max && !should_pause(call, next);
    size_t idx = pick(call);
    if (idx == NOVAKMS_SERVER_COUNT_MAX && is_rejection && may_repeat) {
        idx = client_servers_pick(client, call->server_idx + 1, ~call->again_mask);
    }
    if (idx == NOVAKMS_SERVER_COUNT_MAX && next == CLIENT_NEXT_ANY && may_repeat) {
        idx = client_servers_pick(client, call->server_idx + 1, 0);
    }
    call->server_idx = idx < NOVAKMS_SERVER_COUNT_MAX ? idx : call->server_idx;
    return idx < NOVAKMS_SERVER_COUNT_MAX;
}

/* A rejected server may have registered since the list was read, so refresh it once per call. */
static bool should_read_list(const struct client_call *call, enum client_next next) {
    return next != CLIENT_NEXT_NONE && call->rejection[0] != '\0' &&
           call->client->members.is_outdated && !call->has_waited && call->pause_count == 0;
}

/* Before another round of attempts, whose errors replace those of this one. */
static void forget_failures(struct client_call *call) {
    call->rank = call->rank == CLIENT_RANK_UNDECIDED ? call->rank : CLIENT_RANK_NONE;
    call->rejection[0] = '\0';
    call->pause_count = 0;
}

/* Returns the failure to report. A server that is unreachable or silent makes it retryable, but a rejected one may
 * explain it. */
static struct novakms_result *last_failure(struct client_call *call) {
    const bool is_unreached = call->rank == CLIENT_RANK_UNREACHED;
    if (is_unreached && (call->rejection[0] != '\0' || call->pause_count > 0)) {
        call->failure.status.code =
            STATUS_UNAVAILABLE; /* Also after a timeout: nothing was sent. */
    }
    if (call->client->attester != NULL) { /* Two of its messages do not fit into one. */
        if (call->rank <= CLIENT_RANK_UNREACHED) {
            attester_explain(call->client->attester, &call->failure.status);
        }
    } else if ((is_unreached || call->rank == CLIENT_RANK_SILENT) && call->rejection[0] != '\0') {
        /* A timeout during the backoff after a rejection already repeats it. */
        if (!span_has_prefix(span_str(call->failure.status.text), span_str(call->rejection))) {
            status_lead(&call->failure.status, "%s; and ", call->rejection);
        }
    }
    return read_failure(call, &call->failure);
}

/* An older node only says that it has no such method. Says what that means and what to do. */
static void explain_unimplemented(const struct client_call *call, struct rpc_outcome *failure) {
    if (failure->executed == RPC_ANSWERED && failure->status.code == STATUS_UNIMPLEMENTED) {
        status_lead(&failure->status,
                    "%s was not executed; if the node is of an older release, upgrade every node: ",
                    call->op.method);
    }
}

/* Copies the outcome, because the next attempt may change the channel. */
static void note_failure(struct client_call *call, const struct client_try *failed,
                         const struct rpc_outcome *outcome) {
    const enum client_rank rank = client_policy_rank(failed);
    call->maybe_executed = call->maybe_executed || client_try_may_have_written(failed);
    /* A later round often ends within the channel's backoff, which says nothing new. */
    const bool is_news = call->pause_count == 0 || failed->executed != RPC_NOT_EXECUTED ||
                         failed->code != STATUS_DEADLINE_EXCEEDED;
    if (rank >= call->rank && is_news) {
        call->rank = rank;
        call->failure = *outcome;
        explain_unimplemented(call, &call->failure);
    }
    if (client_try_is_rejection(failed)) {
        text_copy(outcome->status.text, call->rejection, sizeof(call->rejection));
    }
    if (failed->is_slow) {
        call->slow_mask |= 1u << call->server_idx;
        call->head_start_count++;
    }
}

static void on_failure(struct client_call *call, const struct rpc_outcome *outcome) {
    const struct client_try failed = failed_try(call, outcome);
    const enum client_next next = has_time(call) ? client_policy_next(&failed) : CLIENT_NEXT_NONE;
    struct status why = { 0 };
    note_failure(call, &failed, outcome);
    if (call->is_cancelled) { /* Possibly between the failure and its delivery. */
        status_set(&call->failure.status, STATUS_CANCELLED, "the call was cancelled");
        deliver(call, read_failure(call, &call->failure));
    } else if (choose_next(call, next, client_try_is_rejection(&failed))) {
        if (attempt(call, &why).err != E_OK) {
            deliver(call, failed_result(call, &why));
        }
    } else if (should_pause(call, next)) {
        pause_call(call);
    } else if (should_read_list(call, next)) {
        call->has_waited = true;
        forget_failures(call);
        wait_for_list(call);
    } else if (call->is_hooked && failed.executed == RPC_ANSWERED && has_time(call) &&
               call->client->hooks->retries(call, &call->failure.status)) {
        forget_failures(call);
        admit(call);
    } else {
        deliver(call, last_failure(call));
    }
}

/* Later calls begin with a server that answers. */
static void choose_preferred(const struct client_call *call, const struct rpc_outcome *outcome) {
    struct novakms *client = call->client;
    client->servers[call->server_idx].is_unreached =
        outcome->executed == RPC_NOT_EXECUTED &&
        (outcome->refusal == RPC_NOT_REFUSED || outcome->refusal == RPC_REFUSED_IN_SCREENING) &&
        outcome->status.code != STATUS_CANCELLED;
    /* A late response must not lead back to a node that was left for its silence. */
    if (call->switch_count != client->standby.switch_count ||
        outcome->status.code == STATUS_CANCELLED) {
        return;
    }
    const bool is_served =
        outcome->executed == RPC_ANSWERED && outcome->status.code != STATUS_UNAVAILABLE;
    client->servers[call->server_idx].is_serving = is_served && client->standby.is_enabled;
    if (is_served) {
        client->preferred_idx = call->server_idx;
    } else if (client->preferred_idx == call->server_idx) {
        client->preferred_idx = (call->server_idx + 1) % NOVAKMS_SERVER_COUNT_MAX;
    }
}

static void on_answer(const ProtobufCMessage *message, void *data) {
    struct client_call *call = data;
    const struct rpc_outcome *outcome =
        rpc_channel_outcome(call->client->servers[call->server_idx].channel);
    call->channel_call_id = 0;
    /* A cancelled call's request may be gone. */
    const char *lack = call->is_cancelled && message == NULL
                           ? NULL
                           : client_older_lack(call->request, message, &outcome->status);
    if (lack != NULL) { /* The channel wipes a response. */
        struct rpc_outcome older = { .executed = RPC_ANSWERED };
        status_set(&older.status, STATUS_UNIMPLEMENTED, "%s", lack);
        on_failure(call, &older);
        return;
    }
    choose_preferred(call, outcome);
    if (message == NULL) {
        on_failure(call, outcome);
    } else {
        deliver(call, call->is_hooked ? read_checked(call, message) : read_answer(call, message));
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
    if (call->pause_count > 0) {
        const uint64_t rest_ms = call->retry_until_ms > now_ms ? call->retry_until_ms - now_ms : 1;
        wait_ms = rest_ms < CLIENT_HEAD_START_MS ? (uint32_t)rest_ms : CLIENT_HEAD_START_MS;
    }
    call->has_share = wait_ms < left_ms;
    call->switch_count = client->standby.switch_count;
    client_standby_watch(client);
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

/* ---- Waiting for the member list, the hooks or another round ---- */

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

/* Arms the timer for the earliest end of a wait. */
static void arm_wait(struct novakms *client) {
    uint64_t at_ms = UINT64_MAX;
    for (const struct client_call *call = client->calls; call != NULL; call = call->next) {
        if (call->wait != CLIENT_WAITS_NOT && call->wake_at_ms < at_ms) {
            at_ms = call->wake_at_ms;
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

static void wait_until(struct client_call *call, enum client_wait_cause cause, uint64_t at_ms) {
    call->wait = cause;
    call->wake_at_ms = at_ms;
    arm_wait(call->client);
}

/* The read continues in the background if the call stops waiting. */
static void wait_for_list(struct client_call *call) {
    const uint64_t now_ms = clock_mono_ms();
    uint64_t wait_ms = call->deadline_at_ms > now_ms ? call->deadline_at_ms - now_ms : 0;
    if (!call->has_waited && client_members_are_usable(&call->client->members)) {
        wait_ms = wait_ms / 2 < CLIENT_LIST_GRACE_MS ? wait_ms / 2 : CLIENT_LIST_GRACE_MS;
    } else if (wait_ms > NOVAKMS_TIMEOUT_DEFAULT_MS - LIST_MARGIN_MS) {
        wait_ms -= LIST_MARGIN_MS;
    }
    wait_until(call, CLIENT_WAITS_FOR_LIST, now_ms + wait_ms);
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

/* Continues a call whose wait has run out. The call may be gone afterwards. */
static void wake(struct client_call *call, uint64_t now_ms) {
    const enum client_wait_cause cause = call->wait;
    struct status why = { 0 };
    call->wait = CLIENT_WAITS_NOT;
    if (cause == CLIENT_WAITS_TO_RETRY) {
        if (now_ms >= call->retry_until_ms) {
            deliver_later(call, last_failure(call));
        } else if (try_when_listed(call, &why).err != E_OK) {
            tell_later(call, &why);
        }
    } else if (now_ms < call->deadline_at_ms) {
        resume(call);
    } else {
        status_set(&why, STATUS_DEADLINE_EXCEEDED, "%s",
                   cause == CLIENT_WAITS_FOR_HOOKS
                       ? "no node returned the key's record before the call's deadline"
                       : "the registry was not read before the call's deadline, so no server "
                         "could be verified");
        tell_later(call, &why);
    }
}

static struct client_call *find_due(struct novakms *client, uint64_t now_ms) {
    struct client_call *call = client->calls;
    while (call != NULL && (call->wait == CLIENT_WAITS_NOT || call->wake_at_ms > now_ms)) {
        call = call->next;
    }
    return call;
}

static void on_wait_over(uv_timer_t *timer) {
    struct novakms *client = timer->data;
    const uint64_t now_ms = clock_mono_ms();
    for (struct client_call *call = NULL; (call = find_due(client, now_ms)) != NULL;) {
        wake(call, now_ms);
    }
    arm_wait(client);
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
    call->wait = CLIENT_WAITS_NOT;
    tell_later(call, &why);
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
    struct rc rc = call->is_hooked ? call->client->hooks->admit(call, &why) : OK;
    if (rc.err == E_AGAIN) {
        wait_until(call, CLIENT_WAITS_FOR_HOOKS, call->deadline_at_ms);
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

void client_call_cancel(struct client_call *call) {
    if (call->wait != CLIENT_WAITS_NOT) {
        cancel_waiting(call);
    } else if (call->channel_call_id != 0) {
        call->is_cancelled = true;
        rpc_channel_cancel(call->client->servers[call->server_idx].channel, call->channel_call_id);
    }
}
