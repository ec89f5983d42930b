/* SPDX-License-Identifier: Apache-2.0 */
#include "talk.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>

#include "wire/frame.h"

#define TIMEOUT_MS 30000

static RC refused(struct span word) {
    (void)fprintf(stderr, "novakms-bench: the server says: %.*s\n", (int)word.len, word.ptr);
    return ERR(DENIED);
}

/* ---- The echo ---- */

static RC request_echo(const struct workload *w, uint64_t call_id, struct writer *out) {
    ENSURE(w->value_bytes >= sizeof(call_id), INVALID);
    ENSURE(w->value_bytes <= out->bytes - out->len, TOO_BIG);
    size_t end = out->len + w->value_bytes;
    TRY(write_u64(out, call_id));
    memset(out->ptr + out->len, 0x5a, end - out->len);
    out->len = end;
    return OK;
}

static RC response_echo(const struct workload *w, struct reader *in, uint64_t *call_id) {
    ENSURE(in->len >= w->value_bytes, AGAIN);
    struct span message = SPAN_EMPTY;
    TRY(read_span(in, w->value_bytes, &message));
    struct reader r = { message.ptr, message.len };
    return read_u64(&r, call_id);
}

/* ---- Frames ---- */

static RC request_frame(struct workload *w, uint64_t call_id, struct writer *out) {
    struct workload_call call;
    novakms_v1_FrameHeader header = { 0 };
    TRY(workload_next(w, &call));
    frame_set_request(&header, call_id, span_str(call.path + 1), TIMEOUT_MS);
    return frame_write(out, &header, call.message, FRAME_BYTES_MAX_DEFAULT);
}

/* A mixed load deletes what it reads, and lets values expire. */
static bool is_success(const struct workload *w, uint32_t code) {
    return code == STATUS_OK || (w->kind == WORKLOAD_MIXED && code == STATUS_NOT_FOUND);
}

static RC response_frame(const struct workload *w, struct reader *in, uint64_t *call_id) {
    struct frame frame;
    const char *why = NULL;
    TRY(frame_read(in, FRAME_BYTES_MAX_DEFAULT, &frame, &why));
    struct status status = { 0 };
    if (frame.header.which_kind == novakms_v1_FrameHeader_goaway_tag) {
        frame_get_reason(&frame.header.kind.goaway, &status);
        return refused(span_str(status.text));
    }
    ENSURE(frame.header.which_kind == novakms_v1_FrameHeader_response_tag, MALFORMED);
    *call_id = frame.header.kind.response.call_id;
    if (!is_success(w, frame.header.kind.response.status)) {
        frame_get_status(&frame.header.kind.response, &status);
        return refused(span_str(status.text));
    }
    return OK;
}

/* ---- Redis ---- */

static RC write_redis_text(struct writer *out, struct span text) {
    char head[32];
    (void)snprintf(head, sizeof(head), "$%zu\r\n", text.len);
    TRY(write_span(out, span_str(head)));
    TRY(write_span(out, text));
    return write_span(out, SPAN_LIT("\r\n"));
}

static RC request_redis(struct workload *w, struct writer *out) {
    static const uint8_t value[WORKLOAD_VALUE_BYTES_MAX];
    const bool is_get = w->kind == WORKLOAD_GET;
    char key[WORKLOAD_KEY_BYTES];
    ENSURE(w->value_bytes <= sizeof(value), TOO_BIG);
    workload_key(w, w->sequence++, key);
    TRY(write_span(out, span_str(is_get ? "*2\r\n$3\r\nGET\r\n" : "*3\r\n$3\r\nSET\r\n")));
    TRY(write_redis_text(out, span_str(key)));
    return is_get ? OK : write_redis_text(out, (struct span){ value, w->value_bytes });
}

static RC response_redis(const struct workload *w, struct reader *in) {
    char want[32] = "+OK\r\n";
    size_t rest_len = 0;
    if (w->kind == WORKLOAD_GET) {
        (void)snprintf(want, sizeof(want), "$%zu\r\n", w->value_bytes);
        rest_len = w->value_bytes + 2;
    }
    const uint8_t *end = memchr(in->ptr, '\n', in->len);
    ENSURE(end != NULL, AGAIN);
    struct span line = { in->ptr, (size_t)(end - in->ptr) + 1 };
    if (!span_equal(line, span_str(want))) {
        return refused(line);
    }
    ENSURE(line.len + rest_len <= in->len, AGAIN);
    return read_span(in, line.len + rest_len, &line);
}

/* ---- gRPC ---- */

#define FIELD(name, value) \
    { (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), strlen(name), strlen(value), 0 }

/* NOLINTBEGIN(readability-function-size): nghttp2's parameters. */

static int on_field(nghttp2_session *session, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                    nghttp2_rcbuf *value, uint8_t flags, void *ctx) {
    struct talk *talk = ctx;
    const nghttp2_vec key = nghttp2_rcbuf_get_buf(name);
    const nghttp2_vec code = nghttp2_rcbuf_get_buf(value);
    (void)session;
    (void)flags;
    if (!span_equal((struct span){ key.base, key.len }, SPAN_LIT("grpc-status"))) {
        return 0;
    }
    if (!span_equal((struct span){ code.base, code.len }, SPAN_LIT("0"))) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    talk->answered_id = ((uint64_t)frame->hd.stream_id + 1) / 2;
    return NGHTTP2_ERR_PAUSE;
}

