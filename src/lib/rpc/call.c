/* SPDX-License-Identifier: Apache-2.0 */
/* The lifecycle of one call on the server: authorization, unpacking, invoking the service, the
 * deadline and the response. */
#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "rpc/shared.h"
#include "wire/fields.h"

#define BACKLOG_RETRY_MS 100u

/* ---- Memory ---- */

static void *take_memory(void *data, size_t len) {
    struct rpc_call *call = data;
    void *memory = arena_take(&call->arena, len);
    call->is_over_budget = call->is_over_budget || memory == NULL;
    return memory;
}

static void give_memory(void *data, void *memory) {
    (void)data;
    (void)memory; /* All at once, when the call ends. */
}

static struct rpc_call *take_call(struct rpc_worker *w) {
    struct rpc_call *call = w->free_calls;
    if (call != NULL) {
        w->free_calls = call->next;
        w->free_call_count--;
    } else {
        call = calloc(1, sizeof(*call));
        if (call == NULL) {
            return NULL;
        }
        arena_init(&call->arena, w->server->cfg.message_bytes_max);
        call->allocator = (ProtobufCAllocator){ take_memory, give_memory, call };
    }
    call->end_cb = NULL;
    call->is_over_budget = false;
    call->is_executed = false;
    return call;
}

static void free_call(struct rpc_call *call) {
    arena_close(&call->arena);
    free(call);
}

static void give_call(struct rpc_worker *w, struct rpc_call *call) {
    if (w->free_call_count >= CALL_POOL_MAX) {
        free_call(call);
        return;
    }
    arena_reset(&call->arena);
    call->next = w->free_calls;
    w->free_calls = call;
    w->free_call_count++;
}

void call_free_pool(struct rpc_worker *w) {
    while (w->free_calls != NULL) {
        struct rpc_call *call = w->free_calls;
        w->free_calls = call->next;
        free_call(call);
    }
    w->free_call_count = 0;
}

/* ---- The end of a call ----
 * The order is leave_session, the protocol's response (if any), then recycle. The protocol may free
 * the session, so it is not used after that step. */

static struct rpc_session *leave_session(struct rpc_call *call) {
    struct rpc_session *s = call->session;
    ASSERT(s != NULL); /* Answered twice, or after its end. */
    call->session = NULL;
    call->end_cb = NULL;
    if (!call->is_in_flight) {
        return s;
    }
    struct rpc_worker *w = s->worker;
    DL_DELETE(s->calls, call);
    flow_end_call(s, call);
    s->call_count--;
    call->is_in_flight = false;
    deadlines_remove(&w->deadlines, call);
    atomic_store_explicit(&w->counters.in_flight, count_get(&w->counters.in_flight) - 1,
                          memory_order_relaxed);
    return s;
}

/* A call that is still being invoked is recycled when its stub returns, because the stub may still
 * read the request. */
static void recycle(struct rpc_worker *w, struct rpc_call *call, uint32_t code) {
    w->now_us = clock_mono_us();
    size_t method_idx = (size_t)(call->method - w->server->methods.methods);
    worker_count_call(&w->counters, method_idx, code, w->now_us - call->started_us);
    if (!call->is_invoking) {
        give_call(w, call);
    }
}

void rpc_call_fail(struct rpc_call *call, const struct status *why,
                   const struct rpc_error_details *details) {
    ASSERT(why->code != STATUS_OK);
    const uint32_t code = (uint32_t)why->code; /* why may be the worker's scratch status. */
    struct rpc_session *s = leave_session(call);
    struct rpc_worker *w = s->worker;
    s->wire->fail(s, call, why, details);
    recycle(w, call, code);
}

