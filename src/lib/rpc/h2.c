/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP/2 server on one connection: nghttp2 callbacks, flow control and timeouts. */
#include "rpc/h2.h"

#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "net/conn_internal.h"

/* The stream windows bound memory. The connection window only has to be large enough not to slow
 * them. */
#define CONN_WINDOW_BYTES (8 * 1024 * 1024)
/* Unsent response bytes at which request processing pauses. */
#define UNSENT_BYTES_TRUSTED ((size_t)1024 * 1024)
#define UNSENT_BYTES_UNAUTHENTICATED ((size_t)8 * 1024)
/* Output in the connection at which response bodies stay in their streams. It is well below the
 * backlog that stops input, and leaves the rest to header and control frames. */
#define BODY_BACKLOG_BYTES ((size_t)128 * 1024)
#define BACKLOG_BYTES_TRUSTED ((size_t)1024 * 1024)
/* Frames are processed in batches of this size. An unauthenticated client gets one batch per
 * turn. */
#define BATCH_BYTES ((size_t)256)
/* About what a few calls take. */
#define SLICE_US 30u
/* Marks an invitation. HTTP/2 clients ignore unknown settings (RFC 9113, 6.5.2). */
#define INVITATION_SETTING 0xf04b
/* The SDKs recognize an invitation by its size too. */
#define SETTING_COUNT 5
#define SETTINGS_BYTES 30

struct settings {
    nghttp2_settings_entry at[SETTING_COUNT];
};

static uint64_t now_of(const struct h2 *h2) {
    return net_io_now_ms(h2->conn->io);
}

/* Checks the result of an nghttp2 submit function and schedules sending. */
static void check(const struct h2 *h2, int ret) {
    if (ret != 0 && nghttp2_is_fatal(ret) != 0) {
        net_conn_close(h2->conn, ERR(NOMEM), "no memory left for HTTP/2");
    }
    net_conn_make_ready(h2->conn);
}

/* ---- Shutdown ---- */

static RC write_head(struct writer *out, uint8_t type, size_t len) {
    TRY(write_u32(out, (uint32_t)len << 8 | type));
    TRY(write_u8(out, NGHTTP2_FLAG_NONE));
    return write_u32(out, 0);
}

/* Bypasses nghttp2, whose session does not exist yet or accepts nothing more. */
static void write_goaway(struct net_conn *conn, int32_t last_id, uint32_t code, const char *why) {
    uint8_t space[H2_HEAD_BYTES + 8];
    struct writer out = { space, 0, sizeof(space) };
    bool fits = write_head(&out, NGHTTP2_GOAWAY, 8 + strlen(why)).err == E_OK &&
                write_u32(&out, (uint32_t)last_id).err == E_OK && write_u32(&out, code).err == E_OK;
    ASSERT(fits);
    net_conn_write(conn, writer_span(&out));
    net_conn_write(conn, span_str(why));
}

void h2_decline(struct net_conn *conn, const char *why) {
    static const uint8_t settings[H2_HEAD_BYTES] = { 0, 0, 0, NGHTTP2_SETTINGS };
    net_conn_write(conn, (struct span){ settings, sizeof(settings) });
    write_goaway(conn, 0, NGHTTP2_REFUSED_STREAM, why);
}

static void end_with(const struct h2 *h2, uint32_t code, const char *why) {
    write_goaway(h2->conn, nghttp2_session_get_last_proc_stream_id(h2->session), code, why);
    net_conn_finish(h2->conn);
}

void h2_dismiss(struct h2 *h2, const char *why) {
    end_with(h2, NGHTTP2_NO_ERROR, why);
}

static void blame(struct h2 *h2, enum err err, const char *why) {
    h2->fault = why;
    end_with(h2, err == E_MALFORMED ? NGHTTP2_PROTOCOL_ERROR : NGHTTP2_ENHANCE_YOUR_CALM, why);
}

