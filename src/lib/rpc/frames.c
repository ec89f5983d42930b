/* SPDX-License-Identifier: Apache-2.0 */
/* The server side of the "novakms/1" protocol on one connection: admission, frames and shutdown. */
#include <stdio.h>

#include "base/clock.h"
#include "rpc/shared.h"
#include "wire/frame.h"

#define PING_WINDOW_MS 60000u

enum frames_state {
    FRAMES_ADMITTING,
    FRAMES_ACTIVE,
    FRAMES_LEAVING, /* goaway was sent; closes after its last call. */
    FRAMES_OVER,
};

struct frames {
    struct link link; /* First. */
    enum frames_state state;
    bool is_full; /* Paused at RPC_CALLS_IN_FLIGHT_MAX. */
    uint64_t last_call_id;
    uint64_t ping_minute_at_ms;
    uint32_t ping_count;
    size_t frame_bytes_max;
};

/* The session is the link's first member. */
static struct link *link_of(struct rpc_session *s) {
    return (struct link *)(void *)s;
}

static struct frames *frames_of(const struct link *link) {
    return (struct frames *)(uintptr_t)link;
}

/* ---- Frames out ---- */

static void write_header(struct net_conn *conn, const novakms_v1_FrameHeader *header) {
    size_t bytes = FRAME_PREFIX_BYTES + FRAME_HEADER_WRITTEN_MAX;
    uint8_t *space = net_conn_reserve(conn, bytes);
    if (space == NULL) {
        return;
    }
    struct writer out = { space, 0, bytes };
    struct rc rc = frame_write_header(&out, header, 0, SIZE_MAX);
    ASSERT(rc.err == E_OK);
    net_conn_commit(conn, out.len);
}

static void write_goaway(struct link *link, const struct status *why) {
    novakms_v1_FrameHeader *header = &link->session.worker->header;
    frame_set_goaway(header, frames_of(link)->last_call_id, why);
    write_header(link->session.conn, header);
}

static void write_error(struct link *link, uint64_t call_id, const struct status *why,
                        const struct rpc_error_details *details) {
    novakms_v1_FrameHeader *header = &link->session.worker->header;
    frame_set_response(header, call_id, why);
    header->kind.response.has_details =
        call_pack_details(why, details, &header->kind.response.details);
    write_header(link->session.conn, header);
}

/* ---- Shutdown ---- */

/* Sends goaway and finishes the connection. Calls in flight are dropped. */
static void dismiss_for(struct link *link, const struct status *why) {
    if (frames_of(link)->state == FRAMES_OVER) {
        return;
    }
    frames_of(link)->state = FRAMES_OVER;
    write_goaway(link, why);
    net_conn_finish(link->session.conn);
    session_drop_calls(&link->session);
}

static void dismiss(struct link *link, enum status_code code, const char *text) {
    struct status *why = &link->session.worker->why;
    status_set(why, code, "%s", text);
    dismiss_for(link, why);
}

/* Resumes or finishes the connection, as appropriate, after a call has ended. */
static void call_ended(struct link *link) {
    const uint32_t call_count = link->session.call_count;
    if (frames_of(link)->is_full && call_count <= CALLS_RESUME_COUNT) {
        frames_of(link)->is_full = false;
        net_conn_resume(link->session.conn);
    }
    if (frames_of(link)->state == FRAMES_LEAVING && call_count == 0) {
        frames_of(link)->state = FRAMES_OVER;
        net_conn_finish(link->session.conn);
    }
}

/* ---- struct wire ---- */

static void on_answer(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                      size_t len) {
    size_t bytes = FRAME_PREFIX_BYTES + FRAME_HEADER_WRITTEN_MAX + len;
    uint8_t *space = net_conn_reserve(s->conn, bytes);
    if (space != NULL) { /* Otherwise the connection is closing. */
        struct writer out = { space, 0, bytes };
        struct rc rc = frame_write_ok(&out, call->wire_id, len, SIZE_MAX);
        ASSERT(rc.err == E_OK);
        out.len += protobuf_c_message_pack(message, space + out.len);
        net_conn_commit(s->conn, out.len);
    }
    call_ended(link_of(s));
}

static void on_fail(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                    const struct rpc_error_details *details) {
    write_error(link_of(s), call->wire_id, why, details);
    call_ended(link_of(s));
}

static void take_frames_of(struct link *link, size_t frame_bytes_max) {
    frames_of(link)->frame_bytes_max = frame_bytes_max;
    net_conn_limits(link->session.conn)->input_bytes_max =
        FRAME_LENGTH_BYTES + frame_bytes_max + NET_PLAIN_IN_BYTES;
}

static void activate(struct link *link, size_t frame_bytes_max) {
    frames_of(link)->state = FRAMES_ACTIVE;
    take_frames_of(link, frame_bytes_max);
}