bool call_pack_details(const struct status *why, const struct rpc_error_details *details,
                       novakms_v1_ErrorDetails *out) {
    const novakms_v1_ErrorReason reason = (novakms_v1_ErrorReason)why->reason;
    if (details == NULL) {
        *out = (novakms_v1_ErrorDetails){ .reason = reason };
        return why->reason != REASON_UNSPECIFIED;
    }
    *out = (novakms_v1_ErrorDetails){ .reason = reason,
                                      .retry_after_ms = details->retry_after_ms,
                                      .may_miss = details->may_miss,
                                      .has_stamp = details->has_stamp,
                                      .has_version = details->has_version };
    if (details->has_version) {
        out->version.hlc = details->version_hlc;
        memcpy(out->version.writer, details->version_writer, sizeof(out->version.writer));
    }
    if (details->has_stamp) {
        out->stamp.hlc = details->stamp_hlc;
        memcpy(out->stamp.writer, details->stamp_writer, sizeof(out->stamp.writer));
    }
    return true;
}

/* Returns true for the codes that make a client retry. */
static bool invites_again(enum status_code code) {
    return code == STATUS_UNAVAILABLE || code == STATUS_RESOURCE_EXHAUSTED ||
           code == STATUS_ABORTED;
}

/* Fails a call for a reason outside its service. An executed call must not be retried, and its
 * caller is told what was written. */
static void fail_call(struct rpc_call *call, const struct status *why, uint32_t retry_after_ms) {
    if (!call->is_executed) {
        const struct rpc_error_details details = { .retry_after_ms = retry_after_ms };
        rpc_call_fail(call, why, retry_after_ms != 0 ? &details : NULL);
        return;
    }
    struct status done;
    status_set(&done, invites_again(why->code) ? STATUS_UNKNOWN : why->code,
               "the call %s executed, but not answered: %s",
               call->done.has_stamp ? "was" : "may have been", why->text);
    rpc_call_fail(call, &done, &call->done);
}

static void fail_text(struct rpc_call *call, enum status_code code, const char *text) {
    struct status *why = &call->session->worker->why;
    status_set(why, code, "%s", text);
    fail_call(call, why, 0);
}

/* Returns false if the call was refused; the error has then been sent. */
static bool pass_check(struct rpc_call *call, bool is_recheck) {
    struct rpc_session *s = call->session;
    struct rpc_worker *w = s->worker;
    const struct rpc_authority *authority = &w->cfg.authority;
    const struct rpc_service *service = &w->cfg.services[call->method->service_idx];
    const struct rpc_rule *rule =
        service->rules != NULL ? &service->rules[call->method->method_idx] : NULL;
    if (rule != NULL ? rule->is_public && !(rule->checks_wallets && s->has_wallet)
                     : service->is_public) {
        return true;
    }
    if (!s->has_wallet) {
        status_set(&w->why, STATUS_UNAUTHENTICATED,
                   "this call needs a client certificate bound to a wallet");
        w->why.reason = REASON_CERTIFICATE_REQUIRED;
        fail_call(call, &w->why, 0);
        return false;
    }
    uint32_t retry_after_ms = 0;
    if (authority->check == NULL ||
        authority->check(authority->ctx, call, is_recheck, &w->why, &retry_after_ms)) {
        return true;
    }
    fail_call(call, &w->why, retry_after_ms);
    return false;
}

/* Returns true if a large response would exceed the output limit. That would close the connection
 * and fail all its calls. A sixteenth of the limit is kept for small responses. */
static bool overflows(const struct net_conn *conn, size_t len) {
    return conn != NULL && len >= FLOW_LARGE_BYTES && net_conn_is_backlogged(conn) &&
           conn->output.len + len > conn->limits.output_bytes_max / 16 * 15;
}

/* The closure that stubs get. */
static void answer(const ProtobufCMessage *message, void *closure_data) {
    struct rpc_call *call = rpc_call_from(closure_data);
    ASSERT(call->session != NULL); /* Answered twice, or after its end. */
    if (message == NULL) {
        fail_text(call, STATUS_INTERNAL, "the service gave no answer");
        return;
    }
    if (call->is_in_flight && !pass_check(call, true)) {
        return;
    }
    size_t len = protobuf_c_message_get_packed_size(message);
    if (len > call->answer_bytes_max) {
        fail_text(call, STATUS_RESOURCE_EXHAUSTED,
                  "the answer is larger than a frame may be; ask for less at once");
        return;
    }
    if (overflows(call->session->conn, len)) {
        static const struct status why = { .code = STATUS_RESOURCE_EXHAUSTED,
                                           .text = FLOW_NO_MEMORY,
                                           .reason = REASON_BACKLOG };
        fail_call(call, &why, BACKLOG_RETRY_MS);
        return;
    }
    struct rpc_session *s = leave_session(call);
    struct rpc_worker *w = s->worker;
    s->wire->answer(s, call, message, len);
    recycle(w, call, STATUS_OK);
}

