/* SPDX-License-Identifier: Apache-2.0 */
/* A client channel: its queue of calls, their deadlines, and reconnection. */
#include "rpc/channel.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/secret.h"
#include "rpc/channel_impl.h"

/* Bounds how long a stalled server can delay closing the channel. */
#define CLOSE_STALL_MS 1000u
#define QUIET_MIN_MS 2000u
#define TIMER_LATE_MS 20u
/* A healthy server may need this long to accept a connection. */
#define CONNECT_USUAL_MS 250u
/* The retry_after_ms of a call that found the queue full. */
#define QUEUE_RETRY_MS 100u

static const struct rpc_channel_cfg defaults = {
    .timeout_ms = RPC_CHANNEL_TIMEOUT_DEFAULT_MS,
    .connect_timeout_ms = 5000,
    .handshake_timeout_ms = 5000,
    .backoff_min_ms = 50,
    .backoff_max_ms = 2000,
    .queue_count_max = 1024,
    .queue_bytes_max = (size_t)32 * 1024 * 1024,
    .frame_bytes_max = FRAME_BYTES_MAX_DEFAULT,
    .message_bytes_max = (size_t)16 * 1024 * 1024,
};

/* ---- Calls ---- */

static void want_link(struct rpc_channel *c);
static void flush(struct rpc_channel *c);
static void let_go(struct rpc_channel *c);
static void connect_failed(struct rpc_channel *c, const struct rpc_outcome *outcome);

static void unqueue(struct rpc_channel *c, struct channel_call *call) {
    DL_DELETE(c->queue, call);
    c->queue_count--;
    c->queue_bytes -= call->packed_len;
}

/* Returns the link that a call was sent on, or NULL if the call is queued. */
static struct channel_link *link_of(struct rpc_channel *c, const struct channel_call *call) {
    struct channel_link *link = NULL;
    DL_FOREACH(c->links, link) {
        if (call->wire_id != 0 && link->slots[call->wire_id % RPC_CHANNEL_IN_FLIGHT_MAX] == call) {
            return link;
        }
    }
    return NULL;
}

/* Ends a waiting or sent call from this side. */
static void give_up(struct rpc_channel *c, struct channel_call *call, struct rpc_outcome *outcome) {
    struct channel_link *link = link_of(c, call);
    if (link == NULL) {
        unqueue(c, call);
        outcome->executed = RPC_NOT_EXECUTED;
    } else {
        channel_link_forget(link, call, true);
        outcome->executed = RPC_MAYBE_EXECUTED;
    }
    channel_end_call(c, call, outcome);
}

/* Returns what can be said about a server for which an unsent call has waited in vain. */
static const char *diagnose(const struct rpc_channel *c, const struct channel_call *call) {
    if (c->current != NULL && c->current->screen_by_ms != 0) {
        return ": it is up, and may still be checking this caller on chain";
    }
    return call->wait_ms < CONNECT_USUAL_MS ? ", which was all the time that the call had left"
                                            : ": it is down, or a firewall blocks it";
}

static void expire(struct rpc_channel *c, struct channel_call *call) {
    struct rpc_outcome outcome = { 0 };
    bool waits = call->wire_id == 0;
    if (waits && c->last_failure.code != STATUS_OK) {
        status_set(&outcome.status, STATUS_DEADLINE_EXCEEDED,
                   "%s; no better connection within %u ms", c->last_failure.text, call->wait_ms);
    } else {
        status_set(&outcome.status, STATUS_DEADLINE_EXCEEDED, "%s %s within %u ms%s",
                   waits ? "no connection to" : "no answer from", c->target_text,
                   waits ? call->wait_ms : call->timeout_ms, waits ? diagnose(c, call) : "");
    }
    give_up(c, call, &outcome);
}

/* Returns the deadline that applies in the call's current state, queued or sent. */
static uint64_t end_of(const struct channel_call *call) {
    bool waits = call->wire_id == 0;
    return waits ? call->deadline_at_ms - (call->timeout_ms - call->wait_ms) : call->deadline_at_ms;
}

