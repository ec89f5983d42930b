/* SPDX-License-Identifier: Apache-2.0 */
/* Calls without a connection (struct rpc_caller in server.h), for wallets that a protocol on the
 * plain port has authenticated itself. */
#include <stdlib.h>

#include "base/clock.h"
#include "rpc/shared.h"

struct rpc_caller {
    struct rpc_session session; /* First. */
    const struct rpc_caller_ops *ops;
    void *ctx;
    struct status why; /* The authority's latest decision. */
    bool is_judged;
    bool is_closed; /* Closed by its owner; freed when hold_count reaches 0. */
    /* References held by running functions and by the queued mail. */
    uint32_t hold_count;
    bool is_mail_out;
    struct mail mail; /* Defers judged, so that it never runs inside the authority. */
};

static struct rpc_caller *caller_of(struct rpc_session *s) {
    return (struct rpc_caller *)(void *)s;
}

static void release(struct rpc_caller *caller) {
    caller->hold_count--;
    if (caller->is_closed && caller->hold_count == 0) {
        session_end(&caller->session);
        free(caller);
    }
}

/* ---- What the authority decides ---- */

static void tell_owner(void *arg) {
    struct rpc_caller *caller = arg;
    caller->is_mail_out = false;
    if (!caller->is_closed) {
        const struct status why = caller->why;
        caller->ops->judged(caller->ctx, &why);
    }
    release(caller);
}

static void decide(struct rpc_caller *caller, const struct status *why) {
    caller->why = *why;
    caller->is_judged = true;
    if (caller->is_mail_out || caller->is_closed) {
        return;
    }
    caller->mail = (struct mail){ .fn = tell_owner, .arg = caller };
    /* A closing worker rejects mail; the owner is then closing the caller too. */
    caller->is_mail_out = mailbox_put(&caller->session.worker->thread.mailbox, &caller->mail);
    caller->hold_count += caller->is_mail_out ? 1 : 0;
}

static void on_admit(struct rpc_session *s) {
    static const struct status yes = { .code = STATUS_OK };
    decide(caller_of(s), &yes);
}

static void on_refuse(struct rpc_session *s, const struct status *why) {
    count_up(&s->worker->counters.refused, 1);
    decide(caller_of(s), why);
    session_drop_calls(s);
}

/* ---- How its calls end ---- */

static void on_answer(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                      size_t len) {
    static const struct status ok = { .code = STATUS_OK };
    (void)len;
    if (!caller_of(s)->is_closed) {
        call->asked.ended(call->asked.ctx, message, &ok, NULL);
    }
}

static void on_fail(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                    const struct rpc_error_details *details) {
    /* The worker's scratch status may change during the callback. */
    const struct status own = *why;
    if (!caller_of(s)->is_closed) {
        call->asked.ended(call->asked.ctx, NULL, &own, details);
    }
}

static const struct wire wire = {
    .answer = on_answer,
    .fail = on_fail,
    .admit = on_admit,
    .refuse = on_refuse,
};

/* ---- For its owner ---- */

RC rpc_caller_open_anonymous(struct rpc_caller **out, const struct rpc_server *server) {
    *out = NULL;
    struct rpc_caller *caller = calloc(1, sizeof(*caller));
    ENSURE(caller != NULL, NOMEM);
    caller->session = (struct rpc_session){
        .wire = &wire,
        .worker = server->workers[rpc_server_plain_worker(server)],
    };
    *out = caller;
    return OK;
}

RC rpc_caller_open(struct rpc_caller **out, struct rpc_server *server, const struct wallet *wallet,
                   const struct rpc_caller_ops *ops, void *ctx) {
    TRY(rpc_caller_open_anonymous(out, server));
    struct rpc_caller *caller = *out;
    caller->session.has_wallet = true;
    caller->session.wallet = *wallet;
    caller->ops = ops;
    caller->ctx = ctx;
    session_offer(&caller->session);
    return OK;
}

void rpc_caller_close(struct rpc_caller **caller) {
    struct rpc_caller *c = *caller;
    *caller = NULL;
    if (c == NULL) {
        return;
    }
    c->is_closed = true;
    c->hold_count++;
    session_drop_calls(&c->session);
    release(c);
}

const void *rpc_caller_context(const struct rpc_caller *caller) {
    return caller->session.context;
}

static const struct method *find_method(const struct rpc_worker *w,
                                        const struct rpc_caller_call *call) {
    const struct method_table *table = &w->server->methods;
    for (size_t i = 0; i < table->method_count; i++) {
        const struct method *method = &table->methods[i];
        if (method->method_idx == call->method_idx &&
            w->cfg.services[method->service_idx].service->descriptor == call->service) {
            return method;
        }
    }
    return NULL;
}

static struct rpc_call *begin(struct rpc_caller *caller, const struct rpc_caller_call *call,
                              struct status *why) {
    struct rpc_session *s = &caller->session;
    const struct method *method = find_method(s->worker, call);
    ASSERT(method != NULL);
    if (caller->why.code != STATUS_OK) {
        *why = caller->why;
        return NULL;
    }
    if (s->worker->is_draining) {
        status_set(why, STATUS_UNAVAILABLE, "%s", "the node is stopping");
        return NULL;
    }
    if (s->call_count >= RPC_CALLS_IN_FLIGHT_MAX) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "%s", "too many calls of this wallet at once");
        return NULL;
    }
    s->worker->now_us = clock_mono_us();
    struct rpc_call *begun = call_begin(s, method, call->timeout_ms);
    if (begun == NULL) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED, "%s", "no memory left for more calls");
    }
    return begun;
}

void rpc_caller_call(struct rpc_caller *caller, const struct rpc_caller_call *call) {
    ASSERT(caller->is_judged || !caller->session.has_wallet);
    struct status why;
    struct rpc_call *begun = begin(caller, call, &why);
    if (begun == NULL) {
        call->ended(call->ctx, NULL, &why, NULL);
        return;
    }
    begun->asked = *call;
    begun->answer_bytes_max = call->answer_bytes_max;
    caller->hold_count++;
    call_run(begun, call->request, SPAN_EMPTY);
    release(caller);
}