static void on_trust(struct rpc_session *s) {
    const struct rpc_server_cfg *cfg = &s->worker->server->cfg;
    s->is_trusted = true;
    placement_exempt(s->worker->server->placement, &link_of(s)->placed);
    take_frames_of(link_of(s), cfg->frame_bytes_max);
    net_conn_limits(s->conn)->idle_timeout_ms = cfg->idle_timeout_ms;
}

static void on_admit(struct rpc_session *s) {
    struct link *link = link_of(s);
    if (frames_of(link)->state != FRAMES_ADMITTING) {
        return;
    }
    activate(link, s->worker->server->cfg.frame_bytes_max);
    link_admit(link);
}

static void on_refuse(struct rpc_session *s, const struct status *why) {
    if (frames_of(link_of(s))->state == FRAMES_OVER) {
        return;
    }
    count_up(&s->worker->counters.refused, 1);
    net_conn_resume(s->conn); /* Keep reading, to see the peer close. */
    dismiss_for(link_of(s), why);
}

/* Sends goaway. New calls are refused, and the connection closes after its last call. */
static void on_leave(struct rpc_session *s, const struct status *why) {
    struct link *link = link_of(s);
    if (frames_of(link)->state != FRAMES_ACTIVE && frames_of(link)->state != FRAMES_ADMITTING) {
        return;
    }
    frames_of(link)->state = FRAMES_LEAVING;
    write_goaway(link, why);
    call_ended(link);
}

static const struct wire wire = {
    .answer = on_answer,
    .fail = on_fail,
    .admit = on_admit,
    .refuse = on_refuse,
    .trust = on_trust,
    .leave = on_leave,
};

/* ---- Frames in ---- */

static void refuse_frame(struct link *link, const char *why) {
    link_note_bad_frame(link, why);
    dismiss(link, STATUS_INVALID_ARGUMENT, why);
}

static void refuse_input(struct link *link, enum err err, const char *why) {
    if (err != E_TOO_BIG) {
        refuse_frame(link, why);
        return;
    }
    struct status refusal;
    status_set(&refusal, STATUS_INVALID_ARGUMENT, "%s: %zu bytes a frame, %u of them its header",
               why, frames_of(link)->frame_bytes_max, FRAME_HEADER_BYTES_MAX);
    refusal.reason = REASON_FRAME_TOO_LARGE;
    link_note_bad_frame(link, refusal.text);
    dismiss_for(link, &refusal);
}

static void start_call(struct link *link, const novakms_v1_Request *request, struct span payload) {
    struct rpc_worker *w = link->session.worker;
    struct span name = { request->method.bytes, request->method.size };
    const struct method *method = method_table_find(&w->server->methods, name);
    if (method == NULL) {
        link_no_method(link, name, &w->why);
        write_error(link, request->call_id, &w->why, NULL);
        return;
    }
    struct rpc_call *call = call_begin(&link->session, method, request->timeout_ms);
    if (call == NULL) {
        status_set(&w->why, STATUS_RESOURCE_EXHAUSTED, "%s", "no memory left for more calls");
        write_error(link, request->call_id, &w->why, NULL);
        return;
    }
    call->wire_id = request->call_id;
    call_run(call, NULL, payload);
}

static void take_request(struct link *link, const struct frame *frame) {
    const novakms_v1_Request *request = &frame->header.kind.request;
    struct rpc_session *s = &link->session;
    if (request->call_id <= frames_of(link)->last_call_id) {
        refuse_frame(link, "call_id does not grow; each request needs a larger one");
        return;
    }
    if (frames_of(link)->state == FRAMES_LEAVING) {
        status_set(&s->worker->why, STATUS_UNAVAILABLE, "%s",
                   "this connection accepts no new calls; reconnect");
        write_error(link, request->call_id, &s->worker->why, NULL);
        return;
    }
    frames_of(link)->last_call_id = request->call_id;
    struct rpc_error_details details = { 0 };
    if (!s->has_wallet && !s->is_trusted && !link_pass_anonymous(link, &s->worker->why, &details)) {
        write_error(link, request->call_id, &s->worker->why, &details);
        return;
    }
    start_call(link, request, frame->payload);
    if (s->call_count >= RPC_CALLS_IN_FLIGHT_MAX && !frames_of(link)->is_full) {
        frames_of(link)->is_full = true;
        net_conn_pause(s->conn);
    }
}

static void take_cancel(struct link *link, uint64_t call_id) {
    struct rpc_call *call = link->session.calls;
    while (call != NULL && call->wire_id != call_id) {
        call = call->next;
    }
    if (call != NULL) { /* Otherwise it has already been answered. */
        call_drop(call);
        call_ended(link);
    }
}