void h2_leave(struct h2 *h2, const char *why) {
    int32_t last_id = nghttp2_session_get_last_proc_stream_id(h2->session);
    check(h2, nghttp2_submit_goaway(h2->session, NGHTTP2_FLAG_NONE, last_id, NGHTTP2_NO_ERROR,
                                    (const uint8_t *)why, strlen(why)));
}

/* ---- Bodies of requests ---- */

static void open_window(const struct h2 *h2, const struct h2_stream *stream, size_t len) {
    int32_t more = len < INT32_MAX / 2 ? (int32_t)len : INT32_MAX / 2;
    check(h2, nghttp2_submit_window_update(h2->session, NGHTTP2_FLAG_NONE, stream->id, more));
}

/* Admits whole bodies, oldest first. Otherwise partial bodies could fill the memory and
 * deadlock. */
static void let_bodies_in(struct h2 *h2) {
    for (struct h2_stream *at = h2->streams; at != NULL && h2->waiting_count > 0; at = at->next) {
        if (at->expected_len == 0 || at->is_let_in) {
            continue;
        }
        if (h2->let_in_len > 0 && h2->let_in_len + at->expected_len > h2->body_bytes_max) {
            return;
        }
        if (!h2->ops->receive(h2, h2->let_in_len + at->expected_len)) {
            return;
        }
        at->is_let_in = true;
        at->asked_at_ms = now_of(h2);
        h2->let_in_len += at->expected_len;
        h2->waiting_count--;
        open_window(h2, at, at->expected_len);
    }
}

void h2_expect(struct h2 *h2, struct h2_stream *stream, size_t len) {
    if (len >= H2_WINDOW_BYTES && stream->expected_len == 0) {
        stream->expected_len = len;
        stream->asked_at_ms = 0;
        h2->waiting_count++;
    }
}

static void drop_input(struct h2 *h2, struct h2_stream *stream) {
    net_buffer_close(&stream->in, h2->conn->budget);
    if (stream->is_let_in) {
        h2->let_in_len -= stream->expected_len;
        (void)h2->ops->receive(h2, h2->let_in_len);
    } else if (stream->expected_len > 0) {
        h2->waiting_count--;
    }
    stream->expected_len = 0;
    stream->asked_at_ms = 0;
}

void h2_consume(struct h2 *h2, struct h2_stream *stream, size_t len) {
    if (len < stream->in.len) {
        net_buffer_consume(&stream->in, len, h2->conn->budget);
    } else {
        drop_input(h2, stream);
    }
    if (!stream->is_in_whole && stream->output != H2_ANSWERED) {
        open_window(h2, stream, len);
    }
}

/* ---- Responses ---- */

static void set_answered(struct h2 *h2, struct h2_stream *stream) {
    stream->output = H2_ANSWERED;
    drop_input(h2, stream);
}

static void reset(const struct h2 *h2, const struct h2_stream *stream, uint32_t code) {
    check(h2, nghttp2_submit_rst_stream(h2->session, NGHTTP2_FLAG_NONE, stream->id, code));
}

void h2_refuse(struct h2 *h2, struct h2_stream *stream) {
    set_answered(h2, stream);
    reset(h2, stream, NGHTTP2_REFUSED_STREAM);
}

void h2_send_head(struct h2 *h2, struct h2_stream *stream, struct h2_fields head) {
    set_answered(h2, stream);
    check(h2, nghttp2_submit_response(h2->session, stream->id, head.at, head.count, NULL));
}

void h2_send_trailers(struct h2 *h2, const struct h2_stream *stream, struct h2_fields trailers) {
    check(h2, nghttp2_submit_trailer(h2->session, stream->id, trailers.at, trailers.count));
}

/* NOLINTBEGIN(readability-function-size,readability-non-const-parameter): nghttp2's parameters. */