/* Expires an overdue call, or arms the timer for its deadline. */
static void check_deadline(struct rpc_channel *c, struct channel_call *call, uint64_t now_ms) {
    if (end_of(call) <= now_ms) {
        expire(c, call);
    } else {
        channel_arm(c, end_of(call));
    }
}

static void check_deadlines(struct rpc_channel *c, uint64_t now_ms) {
    struct channel_call *call = NULL;
    struct channel_call *next_call = NULL;
    DL_FOREACH_SAFE(c->queue, call, next_call) {
        check_deadline(c, call, now_ms);
    }
    struct channel_link *link = NULL;
    DL_FOREACH(c->links, link) {
        for (size_t i = 0; i < RPC_CHANNEL_IN_FLIGHT_MAX; i++) {
            if (link->slots[i] != NULL) {
                check_deadline(c, link->slots[i], now_ms);
            }
        }
    }
}

/* Returns true if the timer is late because the loop was stalled. Pending input is then read first,
 * so that responses which arrived in time are not discarded. */
static bool lets_io_run(struct rpc_channel *c, uint64_t now_ms) {
    bool is_late = !c->has_let_io_run && now_ms > c->armed_at_ms + TIMER_LATE_MS;
    c->has_let_io_run = is_late;
    c->armed_at_ms = 0;
    if (is_late) {
        channel_arm(c, now_ms + 1);
    }
    return is_late;
}

static void arm_if(struct rpc_channel *c, uint64_t at_ms) {
    if (at_ms != 0) {
        channel_arm(c, at_ms);
    }
}

static void on_timer(uv_timer_t *timer) {
    struct rpc_channel *c = timer->data;
    uint64_t now_ms = uv_now(timer->loop);
    if (lets_io_run(c, now_ms)) {
        return;
    }
    check_deadlines(c, now_ms);
    if (c->current != NULL) {
        arm_if(c, channel_screen_expire(c->current, now_ms));
        arm_if(c, channel_link_end_doubt(c->current, now_ms));
    }
    if (c->current != NULL) {
        arm_if(c, channel_link_keepalive(c->current, now_ms));
    }
    want_link(c);
    flush(c);
    channel_deliver(c);
}

/* ---- Connections ---- */

static void connect_failed_with(struct rpc_channel *c, const struct status *why) {
    struct rpc_outcome outcome = { .status = *why, .executed = RPC_NOT_EXECUTED };
    connect_failed(c, &outcome);
    channel_deliver(c);
}

static void on_dial_closed(void *ctx) {
    struct rpc_channel *c = ctx;
    c->dial_count--;
    if (c->is_closing) {
        let_go(c);
    }
}

/* A Python node responds 404, and counts each attempt against the rate limit of its applications. A 429 only
 * continues a pause, because a node of this software that is overloaded must be tried again soon. */
static void plan_quiet(struct rpc_channel *c, const struct net_wire *wire) {
    c->has_connected = c->has_connected || wire->fd >= 0;
    const bool is_other_server =
        wire->refusal_code == 404 || (wire->refusal_code == 429 && c->quiet_ms != 0);
    const uint32_t max_ms = is_other_server && !c->has_connected ? c->cfg.quiet_max_ms : 0;
    const uint32_t next_ms = c->quiet_ms == 0 ? QUIET_MIN_MS : 2 * c->quiet_ms;
    c->quiet_ms = next_ms < max_ms ? next_ms : max_ms;
    c->quiet_until_ms = clock_mono_ms() + c->quiet_ms;
}

static void on_dial(void *ctx, const struct net_wire *wire, const struct status *why) {
    struct rpc_channel *c = ctx;
    struct status failure = *why; /* why is freed with the dial. */
    net_dial_close(&c->dial, c, on_dial_closed);
    plan_quiet(c, wire);
    if (wire->fd < 0) {
        if (c->cfg.relay != NULL) {
            c->cfg.relay->explain(c->cfg.screen_ctx, RPC_SETBACK_NO_RELAY, &failure);
        }
        connect_failed_with(c, &failure);
        return;
    }
    if (channel_link_init(c, wire).err != E_OK) {
        struct status failed;
        status_set(&failed, STATUS_UNAVAILABLE, "cannot connect to %s: out of memory",
                   c->target_text);
        connect_failed_with(c, &failed);
    }
}

