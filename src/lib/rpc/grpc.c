/* SPDX-License-Identifier: Apache-2.0 */
/* The gRPC server on one HTTP/2 connection: admission, one call per stream, health checks,
 * reflection and shutdown. */
#include "wire/grpc.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "rpc/h2.h"
#include "rpc/shared.h"
#include "wire/fields.h"
#include "wire/reflection.h"

#define STREAM_COUNT_UNAUTHENTICATED 16u
/* Stock clients show a reason only in a call's status, so a refused connection stays open this
 * long. The client's next call then reconnects and is authorized again. */
#define REFUSED_MS 1000u

enum grpc_state {
    GRPC_ADMITTING,
    GRPC_ACTIVE,
    GRPC_REFUSED,
    GRPC_LEAVING, /* GOAWAY was sent; closes after its last call. */
};

struct grpc {
    struct link link; /* First. */
    struct h2 h2;
    enum grpc_state state;
    uint64_t refused_at_ms;
    struct status refusal;
};

struct stream {
    struct h2_stream h2; /* First. */
    struct grpc_request request;
    struct rpc_call *call;  /* In progress. */
    struct status *failure; /* For the trailers. NULL: OK. */
    enum health health[2];  /* For a Watch: the status when not serving, and when serving. */
    enum health told;       /* The status last sent, or 0. */
};

static struct grpc *grpc_of(struct rpc_session *s) {
    return (struct grpc *)(void *)s;
}

static struct grpc *owner_of(struct h2 *h2) {
    return (struct grpc *)((uintptr_t)h2 - offsetof(struct grpc, h2));
}

static struct stream *stream_of(struct h2_stream *stream) {
    return (struct stream *)(void *)stream;
}

/* ---- Responses ---- */