static ssize_t measure_body_cb(nghttp2_session *session, int32_t id, uint8_t *space, size_t bytes,
                               uint32_t *flags, nghttp2_data_source *source, void *user) {
    (void)session, (void)id, (void)space;
    struct h2 *h2 = user;
    struct h2_stream *stream = source->ptr;
    if (h2->conn->output.len >= BODY_BACKLOG_BYTES) {
        return NGHTTP2_ERR_PAUSE;
    }
    size_t len = stream->out.len < bytes ? stream->out.len : bytes;
    if (stream->output == H2_ANSWERED && len == stream->out.len) {
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        h2->ops->trailers(h2, stream);
    } else if (len == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    return (ssize_t)len;
}

static int write_body_cb(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head,
                         size_t len, nghttp2_data_source *source, void *user) {
    (void)session, (void)frame;
    struct h2 *h2 = user;
    struct h2_stream *stream = source->ptr;
    net_conn_write(h2->conn, (struct span){ head, H2_HEAD_BYTES });
    net_conn_write(h2->conn, (struct span){ net_buffer_span(&stream->out).ptr, len });
    net_buffer_consume(&stream->out, len, h2->conn->budget);
    h2->unsent_len -= len;
    h2->sent_at_ms = now_of(h2);
    h2_guard_sent(&h2->guard, len);
    return 0;
}

/* NOLINTEND(readability-function-size,readability-non-const-parameter) */

uint8_t *h2_send_body(struct h2 *h2, struct h2_stream *stream, struct h2_fields head, size_t len) {
    uint8_t *space = NULL;
    if (net_buffer_extend(&stream->out, len, h2->conn->budget, &space).err != E_OK) {
        return NULL;
    }
    h2->sent_at_ms = h2->unsent_len == 0 ? now_of(h2) : h2->sent_at_ms;
    h2->unsent_len += len;
    if (stream->output == H2_SILENT) {
        const nghttp2_data_provider body = { { .ptr = stream }, measure_body_cb };
        stream->output = H2_ANSWERING;
        check(h2, nghttp2_submit_response(h2->session, stream->id, head.at, head.count, &body));
    } else {
        check(h2, nghttp2_session_resume_data(h2->session, stream->id));
    }
    return space;
}

void h2_end_body(struct h2 *h2, struct h2_stream *stream) {
    set_answered(h2, stream);
    if (stream->out.len == 0) {
        check(h2, nghttp2_session_resume_data(h2->session, stream->id));
    }
}

/* ---- nghttp2 callbacks ---- */

void h2_add_news(struct h2 *h2, struct h2_stream *stream) {
    if (stream->news_prev == NULL) {
        DL_APPEND2(h2->news, stream, news_prev, news_next);
    }
}

static void drop_news(struct h2 *h2, struct h2_stream *stream) {
    if (stream->news_prev != NULL) {
        DL_DELETE2(h2->news, stream, news_prev, news_next);
        stream->news_prev = NULL;
    }
}

static void free_stream(struct h2 *h2, struct h2_stream *stream) {
    h2->ops->gone(h2, stream);
    h2->opening = h2->opening == stream ? NULL : h2->opening;
    drop_news(h2, stream);
    drop_input(h2, stream);
    h2->unsent_len -= stream->out.len;
    net_buffer_close(&stream->out, h2->conn->budget);
    DL_DELETE(h2->streams, stream);
    free(stream);
}

static int begin_fields_cb(nghttp2_session *session, const nghttp2_frame *frame, void *user) {
    struct h2 *h2 = user;
    h2->fields_len = 0;
    h2->opening = NULL;
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    struct h2_stream *stream = calloc(1, h2->ops->stream_bytes);
    if (stream == NULL) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    stream->id = frame->hd.stream_id;
    stream->began_at_ms = now_of(h2);
    stream->asked_at_ms = stream->began_at_ms;
    DL_APPEND(h2->streams, stream);
    h2->opening = stream;
    return nghttp2_session_set_stream_user_data(session, stream->id, stream);
}

/* NOLINTBEGIN(readability-function-size): nghttp2's parameters. */

static bool count_field(struct h2 *h2, size_t name_len, size_t value_len) {
    h2->fields_len += name_len + value_len + 32; /* RFC 9113, 6.5.2. */
    return h2->fields_len <= H2_FIELDS_BYTES_MAX;
}

/* A field that HTTP forbids makes the request malformed (RFC 9113, 8.2.1). nghttp2 resets the stream with
 * PROTOCOL_ERROR; without this callback it would skip the field. */
static int invalid_field_cb(nghttp2_session *session, const nghttp2_frame *frame,
                            const uint8_t *name, size_t name_len, const uint8_t *value,
                            size_t value_len, uint8_t flags, void *user) {
    (void)session, (void)frame, (void)name, (void)value, (void)flags;
    return count_field(user, name_len, value_len) ? NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE
                                                  : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int field_cb(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                    size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                    void *user) {
    (void)session, (void)frame, (void)flags;
    struct h2 *h2 = user;
    if (!count_field(h2, name_len, value_len)) {
        return NGHTTP2_ERR_CALLBACK_FAILURE; /* Stops HPACK decompression bombs. */
    }
    if (h2->opening != NULL) {
        h2->ops->field(h2, h2->opening, (struct span){ name, name_len },
                       (struct span){ value, value_len });
    }
    return 0;
}

static int body_cb(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t len, void *user) {
    (void)flags;
    const struct h2 *h2 = user;
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream != NULL && stream->output != H2_ANSWERED && !stream->is_in_lost) {
        if (stream->in.len == 0 && stream->asked_at_ms == 0) {
            stream->asked_at_ms = now_of(h2);
        }
        struct rc rc = net_buffer_append(&stream->in, (struct span){ data, len }, h2->conn->budget);
        stream->is_in_lost = rc.err != E_OK;
    }
    return nghttp2_session_consume_connection(session, len);
}

/* NOLINTEND(readability-function-size) */

static int frame_cb(nghttp2_session *session, const nghttp2_frame *frame, void *user) {
    struct h2 *h2 = user;
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) {
        return 0;
    }
    stream->is_in_whole = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    h2_add_news(h2, stream);
    return 0;
}