static void want_link(struct rpc_channel *c) {
    if (c->is_closing || (c->queue == NULL && !c->reconnects) || c->current != NULL ||
        c->dial != NULL) {
        return;
    }
    c->reconnects = false;
    if (clock_mono_ms() < c->connect_at_ms) {
        channel_arm(c, c->connect_at_ms);
        return;
    }
    if (clock_mono_ms() < c->quiet_until_ms) {
        const struct rpc_outcome same = { .status = c->last_failure, .executed = RPC_NOT_EXECUTED };
        connect_failed(c, &same);
        return;
    }
    const struct net_dial_cfg cfg = { .loop = c->timer.loop,
                                      .target = &c->target,
                                      .proxy = c->cfg.proxy,
                                      .timeout_ms = c->cfg.connect_timeout_ms,
                                      .knows_node = c->knows_node,
                                      .connect =
                                          c->cfg.relay == NULL ? NULL : c->cfg.relay->connect };
    struct rc rc = net_dial_start(&c->dial, &cfg, c, on_dial);
    c->dial_count += rc.err == E_OK ? 1 : 0;
    if (rc.err != E_OK) {
        struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
        status_set(&outcome.status, STATUS_UNAVAILABLE, "cannot connect to %s: %s", c->target_text,
                   err_text(rc.err));
        connect_failed(c, &outcome);
    }
}

static void connect_failed(struct rpc_channel *c, const struct rpc_outcome *outcome) {
    channel_back_off(c);
    c->knows_node = false;
    c->falls_back = false;
    c->last_failure = outcome->status;
    struct channel_call *call = NULL;
    struct channel_call *next_call = NULL;
    DL_FOREACH_SAFE(c->queue, call, next_call) {
        unqueue(c, call);
        channel_end_call(c, call, outcome);
    }
}

static void flush(struct rpc_channel *c) {
    while (c->queue != NULL && c->current != NULL &&
           channel_link_has_capacity(c->current, c->queue->packed_len)) {
        struct channel_call *call = c->queue;
        if (!channel_link_send(c->current, call, NULL)) {
            return; /* The connection is closing, which triggers a reconnect. */
        }
        unqueue(c, call);
        secret_wipe(call->packed, call->packed_len);
        free(call->packed);
        call->packed = NULL;
    }
    if (c->queue != NULL && c->current != NULL &&
        channel_link_is_blocked(c->current, c->queue->packed_len)) {
        rpc_channel_reconnect(c);
    }
}

/* ---- Starting calls ---- */

/* Puts a call into the queue with a copy of its request. */
static RC enqueue(struct rpc_channel *c, struct channel_call *call, const ProtobufCMessage *input) {
    ENSURE(c->queue_count < c->cfg.queue_count_max, QUOTA);
    ENSURE(call->packed_len <= c->cfg.queue_bytes_max - c->queue_bytes, QUOTA);
    call->packed = malloc(call->packed_len == 0 ? 1 : call->packed_len);
    ENSURE(call->packed != NULL, NOMEM);
    (void)protobuf_c_message_pack(input, call->packed);
    DL_APPEND(c->queue, call);
    c->queue_count++;
    c->queue_bytes += call->packed_len;
    return OK;
}

static void start(struct rpc_channel *c, struct channel_call *call, const ProtobufCMessage *input) {
    struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
    size_t bytes_max = c->cfg.frame_bytes_max - FRAME_OVERHEAD_MAX;
    if (call->packed_len > bytes_max) {
        status_set(&outcome.status, STATUS_RESOURCE_EXHAUSTED,
                   "the request has %zu bytes; at most %zu are allowed", call->packed_len,
                   bytes_max);
        channel_end_call(c, call, &outcome);
        return;
    }
    if (c->current != NULL) {
        channel_link_judge(c->current, uv_now(c->timer.loop));
    }
    if (c->queue == NULL && c->current != NULL &&
        channel_link_has_capacity(c->current, call->packed_len) &&
        channel_link_send(c->current, call, input)) {
        channel_arm(c, call->deadline_at_ms);
        return;
    }
    if (enqueue(c, call, input).err != E_OK) {
        outcome.retry_after_ms = QUEUE_RETRY_MS;
        status_set(&outcome.status, STATUS_RESOURCE_EXHAUSTED,
                   "%zu calls to %s are already queued; the limit is %u calls or %zu bytes",
                   c->queue_count, c->target_text, c->cfg.queue_count_max, c->cfg.queue_bytes_max);
        channel_end_call(c, call, &outcome);
        return;
    }
    channel_arm(c, end_of(call));
    want_link(c);
    flush(c);
}