/* nghttp2 only reads them, though its pointers are not const. */
static nghttp2_nv field(const char *name, const char *value) {
    return (nghttp2_nv){ (uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                         strlen(value), NGHTTP2_NV_FLAG_NO_COPY_NAME };
}

/* For a client that names a compression algorithm (gRPC's compression.md). */
static nghttp2_nv accepted_encodings(void) {
    return field("grpc-accept-encoding", "identity");
}

/* Returns space for a message of len bytes, or NULL if the budget is exhausted. */
static uint8_t *send_message(struct grpc *g, struct stream *stream, size_t len) {
    const nghttp2_nv head[] = { field(":status", "200"), field("content-type", "application/grpc"),
                                accepted_encodings() };
    const struct h2_fields fields = { head, stream->request.has_encoding ? 3 : 2 };
    uint8_t *space = h2_send_body(&g->h2, &stream->h2, fields, GRPC_PREFIX_BYTES + len);
    if (space == NULL) {
        return NULL;
    }
    struct writer prefix = { space, 0, GRPC_PREFIX_BYTES };
    bool fits = write_u8(&prefix, 0).err == E_OK && write_u32(&prefix, (uint32_t)len).err == E_OK;
    ASSERT(fits);
    return space + GRPC_PREFIX_BYTES;
}

static void send_failed_trailers(struct h2 *h2, const struct stream *stream) {
    struct grpc_failure text;
    grpc_write_failure(stream->failure, NULL, &text);
    const nghttp2_nv fields[] = { field("grpc-status", text.status),
                                  field("grpc-message", text.message) };
    h2_send_trailers(h2, &stream->h2, (struct h2_fields){ fields, 2 });
}

static void on_trailers(struct h2 *h2, struct h2_stream *stream) {
    const nghttp2_nv ok = field("grpc-status", "0");
    if (stream_of(stream)->failure == NULL) {
        h2_send_trailers(h2, stream, (struct h2_fields){ &ok, 1 });
    } else {
        send_failed_trailers(h2, stream_of(stream));
    }
}

/* A client that does not speak gRPC must not mistake a failure for a success. */
static const char *http_status_of(const struct grpc_request *request) {
    if (!request->is_post) {
        return "405";
    }
    return request->is_protobuf ? "200" : "415";
}

/* Sends a "Trailers-Only" response, the only kind after which stock clients retry. */
static void send_status(struct grpc *g, struct stream *stream, const struct status *why,
                        const struct rpc_error_details *details) {
    novakms_v1_ErrorDetails packed = novakms_v1_ErrorDetails_init_zero;
    struct grpc_failure text;
    char pushback[16] = "-1"; /* Do not retry. */
    grpc_write_failure(why, call_pack_details(why, details, &packed) ? &packed : NULL, &text);
    nghttp2_nv fields[7] = { field(":status", http_status_of(&stream->request)),
                             field("content-type", "application/grpc"),
                             field("grpc-status", text.status),
                             field("grpc-message", text.message) };
    size_t count = 4;
    if (stream->request.has_encoding) {
        fields[count++] = accepted_encodings();
    }
    if (text.details[0] != '\0') {
        fields[count++] = field("grpc-status-details-bin", text.details);
    }
    if (stream->call != NULL && stream->call->is_executed) {
        fields[count++] = field("grpc-retry-pushback-ms", pushback);
    } else if (packed.retry_after_ms != 0) {
        (void)snprintf(pushback, sizeof(pushback), "%u", packed.retry_after_ms);
        fields[count++] = field("grpc-retry-pushback-ms", pushback);
    }
    h2_send_head(&g->h2, &stream->h2, (struct h2_fields){ fields, count });
}

/* Ends a stream that is not answered yet. details may be NULL. */
static void end(struct grpc *g, struct stream *stream, const struct status *why,
                const struct rpc_error_details *details) {
    if (stream->h2.output == H2_SILENT) {
        send_status(g, stream, why, details);
        return;
    }
    stream->failure = malloc(sizeof(*stream->failure));
    if (stream->failure == NULL) {
        net_conn_close(g->h2.conn, ERR(NOMEM), "no memory left for an answer");
    } else {
        *stream->failure = *why;
    }
    h2_end_body(&g->h2, &stream->h2);
}

static void end_text(struct grpc *g, struct stream *stream, enum status_code code,
                     const char *text) {
    struct status *why = &g->link.session.worker->why;
    status_set(why, code, "%s", text);
    end(g, stream, why, NULL);
}

static void end_for_memory(struct grpc *g, struct stream *stream) {
    static const struct status undone = { .code = STATUS_RESOURCE_EXHAUSTED,
                                          .text = FLOW_NO_MEMORY,
                                          .reason = REASON_BACKLOG };
    static const struct status done = {
        .code = STATUS_UNKNOWN, .text = "the call was executed, but not answered: no memory left"
    };
    bool is_done = stream->call != NULL && stream->call->is_executed;
    end(g, stream, is_done ? &done : &undone, is_done ? &stream->call->done : NULL);
}

static void send_bytes(struct grpc *g, struct stream *stream, struct span message) {
    uint8_t *space = send_message(g, stream, message.len);
    if (space == NULL) {
        end_for_memory(g, stream);
    } else {
        memcpy(space, message.ptr, message.len);
    }
}

/* ---- Health and reflection ---- */

static void end_malformed(struct grpc *g, struct stream *stream) {
    end_text(g, stream, STATUS_INVALID_ARGUMENT,
             "the request is not a valid message of its method");
}

static void tell_health(struct grpc *g, struct stream *stream) {
    const struct rpc_authority *authority = &g->link.session.worker->cfg.authority;
    bool has_keys = authority->is_serving == NULL || authority->is_serving(authority->ctx);
    enum health health = stream->health[has_keys ? 1 : 0];
    if (health != stream->told) {
        const uint8_t response[] = { 1 << 3, (uint8_t)health }; /* Field 1, a varint. */
        stream->told = health;
        send_bytes(g, stream, (struct span){ response, sizeof(response) });
    }
}

static void answer_health(struct grpc *g, struct stream *stream, struct span request) {
    bool is_check = stream->request.kind == GRPC_HEALTH_CHECK;
    stream->health[0] = reflection_health(request, false);
    stream->health[1] = reflection_health(request, true);
    if (!fields_are_whole(request)) {
        end_malformed(g, stream);
    } else if (is_check && stream->health[0] == HEALTH_SERVICE_UNKNOWN) {
        end_text(g, stream, STATUS_NOT_FOUND, "no such service; name none, or " GRPC_KMS_SERVICE);
    } else {
        tell_health(g, stream);
    }
    if (is_check && stream->h2.output == H2_ANSWERING) {
        h2_end_body(&g->h2, &stream->h2);
    }
}

/* Not inlined, because its buffer would be zeroed on every call. */
__attribute__((noinline)) static void answer_reflection(struct grpc *g, struct stream *stream,
                                                        struct span request) {
    uint8_t space[REFLECTION_ANSWER_BYTES_MAX];
    struct writer answer = { space, 0, sizeof(space) };
    if (reflection_answer(request, &answer).err == E_OK) {
        send_bytes(g, stream, writer_span(&answer));
    } else {
        end_malformed(g, stream);
    }
}

/* ---- Requests ---- */

static void start_call(struct grpc *g, struct stream *stream, struct span request) {
    struct rpc_worker *w = g->link.session.worker;
    uint32_t timeout_ms = stream->request.timeout_ms;
    if (timeout_ms != 0) { /* It counts from the header fields on. */
        uint64_t waited_ms = uv_now(&w->thread.loop) - stream->h2.began_at_ms;
        if (waited_ms >= timeout_ms) {
            end_text(g, stream, STATUS_DEADLINE_EXCEEDED,
                     "the call's deadline passed before it started");
            return;
        }
        timeout_ms -= (uint32_t)waited_ms;
    }
    stream->call = call_begin(&g->link.session, stream->request.method, timeout_ms);
    if (stream->call == NULL) {
        end_for_memory(g, stream);
        return;
    }
    stream->call->wire_stream = stream;
    call_run(stream->call, NULL, request);
    h2_begin_slice(&g->h2, w->now_us);
}

static void take_message(struct grpc *g, struct stream *stream, struct span message) {
    struct status *why = &g->link.session.worker->why;
    struct rpc_error_details details = { 0 };
    if (!g->h2.guard.is_trusted && !link_pass_anonymous(&g->link, why, &details)) {
        end(g, stream, why, &details);
    } else if (stream->request.kind == GRPC_CALL) {
        start_call(g, stream, message);
    } else if (stream->request.kind == GRPC_REFLECTION) {
        h2_guard_answered(&g->h2.guard);
        answer_reflection(g, stream, message);
        h2_check_slice(&g->h2);
    } else {
        h2_guard_answered(&g->h2.guard);
        answer_health(g, stream, message);
    }
    h2_consume(&g->h2, &stream->h2, GRPC_PREFIX_BYTES + message.len);
}

/* Borrows the first buffered message. Returns AGAIN if it is incomplete; other errors set *why. */
static RC read_message(struct grpc *g, struct stream *stream, struct span *out,
                       struct status *why) {
    struct reader in = { net_buffer_span(&stream->h2.in).ptr, stream->h2.in.len };
    ASSERT(in.ptr != NULL || in.len == 0);
    uint8_t is_compressed = 0;
    uint32_t len = 0;
    ENSURE(read_u8(&in, &is_compressed).err == E_OK && read_u32(&in, &len).err == E_OK, AGAIN);
    size_t len_max =
        g->h2.guard.is_trusted ? g->h2.body_bytes_max : FRAME_BYTES_MAX_UNAUTHENTICATED;
    len_max = stream->request.kind == GRPC_CALL ? len_max : REFLECTION_REQUEST_BYTES_MAX;
    if (is_compressed > (stream->request.has_encoding ? 1 : 0)) {
        status_set(why, STATUS_INTERNAL,
                   "the compressed flag must be 0, or 1 with a grpc-encoding other than identity");
        return ERR(MALFORMED);
    }
    if (is_compressed != 0) {
        status_set(why, STATUS_UNIMPLEMENTED,
                   "compressed messages are not supported; turn compression off");
        return ERR(MALFORMED);
    }
    if (len > len_max) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "the request has %u bytes, and may have %zu; send less at once", len, len_max);
        return ERR(TOO_BIG);
    }
    if (!stream->h2.is_in_whole) {
        h2_expect(&g->h2, &stream->h2, GRPC_PREFIX_BYTES + (size_t)len);
    }
    ENSURE(read_span(&in, len, out).err == E_OK, AGAIN);
    return OK;
}