/* When an application closes its connection, grpc-go names its own last stream in the GOAWAY, where RFC
 * 9113, 6.8 asks for the server's. nghttp2 closes the connection; the first reason given to it counts. */
static int invalid_frame_cb(nghttp2_session *session, const nghttp2_frame *frame, int error,
                            void *user) {
    (void)error;
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->hd.stream_id == 0) {
        check(user, nghttp2_session_terminate_session(session, NGHTTP2_NO_ERROR));
    }
    return 0;
}

static int sent_cb(nghttp2_session *session, const nghttp2_frame *frame, void *user) {
    struct h2 *h2 = user;
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR) {
        h2->fault = nghttp2_http2_strerror(frame->goaway.error_code);
    }
    if (frame->hd.type != NGHTTP2_HEADERS || (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) {
        return 0;
    }
    const struct h2_stream *stream =
        nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream != NULL && !stream->is_in_whole) {
        reset(h2, stream, NGHTTP2_NO_ERROR); /* The rest is not needed: RFC 9113, 8.1. */
    }
    return 0;
}

static int closed_cb(nghttp2_session *session, int32_t id, uint32_t code, void *user) {
    (void)code;
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream != NULL) {
        free_stream(user, stream);
    }
    return 0;
}

/* ---- Work ---- */

static bool takes_output(const struct h2 *h2) {
    return net_conn_is_open(h2->conn) && !net_conn_is_backlogged(h2->conn);
}

static bool goes_on(const struct h2 *h2) {
    return takes_output(h2) && !h2->conn->is_yielding;
}

void h2_begin_slice(struct h2 *h2, uint64_t now_us) {
    h2->slice_at_us = now_us;
}

void h2_check_slice(const struct h2 *h2) {
    if (h2->guard.is_trusted && clock_mono_us() >= h2->slice_at_us + SLICE_US) {
        net_conn_yield(h2->conn);
    }
}