static void fail_now(struct rpc_channel *c, ProtobufCClosure closure, void *closure_data) {
    struct rpc_outcome outcome = { .executed = RPC_NOT_EXECUTED };
    status_set(&outcome.status, STATUS_RESOURCE_EXHAUSTED, "out of memory");
    const struct rpc_outcome *outer = c->outcome;
    c->started_id = 0;
    c->outcome = &outcome;
    closure(NULL, closure_data);
    c->outcome = outer;
}

static void invoke(ProtobufCService *base, unsigned method_idx, const ProtobufCMessage *input,
                   ProtobufCClosure closure, void *closure_data) {
    const struct channel_service *service = (const struct channel_service *)base;
    struct rpc_channel *c = service->channel;
    ASSERT(method_idx < base->descriptor->n_methods);
    if (c->is_closing) {
        return;
    }
    struct channel_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        fail_now(c, closure, closure_data);
        return;
    }
    call->id = ++c->last_id;
    call->service = service;
    call->method_idx = method_idx;
    call->closure = closure;
    call->closure_data = closure_data;
    call->timeout_ms = c->timeout_ms;
    call->wait_ms = c->wait_ms == 0 || c->wait_ms > c->timeout_ms ? c->timeout_ms : c->wait_ms;
    call->deadline_at_ms = clock_mono_ms() + c->timeout_ms;
    call->packed_len = protobuf_c_message_get_packed_size(input);
    c->started_id = call->id;
    c->call_count++;
    start(c, call, input);
}

static void service_destroy(ProtobufCService *base) {
    (void)base; /* The channel owns the service. */
}

static RC service_init(struct rpc_channel *c, struct channel_service *service,
                       const ProtobufCServiceDescriptor *descriptor) {
    struct channel_method *methods = calloc(descriptor->n_methods, sizeof(*methods));
    ENSURE(methods != NULL, NOMEM);
    for (unsigned i = 0; i < descriptor->n_methods; i++) {
        struct rc rc = method_name(descriptor, i, methods[i].name, &methods[i].span);
        if (rc.err != E_OK) {
            free(methods);
            return rc;
        }
    }
    service->base = (ProtobufCService){ .descriptor = descriptor,
                                        .invoke = invoke,
                                        .destroy = service_destroy };
    service->channel = c;
    service->methods = methods;
    return OK;
}

ProtobufCService *rpc_channel_service(struct rpc_channel *c,
                                      const ProtobufCServiceDescriptor *descriptor) {
    for (size_t i = 0; i < c->service_count; i++) {
        if (c->services[i].base.descriptor == descriptor) {
            return &c->services[i].base;
        }
    }
    if (c->service_count == RPC_CHANNEL_SERVICE_COUNT_MAX ||
        service_init(c, &c->services[c->service_count], descriptor).err != E_OK) {
        return NULL;
    }
    return &c->services[c->service_count++].base;
}

void rpc_channel_set_timeout(struct rpc_channel *c, uint32_t timeout_ms) {
    c->timeout_ms = timeout_ms == 0 ? RPC_CHANNEL_TIMEOUT_DEFAULT_MS : timeout_ms;
    if (c->timeout_ms > RPC_CHANNEL_TIMEOUT_MAX_MS) {
        c->timeout_ms = RPC_CHANNEL_TIMEOUT_MAX_MS;
    }
}

void rpc_channel_set_wait(struct rpc_channel *c, uint32_t wait_ms) {
    c->wait_ms = wait_ms;
}

uint64_t rpc_channel_last_call(const struct rpc_channel *c) {
    return c->started_id;
}

size_t rpc_channel_call_count(const struct rpc_channel *c) {
    return c->call_count;
}