/* All methods but reflection take one message, and start when the request stream has ended. */
static RC take_one(struct grpc *g, struct stream *stream, struct status *why) {
    struct span message = SPAN_EMPTY;
    TRY(read_message(g, stream, &message, why));
    if (stream->h2.in.len > GRPC_PREFIX_BYTES + message.len) {
        return FAIL(why, MALFORMED, "this method takes one message; make a call for each");
    }
    ENSURE(stream->h2.is_in_whole, AGAIN);
    take_message(g, stream, message);
    return OK;
}

/* Handles one reflection message at a time, so that unsent responses apply backpressure. */
static RC take_next(struct grpc *g, struct stream *stream, struct status *why) {
    if (stream->h2.in.len == 0 && stream->h2.is_in_whole) {
        end_text(g, stream, STATUS_OK, "");
        return OK;
    }
    struct span message = SPAN_EMPTY;
    TRY(read_message(g, stream, &message, why));
    take_message(g, stream, message);
    h2_add_news(&g->h2, &stream->h2);
    return OK;
}

/* Validates the header fields, so that a bad stream is refused without waiting for its body. */
static RC judge(const struct grpc *g, const struct grpc_request *request, struct status *why) {
    if (!request->is_post || !request->is_protobuf) {
        return FAIL(why, MALFORMED,
                    "only gRPC is served over HTTP/2: POST application/grpc, or use HTTP/1.1");
    }
    if (request->is_timeout_bad) {
        return FAIL(why, MALFORMED, "grpc-timeout must be 1 to 8 digits and one of H M S m u n");
    }
    if (g->state == GRPC_REFUSED) {
        *why = g->refusal;
    } else if (g->link.origin == LINK_LOOPBACK && request->is_foreign) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "calls must name localhost, 127.0.0.1 or [::1], and have no Origin");
    } else if (request->kind == GRPC_UNKNOWN) {
        link_no_method(&g->link, (struct span){ request->path, request->path_len }, why);
    } else {
        return OK;
    }
    return ERR(INVALID);
}