static void take_ping(struct link *link, const novakms_v1_Ping *ping) {
    if (ping->ack) {
        return; /* To a ping that we did not send; harmless. */
    }
    struct rpc_worker *w = link->session.worker;
    struct frames *frames = frames_of(link);
    uint64_t now_ms = uv_now(&w->thread.loop);
    if (now_ms - frames->ping_minute_at_ms >= PING_WINDOW_MS) {
        frames->ping_minute_at_ms = now_ms;
        frames->ping_count = 0;
    }
    frames->ping_count++;
    if (link->origin == LINK_TLS && frames->ping_count > w->server->cfg.ping_per_minute_max) {
        dismiss(link, STATUS_RESOURCE_EXHAUSTED, "too many pings; one a second is plenty");
        return;
    }
    frame_set_ping(&w->header, ping->token, true);
    write_header(link->session.conn, &w->header);
}

static void take_frame(struct link *link, const struct frame *frame) {
    switch (frame->header.which_kind) {
    case novakms_v1_FrameHeader_request_tag:
        take_request(link, frame);
        break;
    case novakms_v1_FrameHeader_cancel_tag:
        take_cancel(link, frame->header.kind.cancel.call_id);
        break;
    case novakms_v1_FrameHeader_ping_tag:
        take_ping(link, &frame->header.kind.ping);
        break;
    case novakms_v1_FrameHeader_goaway_tag:
        if (frames_of(link)->state == FRAMES_ACTIVE) {
            frames_of(link)->state = FRAMES_LEAVING; /* The client ends it: no goaway back. */
            call_ended(link);
        }
        break;
    default: /* A response. */
        refuse_frame(link, "a server takes requests, cancels, pings and goaways, not responses");
        break;
    }
}

static bool takes_frames(const struct link *link) {
    const struct frames *frames = frames_of(link);
    const struct net_conn *conn = link->session.conn;
    return (frames->state == FRAMES_ACTIVE || frames->state == FRAMES_LEAVING) &&
           !frames->is_full && !net_conn_is_closing(conn) && !net_conn_is_backlogged(conn);
}

/* Leaves the rest of a large, incomplete frame in its sender until there is room for it. */
static void await_frame(struct link *link, struct span begun) {
    const size_t len = begun.len + frame_missing(begun);
    if (len >= FLOW_LARGE_BYTES && !flow_receive(link, len)) {
        net_conn_pause(link->session.conn);
    }
}

static size_t on_data(struct net_conn *conn, struct span input) {
    struct link *link = net_conn_user(conn);
    struct rpc_worker *w = link->session.worker;
    struct reader r = { input.ptr, input.len };
    w->now_us = clock_mono_us();
    while (r.len > 0 && takes_frames(link) && flow_may_read(link)) {
        const char *why = NULL;
        struct rc rc = frame_read(&r, frames_of(link)->frame_bytes_max, &w->frame, &why);
        if (rc.err == E_AGAIN) {
            await_frame(link, (struct span){ r.ptr, r.len });
            break;
        }
        if (rc.err != E_OK) {
            refuse_input(link, rc.err, why);
            return input.len;
        }
        (void)flow_receive(link, 0);
        take_frame(link, &w->frame);
    }
    return input.len - r.len;
}

/* ---- Lifecycle ---- */

static void on_eof(struct net_conn *conn) {
    struct link *link = net_conn_user(conn);
    frames_of(link)->state = FRAMES_OVER;
    net_conn_finish(conn);
    session_drop_calls(&link->session);
}

static void on_expired(struct net_conn *conn, const char *why) {
    struct link *link = net_conn_user(conn);
    if (link->session.call_count > 0 && frames_of(link)->state == FRAMES_ACTIVE &&
        frames_of(link)->is_full) {
        return; /* Not idle: the client is waiting for us. */
    }
    dismiss(link, STATUS_DEADLINE_EXCEEDED, why);
}

static void on_closed(struct net_conn *conn) {
    struct link *link = net_conn_user(conn);
    frames_of(link)->state = FRAMES_OVER;
}

static const struct net_conn_ops ops = {
    .data = on_data,
    .eof = on_eof,
    .expired = on_expired,
    .closed = on_closed,
};

static void begin(struct link *link) {
    struct rpc_session *s = &link->session;
    s->wire = &wire;
    s->conn->ops = &ops;
    activate(link, FRAME_BYTES_MAX_UNAUTHENTICATED);
    if (link->origin != LINK_TLS) { /* Authorized before it was adopted. */
        on_trust(s);
    }
    if (!s->has_wallet) {
        return;
    }
    frames_of(link)->state = FRAMES_ADMITTING;
    link_offer(link);
}

static void decline(struct net_conn *conn, const struct status *why) {
    novakms_v1_FrameHeader header = novakms_v1_FrameHeader_init_zero;
    frame_set_goaway(&header, 0, why);
    write_header(conn, &header);
}

const struct protocol frames_protocol = {
    .link_bytes = sizeof(struct frames),
    .has_callers = true,
    .is_served = link_has_services,
    .decline = decline,
    .begin = begin,
};