bool rpc_channel_is_connected(const struct rpc_channel *c) {
    return c->current != NULL && channel_link_has_opened(c->current) &&
           !net_conn_is_closing(c->current->conn);
}

bool rpc_channel_is_draining(const struct rpc_channel *c) {
    return c->link_count > (c->current == NULL ? 0u : 1u);
}

const struct tls *rpc_channel_direct_tls(const struct rpc_channel *c) {
    bool is_direct = rpc_channel_is_connected(c) && !c->current->is_carried;
    return is_direct ? net_conn_tls(c->current->conn) : NULL;
}

static struct channel_call *find(struct rpc_channel *c, uint64_t call_id) {
    struct channel_call *call = NULL;
    DL_SEARCH_SCALAR(c->queue, call, id, call_id);
    if (call != NULL) {
        return call;
    }
    struct channel_link *link = NULL;
    DL_FOREACH(c->links, link) {
        for (size_t i = 0; i < RPC_CHANNEL_IN_FLIGHT_MAX; i++) {
            if (link->slots[i] != NULL && link->slots[i]->id == call_id) {
                return link->slots[i];
            }
        }
    }
    return NULL;
}

void rpc_channel_cancel(struct rpc_channel *c, uint64_t call_id) {
    struct channel_call *call = find(c, call_id);
    if (call == NULL) {
        return;
    }
    struct rpc_outcome outcome = { 0 };
    status_set(&outcome.status, STATUS_CANCELLED, "the call was cancelled");
    give_up(c, call, &outcome);
    flush(c);
}

void rpc_channel_abandon(struct rpc_channel *c, uint64_t call_id, bool even_if_sent) {
    struct channel_call *call = find(c, call_id);
    if (call == NULL) {
        return;
    }
    const struct channel_link *link = link_of(c, call);
    /* Unread input may be the response. */
    if (link == NULL ||
        (even_if_sent && link == channel_link_find_silent(c) && !net_conn_has_unread(link->conn))) {
        struct rpc_outcome outcome = { 0 };
        status_set(&outcome.status, STATUS_UNAVAILABLE, "%s has stopped responding",
                   c->target_text);
        give_up(c, call, &outcome);
    }
}

void rpc_channel_set_tls(struct rpc_channel *c, struct tls_config *tls) {
    struct tls_config *old = c->tls;
    c->tls = tls_config_ref(tls);
    tls_config_close(&old);
    rpc_channel_reconnect(c);
}

void rpc_channel_reconnect(struct rpc_channel *c) {
    if (c->current != NULL && channel_link_has_opened(c->current)) {
        channel_link_drain(c->current);
        want_link(c);
    }
}

void rpc_channel_recheck(struct rpc_channel *c) {
    struct channel_link *link = c->current;
    struct status why = { 0 };
    if (link == NULL || net_conn_is_closing(link->conn)) {
        return;
    }
    if (!channel_link_has_opened(link)) { /* It may have passed the earlier check. */
        link->screen_step = RPC_SCREEN_RECONNECT;
        net_conn_close(link->conn, OK, NULL);
    } else if (c->cfg.check(c->cfg.check_ctx, tls_peer(net_conn_tls(link->conn)), &why).err !=
               E_OK) {
        rpc_channel_reconnect(c);
    }
}

/* ---- Lifecycle ---- */

static void on_timer_closed(uv_handle_t *handle) {
    struct rpc_channel *c = handle->data;
    for (size_t i = 0; i < c->service_count; i++) {
        free(c->services[i].methods);
    }
    void (*closed_cb)(void *ctx) = c->closed_cb;
    void *ctx = c->closed_ctx;
    tls_config_close(&c->tls);
    arena_close(&c->arena);
    free(c);
    if (closed_cb != NULL) {
        closed_cb(ctx);
    }
}

static void let_go(struct rpc_channel *c) {
    if (c->link_count == 0 && c->dial_count == 0) {
        uv_close((uv_handle_t *)&c->timer, on_timer_closed);
    }
}

static const struct channel_ops ops = {
    .on_timer = on_timer,
    .flush = flush,
    .connect_failed = connect_failed,
    .want_link = want_link,
    .let_go = let_go,
};