static void send_frames(struct h2 *h2) {
    let_bodies_in(h2);
    for (ssize_t len = 1; len > 0 && takes_output(h2);) {
        const uint8_t *bytes = NULL;
        len = nghttp2_session_mem_send(h2->session, &bytes);
        if (len > 0) {
            net_conn_write(h2->conn, (struct span){ bytes, (size_t)len });
        } else if (len < 0) {
            check(h2, (int)len);
        }
    }
}

static bool takes_news(const struct h2 *h2) {
    size_t unsent_max = h2->guard.is_trusted ? UNSENT_BYTES_TRUSTED : UNSENT_BYTES_UNAUTHENTICATED;
    return h2->news != NULL && h2->unsent_len < unsent_max && goes_on(h2);
}

void h2_work(struct h2 *h2) {
    send_frames(h2);
    while (takes_news(h2)) {
        struct h2_stream *stream = h2->news;
        drop_news(h2, stream);
        if (stream->output != H2_ANSWERED) {
            h2->ops->news(h2, stream);
            send_frames(h2);
        }
    }
    if (nghttp2_session_want_read(h2->session) == 0 &&
        nghttp2_session_want_write(h2->session) == 0) {
        net_conn_finish(h2->conn);
    }
}

/* Consumes a batch of complete frames from *in. Returns AGAIN if none is left; other errors close
 * the connection. */
static RC read_frames(struct h2 *h2, struct reader *in, const char **why) {
    const struct reader all = *in;
    struct rc rc;
    do {
        rc = h2_guard_pass(&h2->guard, in, why);
    } while (rc.err == E_OK && h2->guard.ignored_len == 0 && all.len - in->len < BATCH_BYTES);
    if (rc.err != E_OK && rc.err != E_AGAIN) {
        return rc;
    }
    ssize_t ret =
        nghttp2_session_mem_recv(h2->session, all.ptr, all.len - in->len - h2->guard.ignored_len);
    if (ret < 0) {
        bool is_too_long = h2->fields_len > H2_FIELDS_BYTES_MAX;
        *why = is_too_long ? H2_FIELDS_TOO_LONG : nghttp2_strerror((int)ret);
        return ERR(QUOTA);
    }
    return rc;
}

size_t h2_input(struct h2 *h2, struct span input) {
    struct reader in = { input.ptr, input.len };
    const bool takes_turns = !h2->guard.is_trusted;
    struct rc rc = OK;
    while (rc.err == E_OK && in.len > 0 && goes_on(h2) &&
           (!takes_turns || net_conn_begin_turn(h2->conn))) {
        const char *why = NULL;
        rc = read_frames(h2, &in, &why);
        if (rc.err == E_OK || rc.err == E_AGAIN) {
            h2_work(h2);
        } else {
            blame(h2, rc.err, why);
        }
        if (takes_turns) {
            net_conn_flush(h2->conn);
            net_conn_end_turn(h2->conn);
        } else if (rc.err == E_OK && in.len > 0) {
            h2_check_slice(h2);
        }
    }
    return input.len - in.len;
}

void h2_keep_alive(struct h2 *h2, uint64_t now_ms) {
    const struct net_conn *conn = h2->conn;
    const uint64_t due_at_ms = conn->read_at_ms + conn->limits.idle_timeout_ms / 2;
    if (now_ms >= due_at_ms && h2->pinged_at_ms < due_at_ms) {
        h2->pinged_at_ms = now_ms;
        check(h2, nghttp2_submit_ping(h2->session, NGHTTP2_FLAG_NONE, NULL));
    }
}

void h2_tick(struct h2 *h2, uint64_t now_ms) {
    const struct net_conn_limits *limits = &h2->conn->limits;
    h2_guard_tick(&h2->guard);
    if (h2->unsent_len > 0 && now_ms - h2->sent_at_ms >= limits->stall_timeout_ms) {
        blame(h2, E_TIMEOUT, "answers were not taken in time; open the streams' windows");
        return;
    }
    for (const struct h2_stream *at = h2->streams; at != NULL; at = at->next) {
        bool is_owed = at->asked_at_ms != 0 && !at->is_in_whole && at->news_prev == NULL;
        if (is_owed && now_ms - at->asked_at_ms >= limits->input_timeout_ms) {
            blame(h2, E_TIMEOUT, "a message was begun and not finished in time");
            return;
        }
    }
}