/* ---- Deadlines ---- */

static void check_deadlines(struct rpc_worker *w);

static void on_deadline(uv_timer_t *timer) {
    struct rpc_worker *w = timer->data;
    w->deadline_set_ms = UINT64_MAX;
    check_deadlines(w);
}

/* The timer is moved only to an earlier deadline: most calls end before theirs, and one early
 * wake-up costs less than moving it with every call. */
static void set_deadline(struct rpc_worker *w) {
    const struct rpc_call *first = deadlines_first(&w->deadlines);
    if (first == NULL || first->deadline_at_ms >= w->deadline_set_ms) {
        return;
    }
    uint64_t now_ms = uv_now(&w->thread.loop);
    uint64_t in_ms = first->deadline_at_ms > now_ms ? first->deadline_at_ms - now_ms : 0;
    w->deadline_set_ms = first->deadline_at_ms;
    (void)uv_timer_start(&w->deadline_timer, on_deadline, in_ms, 0);
}

/* ---- The start of a call ---- */

static uint64_t deadline_of(const struct rpc_worker *w, uint32_t timeout_ms) {
    uint32_t span_ms = timeout_ms == 0 ? RPC_TIMEOUT_DEFAULT_MS : timeout_ms;
    span_ms = span_ms > RPC_TIMEOUT_MAX_MS ? RPC_TIMEOUT_MAX_MS : span_ms;
    return uv_now(&w->thread.loop) + span_ms;
}

/* Tracks a call whose response is deferred. */
static void put_in_flight(struct rpc_worker *w, struct rpc_session *s, struct rpc_call *call) {
    deadlines_add(&w->deadlines, call);
    call->is_in_flight = true;
    DL_PREPEND(s->calls, call);
    s->call_count++;
    count_up(&w->counters.in_flight, 1);
    set_deadline(w);
}

/* protobuf-c would end a text at a NUL, so that "alice\0x" named the key "alice". Returns the first
 * top-level text field that has one, or NULL. */
static const char *field_with_nul(const ProtobufCMessageDescriptor *message, struct span payload) {
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        struct span rest = field->type == PROTOBUF_C_TYPE_STRING ? payload : SPAN_EMPTY;
        struct span text = SPAN_EMPTY;
        while (rest.len > 0 && fields_next(&rest, field->id, &text)) {
            if (text.len > 0 && memchr(text.ptr, '\0', text.len) != NULL) {
                return field->name;
            }
        }
    }
    return NULL;
}

static const ProtobufCMessage *unpack(struct rpc_call *call, struct span payload) {
    ProtobufCMessage *input =
        protobuf_c_message_unpack(call->method->input, &call->allocator, payload.len, payload.ptr);
    const char *field = input == NULL ? NULL : field_with_nul(call->method->input, payload);
    if (input != NULL && field == NULL) {
        return input;
    }
    if (field != NULL) {
        struct status *why = &call->session->worker->why;
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: must not contain a NUL character", field);
        fail_call(call, why, 0);
    } else if (call->is_over_budget) {
        fail_text(call, STATUS_RESOURCE_EXHAUSTED, "the request takes too much memory");
    } else {
        fail_text(call, STATUS_INVALID_ARGUMENT,
                  "the request is not a valid message of its method");
    }
    return NULL;
}

struct rpc_call *call_begin(struct rpc_session *s, const struct method *method,
                            uint32_t timeout_ms) {
    struct rpc_worker *w = s->worker;
    /* Reserve its deadline slot now: later the call may already have written. */
    struct rc rc = deadlines_reserve(&w->deadlines, w->begun_count + 1);
    struct rpc_call *call = rc.err == E_OK ? take_call(w) : NULL;
    if (call == NULL) {
        return NULL;
    }
    w->begun_count++;
    call->session = s;
    call->method = method;
    call->answer_bytes_max = s->answer_bytes_max;
    call->started_us = w->now_us;
    call->deadline_at_ms = deadline_of(w, timeout_ms);
    return call;
}