static void on_news(struct h2 *h2, struct h2_stream *of) {
    struct grpc *g = owner_of(h2);
    struct stream *stream = stream_of(of);
    struct status *why = &g->link.session.worker->why;
    if (g->state == GRPC_LEAVING) {
        h2_refuse(h2, of);
        return;
    }
    if (of->is_in_lost) {
        end_for_memory(g, stream);
        return;
    }
    struct rc rc = judge(g, &stream->request, why);
    if (rc.err == E_OK) {
        rc = (stream->request.kind == GRPC_REFLECTION ? take_next : take_one)(g, stream, why);
    }
    if (rc.err == E_AGAIN && of->is_in_whole) {
        end_text(g, stream, STATUS_INVALID_ARGUMENT, "the request ends before its message does");
    } else if (rc.err != E_AGAIN && rc.err != E_OK) {
        end(g, stream, why, NULL);
    }
}

static void on_field(struct h2 *h2, struct h2_stream *stream, struct span name, struct span value) {
    const struct rpc_server *server = owner_of(h2)->link.session.worker->server;
    grpc_read_field(&stream_of(stream)->request, &server->methods, name, value);
}

static void on_gone(struct h2 *h2, struct h2_stream *stream) {
    if (stream_of(stream)->call != NULL) {
        call_drop(stream_of(stream)->call);
        h2_guard_answered(&h2->guard); /* The rate limit has counted the call like any other. */
    }
    free(stream_of(stream)->failure);
}

static bool on_receive(struct h2 *h2, size_t len) {
    return flow_receive(&owner_of(h2)->link, len);
}

static const struct h2_ops stream_ops = {
    .stream_bytes = sizeof(struct stream),
    .field = on_field,
    .news = on_news,
    .trailers = on_trailers,
    .receive = on_receive,
    .gone = on_gone,
};

/* ---- struct wire ---- */

static void call_ended(struct grpc *g, struct stream *stream) {
    stream->call = NULL;
    h2_guard_answered(&g->h2.guard);
}

static void on_answer(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                      size_t len) {
    struct stream *stream = call->wire_stream;
    uint8_t *space = send_message(grpc_of(s), stream, len);
    if (space == NULL) {
        end_for_memory(grpc_of(s), stream);
    } else {
        (void)protobuf_c_message_pack(message, space);
        h2_end_body(&grpc_of(s)->h2, &stream->h2);
    }
    call_ended(grpc_of(s), stream);
}

static void on_fail(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                    const struct rpc_error_details *details) {
    end(grpc_of(s), call->wire_stream, why, details);
    call_ended(grpc_of(s), call->wire_stream);
}

static void on_admit(struct rpc_session *s) {
    struct grpc *g = grpc_of(s);
    if (g->state == GRPC_ADMITTING) {
        g->state = GRPC_ACTIVE;
        h2_trust(&g->h2);
        link_admit(&g->link);
    }
}

static void refuse_calls(struct grpc *g, const struct status *why) {
    g->state = GRPC_REFUSED;
    g->refusal = *why;
    g->refused_at_ms = uv_now(&g->link.session.worker->thread.loop);
}

static void on_refuse(struct rpc_session *s, const struct status *why) {
    struct grpc *g = grpc_of(s);
    if (g->state == GRPC_ADMITTING) {
        count_up(&s->worker->counters.refused, 1);
        refuse_calls(g, why);
        net_conn_resume(s->conn);
    } else if (g->state != GRPC_REFUSED) {
        h2_dismiss(&g->h2, why->text);
    }
}