/* ---- Lifecycle ---- */

static RC new_session(struct h2 *h2, nghttp2_session_callbacks *callbacks) {
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, begin_fields_cb);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, field_cb);
    nghttp2_session_callbacks_set_on_invalid_header_callback(callbacks, invalid_field_cb);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, body_cb);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, frame_cb);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, invalid_frame_cb);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, sent_cb);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, closed_cb);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, write_body_cb);
    nghttp2_option *option = NULL;
    ENSURE(nghttp2_option_new(&option) == 0, NOMEM);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    /* gRPC allows metadata with spaces around it, and its libraries send them unchanged. */
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(option, 1);
    /* The guard bounds these. nghttp2's own limit would cut off a busy client that cancels one call in many. */
    nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
    nghttp2_option_set_max_outbound_ack(option, UINT32_MAX);
    nghttp2_session *session = NULL; /* A failure leaves it dangling. */
    int ret = nghttp2_session_server_new2(&session, callbacks, h2, option);
    nghttp2_option_del(option);
    ENSURE(ret == 0, NOMEM);
    h2->session = session;
    return OK;
}

/* Only an invitation has the first entry. */
static struct settings settings_of(uint32_t stream_count_max) {
    return (struct settings){ {
        { INVITATION_SETTING, 1 },
        { NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, stream_count_max },
        { NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_WINDOW_BYTES },
        { NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, H2_FIELDS_BYTES_MAX },
        { NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1 },
    } };
}

void h2_invite(struct net_conn *conn, uint32_t stream_count_max) {
    const struct settings settings = settings_of(stream_count_max);
    uint8_t frame[H2_HEAD_BYTES + SETTINGS_BYTES] = { 0, 0, SETTINGS_BYTES, NGHTTP2_SETTINGS };
    const ssize_t len = nghttp2_pack_settings_payload(frame + H2_HEAD_BYTES, SETTINGS_BYTES,
                                                      settings.at, SETTING_COUNT);
    ASSERT(len == SETTINGS_BYTES);
    net_conn_write(conn, (struct span){ frame, sizeof(frame) });
}

RC h2_init(struct h2 *h2, uint32_t stream_count_max) {
    const struct settings settings = settings_of(stream_count_max);
    nghttp2_session_callbacks *callbacks = NULL;
    ENSURE(nghttp2_session_callbacks_new(&callbacks) == 0, NOMEM);
    struct rc rc = new_session(h2, callbacks);
    nghttp2_session_callbacks_del(callbacks);
    TRY(rc);
    h2->conn->limits.input_bytes_max =
        H2_HEAD_BYTES + H2_PAYLOAD_BYTES_MAX + 2 * NET_PLAIN_IN_BYTES;
    check(h2, nghttp2_submit_settings(h2->session, NGHTTP2_FLAG_NONE, settings.at + 1,
                                      SETTING_COUNT - 1));
    if (h2->is_invited) { /* The peer has this frame already, and acknowledges it only once. */
        const uint8_t *dropped = NULL;
        ENSURE(nghttp2_session_mem_send(h2->session, &dropped) > 0, NOMEM);
    }
    check(h2, nghttp2_session_set_local_window_size(h2->session, NGHTTP2_FLAG_NONE, 0,
                                                    CONN_WINDOW_BYTES));
    send_frames(h2);
    return OK;
}

void h2_trust(struct h2 *h2) {
    h2->guard.is_trusted = true;
    h2->conn->limits.backlog_bytes_max = BACKLOG_BYTES_TRUSTED;
}

void h2_close(struct h2 *h2) {
    for (struct h2_stream *at = h2->streams, *next = NULL; at != NULL; at = next) {
        next = at->next;
        free_stream(h2, at);
    }
    nghttp2_session_del(h2->session);
    h2->session = NULL;
}