void call_run(struct rpc_call *call, const ProtobufCMessage *request, struct span payload) {
    struct rpc_worker *w = call->session->worker;
    call->is_invoking = true;
    if (pass_check(call, false)) {
        request = request != NULL ? request : unpack(call, payload);
        if (request != NULL) {
            ProtobufCService *service = w->cfg.services[call->method->service_idx].service;
            service->invoke(service, call->method->method_idx, request, answer, call);
        }
    }
    call->is_invoking = false;
    w->begun_count--;
    if (call->session == NULL) {
        give_call(w, call);
        return;
    }
    flow_begin_call(call->session, call, payload.len);
    put_in_flight(w, call->session, call);
}

/* ---- Cancellation and timeouts ---- */

/* Notifies the service, which must not use the call afterwards. */
static void tell_service(struct rpc_call *call) {
    void (*end_cb)(void *ctx) = call->end_cb;
    call->end_cb = NULL;
    if (end_cb != NULL) {
        end_cb(call->end_ctx);
    }
}

void call_drop(struct rpc_call *call) {
    struct rpc_worker *w = call->session->worker;
    tell_service(call);
    (void)leave_session(call);
    recycle(w, call, STATUS_CANCELLED);
}

static void check_deadlines(struct rpc_worker *w) {
    uint64_t now_ms = uv_now(&w->thread.loop);
    struct rpc_call *call = deadlines_first(&w->deadlines);
    while (call != NULL && call->deadline_at_ms <= now_ms) {
        tell_service(call);
        status_set(&w->why, STATUS_DEADLINE_EXCEEDED, "%s",
                   "the call was not done within its timeout");
        rpc_call_fail(call, &w->why, call->is_executed ? &call->done : NULL);
        call = deadlines_first(&w->deadlines);
    }
    set_deadline(w);
}

/* ---- Functions for services ---- */

const struct tls *rpc_call_tls(const struct rpc_call *call) {
    const struct net_conn *conn = call->session->conn;
    return conn == NULL ? NULL : net_conn_tls(conn);
}

const void *rpc_call_rule(const struct rpc_call *call) {
    const struct rpc_worker *w = call->session->worker;
    return w->cfg.services[call->method->service_idx].rules[call->method->method_idx].ctx;
}

void *rpc_call_context(const struct rpc_call *call) {
    return call->session->context;
}

uv_loop_t *rpc_call_loop(const struct rpc_call *call) {
    return &call->session->worker->thread.loop;
}

uint64_t rpc_call_deadline_at_ms(const struct rpc_call *call) {
    return call->deadline_at_ms;
}

struct arena *rpc_call_arena(struct rpc_call *call) {
    return &call->arena;
}

size_t rpc_call_held_bytes(const struct rpc_call *call) {
    return call->arena.held_bytes;
}

size_t rpc_call_answer_bytes_max(const struct rpc_call *call) {
    return call->answer_bytes_max;
}

void rpc_call_set_executed(struct rpc_call *call, const struct rpc_error_details *details) {
    call->is_executed = true;
    call->done = *details;
}

void rpc_call_clear_executed(struct rpc_call *call) {
    call->is_executed = false;
}

bool rpc_call_recheck(struct rpc_call *call) {
    return pass_check(call, true);
}

void rpc_call_trust(const struct rpc_call *call) {
    struct rpc_session *s = call->session;
    if (!s->has_wallet && s->wire->trust != NULL) {
        s->wire->trust(s);
    }
}

void rpc_call_mark(const struct rpc_call *call) {
    call->session->is_marked = true;
}

void rpc_call_on_end(struct rpc_call *call, void (*end_cb)(void *ctx), void *ctx) {
    call->end_cb = end_cb;
    call->end_ctx = ctx;
}