/* Streams that have not started get REFUSED_STREAM, which clients retry on a new connection. */
static void on_leave(struct rpc_session *s, const struct status *why) {
    struct grpc *g = grpc_of(s);
    if (g->state == GRPC_LEAVING || net_conn_is_closing(s->conn)) {
        return;
    }
    struct status gone = *why;
    gone.code = STATUS_UNAVAILABLE;
    g->state = GRPC_LEAVING;
    h2_leave(&g->h2, why->text);
    for (struct h2_stream *at = g->h2.streams; at != NULL; at = at->next) {
        if (at->output == H2_ANSWERING) {
            end(g, stream_of(at), &gone, NULL);
        } else if (at->output == H2_SILENT && stream_of(at)->call == NULL) {
            h2_refuse(&g->h2, at);
        }
    }
}

static const struct wire wire = {
    .answer = on_answer,
    .fail = on_fail,
    .admit = on_admit,
    .refuse = on_refuse,
    .leave = on_leave,
};

/* ---- Lifecycle ---- */

static void begin_work(struct grpc *g) {
    struct rpc_worker *w = g->link.session.worker;
    w->now_us = clock_mono_us();
    h2_begin_slice(&g->h2, w->now_us);
}

static size_t on_data(struct net_conn *conn, struct span input) {
    struct grpc *g = net_conn_user(conn);
    begin_work(g);
    return flow_may_read(&g->link) ? h2_input(&g->h2, input) : 0;
}

static void on_ready(struct net_conn *conn) {
    struct grpc *g = net_conn_user(conn);
    if (g->h2.news != NULL) {
        begin_work(g);
    }
    h2_work(&g->h2);
}

static void on_expired(struct net_conn *conn, const char *why) {
    struct grpc *g = net_conn_user(conn);
    h2_dismiss(&g->h2, why);
}

static void on_closed(struct net_conn *conn) {
    struct grpc *g = net_conn_user(conn);
    if (g->h2.fault != NULL) {
        link_note_bad_frame(&g->link, g->h2.fault);
    }
    h2_close(&g->h2);
}

static const struct net_conn_ops ops = {
    .data = on_data,
    .ready = on_ready,
    .expired = on_expired,
    .closed = on_closed,
};

static void tick(struct link *link, uint64_t now_ms) {
    struct grpc *g = grpc_of(&link->session);
    if (net_conn_is_closing(link->session.conn)) {
        return;
    }
    if (g->state == GRPC_REFUSED && now_ms - g->refused_at_ms >= REFUSED_MS) {
        on_leave(&link->session, &g->refusal);
    }
    for (struct h2_stream *at = g->h2.streams; at != NULL; at = at->next) {
        if (stream_of(at)->request.kind == GRPC_HEALTH_WATCH && at->output == H2_ANSWERING) {
            tell_health(g, stream_of(at));
            h2_keep_alive(&g->h2, now_ms);
        }
    }
    h2_tick(&g->h2, now_ms);
}

static void begin(struct link *link) {
    struct rpc_session *s = &link->session;
    struct grpc *g = grpc_of(s);
    bool is_local = link->origin != LINK_TLS;
    s->wire = &wire;
    s->conn->ops = &ops;
    g->state = s->has_wallet ? GRPC_ADMITTING : GRPC_ACTIVE;
    /* A local peer is the agent's own application. Disconnecting it would protect nobody, and would
     * fail all its other calls. */
    g->h2 = (struct h2){ .ops = &stream_ops,
                         .conn = s->conn,
                         .body_bytes_max = s->worker->server->cfg.frame_bytes_max,
                         .is_invited = link->is_invited,
                         .guard = { .is_unmetered = is_local } };
    struct rc rc = h2_init(&g->h2, s->has_wallet || is_local ? RPC_CALLS_IN_FLIGHT_MAX
                                                             : STREAM_COUNT_UNAUTHENTICATED);
    if (rc.err != E_OK) {
        net_conn_close(s->conn, rc, "no memory left for HTTP/2");
    } else if (s->has_wallet) {
        link_offer(link);
    } else if (is_local) {
        h2_trust(&g->h2);
    } else if (tls_peer_has_certificate(s->conn->tls)) {
        refuse_calls(g, tls_peer_why(s->conn->tls));
    }
}

static void decline(struct net_conn *conn, const struct status *why) {
    h2_decline(conn, why->text);
}

static size_t unsent_len(const struct link *link) {
    return ((const struct grpc *)(const void *)link)->h2.unsent_len;
}

const struct protocol grpc_protocol = {
    .link_bytes = sizeof(struct grpc),
    .has_callers = true,
    .refuses_by_calls = true,
    .is_served = link_has_services,
    .decline = decline,
    .begin = begin,
    .tick = tick,
    .unsent_len = unsent_len,
};
