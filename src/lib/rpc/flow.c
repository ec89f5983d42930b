/* SPDX-License-Identifier: Apache-2.0 */
/* Makes large messages of adopted connections wait for memory. See flow.h. */
#include "rpc/flow.h"

#include <utlist.h>

#include "rpc/shared.h"

/* Twice a channel's window, and half of its queue. */
#define REQUEST_BYTES_MAX ((size_t)16 * 1024 * 1024)
/* A connection's unsent and expected responses, from which on its reads are postponed. */
#define UNSENT_BYTES_MAX ((size_t)6 * 1024 * 1024)
#define POSTPONED_COUNT_MAX 4096u
/* Memory is freed in many places. A timer cannot miss one of them. */
#define CHECK_MS 2u

/* Returns the session's link if it was adopted, or NULL. */
static struct link *adopted(struct rpc_session *s) {
    struct link *link = s->conn == NULL ? NULL : s->conn->owner;
    return link != NULL && link->origin != LINK_TLS ? link : NULL;
}

/* Half of the budget is kept for small messages and for the calls in flight. A buffer's capacity is
 * up to twice its contents. */
static bool has_memory(const struct rpc_worker *w) {
    const struct net_budget *budget = &w->server->budget;
    return atomic_load(&budget->used_bytes) + 2 * w->flow.response_len < budget->bytes_max / 2;
}

/* One request is always allowed, because the waiting ones may be what fills the budget. */
static bool request_fits(const struct rpc_worker *w, size_t taken_len, size_t len) {
    return taken_len == 0 || (taken_len + len <= REQUEST_BYTES_MAX && has_memory(w));
}

static bool response_fits(const struct link *link) {
    size_t len = link->session.conn->output.len + link->flow.response_len;
    len += link->protocol->unsent_len == NULL ? 0 : link->protocol->unsent_len(link);
    return len < UNSENT_BYTES_MAX && has_memory(link->session.worker);
}

static void unqueue_link(struct flow *all, struct link *link) {
    DL_DELETE2(all->waiting, link, flow.prev, flow.next);
    link->flow.prev = NULL;
}

static void unqueue_call(struct flow *all, struct rpc_call *call) {
    DL_DELETE2(all->postponed, call, flow.prev, flow.next);
    call->flow.prev = NULL;
    all->postponed_count--;
}

static void check_cb(uv_timer_t *timer) {
    struct rpc_worker *w = timer->data;
    struct flow *all = &w->flow;
    for (struct rpc_call *call = all->postponed, *next = NULL; call != NULL; call = next) {
        struct link *link = call->session->conn->owner;
        next = call->flow.next;
        if (response_fits(link)) {
            unqueue_call(all, call);
            link->flow.response_len += call->flow.response_len;
            all->response_len += call->flow.response_len;
            call->flow.repeat_cb(call->flow.ctx);
        }
    }
    size_t taken_len = all->request_len;
    while (all->waiting != NULL && request_fits(w, taken_len, all->waiting->flow.wanted_len)) {
        struct link *link = all->waiting;
        taken_len += link->flow.wanted_len;
        unqueue_link(all, link);
        link->flow.has_turn = true;
        link->session.conn->input_at_ms = uv_now(timer->loop); /* The delay was not the peer's. */
        net_conn_resume(link->session.conn);
    }
    if (all->waiting == NULL && all->postponed == NULL) {
        (void)uv_timer_stop(timer);
    }
}

static void start_checking(struct flow *all) {
    if (uv_is_active((uv_handle_t *)&all->timer) == 0) {
        (void)uv_timer_start(&all->timer, check_cb, CHECK_MS, CHECK_MS);
    }
}

static bool may_receive(struct rpc_worker *w, struct link *link, size_t len) {
    const bool is_next = link->flow.has_turn || w->flow.waiting == NULL;
    link->flow.has_turn = false;
    if (is_next && request_fits(w, w->flow.request_len, len)) {
        return true;
    }
    link->flow.wanted_len = len;
    if (link->flow.prev == NULL) {
        DL_APPEND2(w->flow.waiting, link, flow.prev, flow.next);
        start_checking(&w->flow);
    }
    return false;
}

bool flow_receive(struct link *link, size_t len) {
    struct rpc_worker *w = link->session.worker;
    const size_t old_len = link->flow.receiving_len;
    if (link->origin == LINK_TLS) {
        return true;
    }
    if (len > old_len && !may_receive(w, link, len - old_len)) {
        return false;
    }
    w->flow.request_len = w->flow.request_len - old_len + len;
    link->flow.receiving_len = len;
    return true;
}

void flow_end_link(struct link *link) {
    (void)flow_receive(link, 0);
    if (link->flow.prev != NULL) {
        unqueue_link(&link->session.worker->flow, link);
    }
}

void flow_begin_call(struct rpc_session *s, struct rpc_call *call, size_t request_len) {
    if (request_len >= FLOW_LARGE_BYTES && adopted(s) != NULL) {
        call->flow.request_len = request_len;
        s->worker->flow.request_len += request_len;
    }
}

void flow_end_call(struct rpc_session *s, struct rpc_call *call) {
    struct flow *all = &s->worker->flow;
    struct link *link = adopted(s);
    if (link == NULL) {
        return;
    }
    all->request_len -= call->flow.request_len;
    if (call->flow.prev != NULL) {
        unqueue_call(all, call);
    } else {
        all->response_len -= call->flow.response_len;
        link->flow.response_len -= call->flow.response_len;
    }
    call->flow = (struct flow_call){ 0 };
}

bool flow_postpone(struct rpc_call *call, size_t len, void *ctx, void (*repeat_cb)(void *ctx)) {
    struct flow *all = &call->session->worker->flow;
    const struct link *link = adopted(call->session);
    if (len < FLOW_LARGE_BYTES || link == NULL || !call->is_in_flight ||
        call->flow.response_len > 0 || all->postponed_count >= POSTPONED_COUNT_MAX ||
        response_fits(link)) {
        return false;
    }
    call->end_cb = NULL;
    call->flow.response_len = len;
    call->flow.ctx = ctx;
    call->flow.repeat_cb = repeat_cb;
    DL_APPEND2(all->postponed, call, flow.prev, flow.next);
    all->postponed_count++;
    start_checking(all);
    return true;
}
