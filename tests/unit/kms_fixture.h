/* SPDX-License-Identifier: Apache-2.0 */
/* The generated service on one worker; net's side of a call is played here. */
#pragma once

#include "service/kms.h"
#include "service_fixture.h"

struct rpc_call {
    struct fixture *f;
    Novakms__V1__GetRequest get; /* Of a Get. */
    uv_loop_t *loop;
    uint64_t timeout_ms;
    size_t held_bytes; /* Of its own; the arena is all calls'. */
    bool is_executed;
    struct rpc_error_details done; /* What net was told then. */
    bool is_refused;               /* At a recheck. */
    unsigned recheck_count;
    unsigned answered_count;
    unsigned failed_count;
    bool may_miss;
    uint8_t value[64];
    size_t value_len;
    struct status why;
    struct rpc_error_details details;
    void (*end_cb)(void *ctx);
    void *end_ctx;
};

void *rpc_call_context(const struct rpc_call *call) {
    return &call->f->caller;
}
struct arena *rpc_call_arena(struct rpc_call *call) {
    return &call->f->arena;
}
size_t rpc_call_held_bytes(const struct rpc_call *call) {
    return call->held_bytes;
}
size_t rpc_call_answer_bytes_max(const struct rpc_call *call) {
    (void)call;
    return FIXTURE_ANSWER_MAX;
}
void rpc_call_fail(struct rpc_call *call, const struct status *why,
                   const struct rpc_error_details *details) {
    call->failed_count++;
    call->why = *why;
    memset(&call->details, 0, sizeof(call->details));
    if (details != NULL) {
        call->details = *details;
    }
}
void rpc_call_on_end(struct rpc_call *call, void (*end_cb)(void *ctx), void *ctx) {
    call->end_cb = end_cb;
    call->end_ctx = ctx;
}
uv_loop_t *rpc_call_loop(const struct rpc_call *call) {
    return call->loop;
}
void rpc_call_set_executed(struct rpc_call *call, const struct rpc_error_details *details) {
    call->is_executed = true;
    call->done = *details;
}
void rpc_call_clear_executed(struct rpc_call *call) {
    call->is_executed = false;
}
bool rpc_call_recheck(struct rpc_call *call) {
    call->recheck_count++;
    if (call->is_refused) {
        struct status why;
        status_set(&why, STATUS_PERMISSION_DENIED, "no more");
        rpc_call_fail(call, &why, NULL);
    }
    return !call->is_refused;
}
uint64_t rpc_call_deadline_at_ms(const struct rpc_call *call) {
    return uv_now(call->loop) + call->timeout_ms;
}

struct worker {
    struct fixture f;
    uv_loop_t loop;
    uv_async_t alive; /* A worker's loop has handles; one without never runs a timer. */
    struct service_kms *kms;
    size_t held_bytes; /* Of the calls that start. */
    void (*posted)(void *arg);
    void *posted_arg;
    unsigned posted_count;
    unsigned asked_count;
};

static inline bool post(void *ctx, uint32_t worker_idx, void (*fn)(void *arg), void *arg) {
    struct worker *w = ctx;
    assert_int_equal(worker_idx, 3);
    w->posted = fn;
    w->posted_arg = arg;
    w->posted_count++;
    return true;
}

static inline void ask_members(void *ctx) {
    struct worker *w = ctx;
    w->asked_count++;
}

static inline void open_worker(struct worker *w, uint64_t read_wait_ms) {
    memset(w, 0, sizeof(*w));
    fixture_open(&w->f);
    w->f.shared.read_wait_ms = read_wait_ms;
    assert_int_equal(uv_loop_init(&w->loop), 0);
    assert_int_equal(uv_async_init(&w->loop, &w->alive, NULL), 0);
    const struct service_kms_cfg cfg = { .shared = &w->f.shared,
                                         .worker = { &w->loop, post, w, 3 },
                                         .ask_members = ask_members,
                                         .ctx = w };
    assert_ok(service_kms_init(&w->kms, &cfg));
}

static inline void close_worker(struct worker *w) {
    service_kms_stop(w->kms);
    service_kms_stop(w->kms);
    uv_close((uv_handle_t *)&w->alive, NULL);
    (void)uv_run(&w->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&w->loop), 0);
    service_kms_close(&w->kms);
    service_kms_close(&w->kms);
    fixture_close(&w->f);
}