RC rpc_channel_init(struct rpc_channel **out, const struct rpc_channel_cfg *cfg,
                    struct status *why) {
    *out = NULL;
    struct net_target target;
    if (net_target_parse(span_str(cfg->target), &target).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT, NET_TARGET_ALLOWED);
        return ERR(INVALID);
    }
    struct rpc_channel *c = calloc(1, sizeof(*c));
    if (c == NULL || uv_timer_init(net_io_loop(cfg->io), &c->timer) != 0) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "out of memory");
        free(c);
        return ERR(NOMEM);
    }
    c->ops = &ops;
    c->timer.data = c;
    c->cfg = *cfg;
    c->cfg.target = NULL;
    c->target = target;
    (void)net_target_format(&c->target, c->target_text);
    DEFAULT(c->cfg.timeout_ms, defaults.timeout_ms);
    DEFAULT(c->cfg.connect_timeout_ms, defaults.connect_timeout_ms);
    DEFAULT(c->cfg.handshake_timeout_ms, defaults.handshake_timeout_ms);
    DEFAULT(c->cfg.backoff_min_ms, defaults.backoff_min_ms);
    DEFAULT(c->cfg.backoff_max_ms, defaults.backoff_max_ms);
    DEFAULT(c->cfg.queue_count_max, defaults.queue_count_max);
    DEFAULT(c->cfg.queue_bytes_max, defaults.queue_bytes_max);
    DEFAULT(c->cfg.frame_bytes_max, defaults.frame_bytes_max);
    DEFAULT(c->cfg.message_bytes_max, defaults.message_bytes_max);
    c->tls = tls_config_ref(cfg->tls);
    arena_init(&c->arena, c->cfg.message_bytes_max);
    rpc_channel_set_timeout(c, c->cfg.timeout_ms);
    *out = c;
    return OK;
}

RC rpc_channel_set_target(struct rpc_channel *channel, const char *target) {
    struct net_target parsed;
    ENSURE(net_target_parse(span_str(target), &parsed).err == E_OK, INVALID);
    channel->target = parsed;
    (void)net_target_format(&parsed, channel->target_text);
    channel->knows_node = false;
    channel->failure_count = 0;
    channel->connect_at_ms = 0;
    channel->quiet_until_ms = 0;
    return OK;
}

void rpc_channel_connect_now(struct rpc_channel *channel) {
    channel->failure_count = 0;
    channel->connect_at_ms = 0;
    channel->quiet_until_ms = 0;
    channel_arm(channel, clock_mono_ms());
}

/* Completes every call with CANCELLED. */
static void cancel_all(struct rpc_channel *c) {
    struct rpc_outcome outcome = { 0 };
    status_set(&outcome.status, STATUS_CANCELLED, "the connection was closed by its owner");
    struct channel_call *call = NULL;
    struct channel_call *next_call = NULL;
    DL_FOREACH_SAFE(c->queue, call, next_call) {
        give_up(c, call, &outcome);
    }
    struct channel_link *link = NULL;
    DL_FOREACH(c->links, link) {
        channel_link_note_closing(link);
        for (size_t i = 0; i < RPC_CHANNEL_IN_FLIGHT_MAX; i++) {
            if (link->slots[i] != NULL) {
                give_up(c, link->slots[i], &outcome);
            }
        }
    }
}

void rpc_channel_close(struct rpc_channel **channel, void *ctx, void (*closed_cb)(void *ctx)) {
    struct rpc_channel *c = *channel;
    *channel = NULL;
    if (c == NULL) {
        return;
    }
    c->is_closing = true;
    c->closed_ctx = ctx;
    c->closed_cb = closed_cb;
    cancel_all(c);
    channel_deliver(c);
    (void)uv_timer_stop(&c->timer);
    struct channel_link *link = NULL;
    struct channel_link *next_link = NULL;
    DL_FOREACH_SAFE(c->links, link, next_link) {
        net_conn_limits(link->conn)->stall_timeout_ms = CLOSE_STALL_MS;
        net_conn_finish(link->conn); /* Pending output, including cancels, is still sent. */
    }
    if (c->dial != NULL) {
        net_dial_close(&c->dial, c, on_dial_closed);
    } else {
        let_go(c);
    }
}