static ssize_t on_body(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t bytes,
                       uint32_t *flags, nghttp2_data_source *source, void *ctx) {
    struct talk *talk = ctx;
    struct writer w = { out, 0, bytes };
    (void)session;
    (void)stream_id;
    (void)source;
    if (write_u8(&w, 0).err != E_OK || write_u32(&w, (uint32_t)talk->body.len).err != E_OK ||
        write_span(&w, talk->body).err != E_OK) {
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    talk->body = SPAN_EMPTY;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)w.len;
}

/* NOLINTEND(readability-function-size) */

static RC begin_grpc(struct talk *talk) {
    nghttp2_session_callbacks *callbacks = NULL;
    ENSURE(nghttp2_session_callbacks_new(&callbacks) == 0, NOMEM);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_field);
    int ret = nghttp2_session_client_new(&talk->grpc, callbacks, talk);
    nghttp2_session_callbacks_del(callbacks);
    ENSURE(ret == 0 && nghttp2_submit_settings(talk->grpc, 0, NULL, 0) == 0, NOMEM);
    return OK;
}

/* With what else is due: acknowledgements, and room for more answers. */
static RC request_grpc(struct talk *talk, struct workload *w, struct writer *out) {
    struct workload_call call;
    TRY(talk->grpc == NULL ? begin_grpc(talk) : OK);
    TRY(workload_next(w, &call));
    const nghttp2_nv fields[] = {
        FIELD(":method", "POST"),
        FIELD(":scheme", workload_is_etcd(w->kind) ? "http" : "https"),
        FIELD(":path", call.path),
        FIELD(":authority", "localhost"),
        FIELD("content-type", "application/grpc"),
        FIELD("te", "trailers"),
        FIELD("grpc-timeout", "30S"),
    };
    const nghttp2_data_provider body = { .read_callback = on_body };
    talk->body = call.message;
    ENSURE(nghttp2_submit_request(talk->grpc, NULL, fields, sizeof(fields) / sizeof(fields[0]),
                                  &body, NULL) > 0,
           CLOSED);
    const uint8_t *bytes = NULL;
    ssize_t len = nghttp2_session_mem_send(talk->grpc, &bytes);
    while (len > 0) {
        TRY(write_span(out, (struct span){ bytes, (size_t)len }));
        len = nghttp2_session_mem_send(talk->grpc, &bytes);
    }
    ENSURE(len == 0 && talk->body.len == 0, QUOTA); /* A load stays within any server's windows. */
    return OK;
}

static RC response_grpc(struct talk *talk, struct reader *in, uint64_t *call_id) {
    struct span taken = SPAN_EMPTY;
    TRY(talk->grpc == NULL ? begin_grpc(talk) : OK);
    talk->answered_id = 0;
    ssize_t len = nghttp2_session_mem_recv(talk->grpc, in->ptr, in->len);
    if (len < 0) {
        return refused(SPAN_LIT("something else than grpc-status 0"));
    }
    TRY(read_span(in, (size_t)len, &taken));
    *call_id = talk->answered_id;
    return *call_id != 0 ? OK : ERR(AGAIN);
}

/* ---- Any of them ---- */

RC talk_request(struct talk *talk, struct workload *w, uint64_t call_id, struct writer *out) {
    switch (w->wire) {
    case WORKLOAD_ECHO:
        return request_echo(w, call_id, out);
    case WORKLOAD_REDIS:
        return request_redis(w, out);
    case WORKLOAD_GRPC:
        return request_grpc(talk, w, out);
    case WORKLOAD_FRAMES:
        break;
    }
    return request_frame(w, call_id, out);
}

RC talk_response(struct talk *talk, const struct workload *w, struct reader *in,
                 uint64_t *call_id) {
    switch (w->wire) {
    case WORKLOAD_ECHO:
        return response_echo(w, in, call_id);
    case WORKLOAD_REDIS:
        TRY(response_redis(w, in));
        *call_id = ++talk->answer_count;
        return OK;
    case WORKLOAD_GRPC:
        return response_grpc(talk, in, call_id);
    case WORKLOAD_FRAMES:
        break;
    }
    return response_frame(w, in, call_id);
}

void talk_close(struct talk *talk) {
    nghttp2_session_del(talk->grpc);
    *talk = (struct talk){ 0 };
}

size_t talk_message_bytes(const struct workload *w) {
    /* Call ids of three bytes, as most are in a run of seconds. */
    static uint8_t buf[WORKLOAD_REQUEST_BYTES_MAX];
    struct writer out = { buf, 0, sizeof(buf) };
    struct workload copy = *w;
    if (request_frame(&copy, 100000, &out).err != E_OK) {
        return 0;
    }
    /* An answer's frame, header and stamp take about this much beside its value. */
    static const size_t answer_overhead = 64;
    size_t answer = answer_overhead + (w->kind == WORKLOAD_GET ? w->value_bytes : 0);
    return out.len > answer ? out.len : answer;
}