static inline void got_cb(const Novakms__V1__GetResponse *out, void *closure_data) {
    struct rpc_call *call = closure_data;
    call->answered_count++;
    call->may_miss = out->may_miss;
    assert_true(out->value.len <= sizeof(call->value));
    memcpy(call->value, out->value.data, out->value.len);
    call->value_len = out->value.len;
}

/* Reads key "k" with a stamp of `writer` at the present. */
static inline void start_get_within(struct worker *w, struct rpc_call *call,
                                    const struct store_stamp *stamp, uint64_t timeout_ms) {
    *call = (struct rpc_call){
        .f = &w->f, .loop = &w->loop, .timeout_ms = timeout_ms, .held_bytes = w->held_bytes
    };
    Novakms__V1__Stamp *seen = arena_take(&w->f.arena, sizeof(*seen));
    assert_non_null(seen);
    novakms__v1__stamp__init(seen);
    seen->hlc = stamp->hlc;
    uint8_t *writer = arena_take(&w->f.arena, STORE_WRITER_BYTES);
    assert_non_null(writer);
    memcpy(writer, stamp->writer, STORE_WRITER_BYTES);
    seen->writer = fixture_bytes(writer, STORE_WRITER_BYTES);
    novakms__v1__get_request__init(&call->get);
    call->get.key = fixture_text("k");
    call->get.seen = stamp->hlc == 0 ? NULL : seen;
    novakms__v1__kms_service__get(service_kms_service(w->kms), &call->get, got_cb, call);
}

static inline void start_get(struct worker *w, struct rpc_call *call, const uint8_t *writer,
                             uint64_t hlc) {
    struct store_stamp stamp = { .hlc = hlc };
    memcpy(stamp.writer, writer, sizeof(stamp.writer));
    start_get_within(w, call, &stamp, 300000);
}

static const uint8_t stranger[STORE_WRITER_BYTES] = { 0xbb, 2 };

static inline bool is_over(const struct rpc_call *call) {
    assert_true(call->answered_count + call->failed_count <= 1);
    return call->answered_count + call->failed_count == 1;
}

/* Its wait ends with its time. */
static inline void run_until_over(struct worker *w, const struct rpc_call *call) {
    while (!is_over(call)) {
        (void)uv_run(&w->loop, UV_RUN_NOWAIT);
    }
}

/* What was posted happens: the calls that wait are looked at. */
static inline void run_posted(struct worker *w) {
    w->posted(w->posted_arg);
}

static inline void expect_failed(const struct rpc_call *call, enum status_code code) {
    assert_int_equal(call->failed_count, 1);
    assert_int_equal(call->why.code, code);
}

/* Our own writer stamps something after hlc, so that known covers its stamps up to there. */
static inline void write_after(struct worker *w, uint64_t hlc) {
    const struct store_write write = { .app_id = 7,
                                       .key = SPAN_LIT("other"),
                                       .sealed = SPAN_LIT("x"),
                                       .now_unix_ms = FIXTURE_NOW_MS,
                                       .seen = { .hlc = hlc } };
    struct store_written written;
    assert_ok(service_kv_put(w->f.shared.kv, &write, &written));
    assert_true(written.stamp.hlc > hlc);
}

static inline void put_cb(const Novakms__V1__PutResponse *out, void *closure_data) {
    struct rpc_call *call = closure_data;
    assert_non_null(out->stamp);
    assert_true(call->is_executed);
    assert_true(call->done.has_stamp);
    assert_int_equal(call->done.stamp_hlc, out->stamp->hlc);
    assert_memory_equal(call->done.stamp_writer, out->stamp->writer.data, STORE_WRITER_BYTES);
    assert_int_equal(call->done.may_miss, out->may_miss);
    call->answered_count++;
    call->may_miss = out->may_miss;
    call->details.stamp_hlc = out->stamp->hlc;
}

static inline void begin_put(struct worker *w, struct rpc_call *call,
                             const Novakms__V1__PutRequest *in, uint64_t timeout_ms) {
    *call = (struct rpc_call){
        .f = &w->f, .loop = &w->loop, .timeout_ms = timeout_ms, .held_bytes = w->held_bytes
    };
    novakms__v1__kms_service__put(service_kms_service(w->kms), in, put_cb, call);
}
