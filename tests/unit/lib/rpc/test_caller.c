/* SPDX-License-Identifier: Apache-2.0 */
/* Calls without a connection: judged, answered, refused and ended like those of one. Everything here
 * runs on the plain port's worker, as its owner's code does. */
#include "plain_fixture.h"

#define CALL_COUNT_MAX (RPC_CALLS_IN_FLIGHT_MAX + 1u)

/* What an owner was told. */
struct owner {
    struct rpc_caller *caller;
    unsigned judged_count;
    struct status judged;
    atomic_uint ended_count; /* The test waits for it. */
    struct status why;       /* Of the last call. */
    bool has_details;
    struct rpc_error_details details;
    uint8_t key[64]; /* Of an answered derivation. */
    size_t key_len;
    bool closes_when_judged;
    bool closes_when_ended;
    bool calls_again; /* From within the answer. */
};

static struct owner owner;
static const struct wallet wallet = { { 7 } };

static void derive(const char *path);

static void ended(void *ctx, const ProtobufCMessage *answer, const struct status *why,
                  const struct rpc_error_details *details) {
    struct owner *o = ctx;
    assert_int_equal(answer != NULL, why->code == STATUS_OK);
    o->ended_count++;
    o->why = *why;
    o->has_details = details != NULL;
    if (details != NULL) {
        o->details = *details;
    }
    if (answer != NULL && answer->descriptor == &novakms__v1__derive_response__descriptor) {
        const Novakms__V1__DeriveResponse *out = (const void *)answer;
        o->key_len = out->key.len;
        memcpy(o->key, out->key.data, out->key.len);
    }
    if (o->calls_again) {
        o->calls_again = false;
        derive("again");
    }
    if (o->closes_when_ended) {
        rpc_caller_close(&o->caller);
    }
}

static void judged(void *ctx, const struct status *why) {
    struct owner *o = ctx;
    o->judged_count++;
    o->judged = *why;
    if (o->closes_when_judged) {
        rpc_caller_close(&o->caller);
    }
}

/* ---- On the worker ---- */

static void open_caller(struct rpc_worker *w) {
    static const struct rpc_caller_ops ops = { .judged = judged };
    assert_ok(rpc_caller_open(&owner.caller, w->server, &wallet, &ops, &owner));
    assert_int_equal(owner.judged_count, 0); /* Not inside. */
}

static void close_caller(struct rpc_worker *w) {
    (void)w;
    rpc_caller_close(&owner.caller);
    rpc_caller_close(&owner.caller);
}

static void nothing(struct rpc_worker *w) {
    (void)w;
}

static void call(unsigned method_idx, const ProtobufCMessage *request, uint32_t timeout_ms) {
    const struct rpc_caller_call how = { .service = &novakms__v1__kms_service__descriptor,
                                         .method_idx = method_idx,
                                         .request = request,
                                         .timeout_ms = timeout_ms,
                                         .answer_bytes_max = 100,
                                         .ended = ended,
                                         .ctx = &owner };
    rpc_caller_call(owner.caller, &how);
}

static unsigned method_idx_of(const char *name) {
    const ProtobufCServiceDescriptor *service = &novakms__v1__kms_service__descriptor;
    return (unsigned)(protobuf_c_service_descriptor_get_method_by_name(service, name) -
                      service->methods);
}

static void derive_bytes(const char *path, uint32_t length) {
    uint8_t text[16];
    Novakms__V1__DeriveRequest request = NOVAKMS__V1__DERIVE_REQUEST__INIT;
    request.path = (ProtobufCBinaryData){ strlen(path), text };
    memcpy(text, path, strlen(path));
    request.length = length;
    call(method_idx_of("Derive"), &request.base, 0);
}

static void derive(const char *path) {
    derive_bytes(path, 0);
}

/* Requests are lent until the call has ended. */
static Novakms__V1__GetRequest get_request = NOVAKMS__V1__GET_REQUEST__INIT;
static uint8_t get_key[16];

static void get(const char *key, uint32_t timeout_ms) {
    get_request.key = (ProtobufCBinaryData){ strlen(key), get_key };
    memcpy(get_key, key, strlen(key));
    call(method_idx_of("Get"), &get_request.base, timeout_ms);
}

static void derive_one(struct rpc_worker *w) {
    (void)w;
    derive("one");
}
static void derive_too_much(struct rpc_worker *w) {
    (void)w;
    derive_bytes("", 100);
}
static void hold_one(struct rpc_worker *w) {
    (void)w;
    get("hold", 300000);
}
static void hold_briefly(struct rpc_worker *w) {
    (void)w;
    get("hold", 1);
}
static void write_one(struct rpc_worker *w) {
    (void)w;
    get("write", 300000);
}
static void release_held(struct rpc_worker *w) {
    (void)w;
    fixture_release_all(&the_fixture);
}
/* The others end while this one is invoked. */
static void release_by_call(struct rpc_worker *w) {
    (void)w;
    get("release", 0);
}
static void hold_all(struct rpc_worker *w) {
    (void)w;
    for (size_t i = 0; i < RPC_CALLS_IN_FLIGHT_MAX; i++) {
        get("hold", 300000);
    }
}

/* ---- The tests ---- */

static struct fixture *setup(void) {
    memset(&owner, 0, sizeof(owner));
    fixture_start(&the_fixture, (struct rpc_server_cfg){ 0 });
    return &the_fixture;
}

static void admit_one(struct fixture *f) {
    on_plain_worker(f, open_caller);
    on_plain_worker(f, nothing); /* Mail keeps its order. */
    assert_int_equal(owner.judged_count, 1);
    assert_int_equal(owner.judged.code, STATUS_OK);
    assert_ptr_equal(rpc_caller_context(owner.caller), f);
}

static void finish(struct fixture *f, unsigned closed_count) {
    on_plain_worker(f, close_caller);
    on_plain_worker(f, nothing);
    assert_int_equal(atomic_load(&f->closed_count), closed_count);
    fixture_stop(f);
}

static void test_call(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    owner.calls_again = true;
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.ended_count, 2);
    assert_int_equal(owner.why.code, STATUS_OK);
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.key_len, 3);
    assert_memory_equal(owner.key, "one", 3);
    on_plain_worker(f, derive_too_much); /* Packed, it has more than the 100 bytes asked for. */
    assert_int_equal(owner.why.code, STATUS_RESOURCE_EXHAUSTED);
    static struct rpc_stats stats; /* Too large for the stack. */
    rpc_server_stats(f->server, &stats);
    uint64_t counts[2] = { 0 };
    for (size_t i = 0; i < stats.method_count; i++) {
        counts[0] += stats.methods[i].count[STATUS_OK];
        counts[1] += stats.methods[i].count[STATUS_RESOURCE_EXHAUSTED];
    }
    assert_int_equal(counts[0], 3);
    assert_int_equal(counts[1], 1);
    finish(f, 1);
}

static void test_later(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_one);
    assert_int_equal(owner.ended_count, 0);
    on_plain_worker(f, release_held);
    assert_int_equal(owner.ended_count, 1);
    assert_int_equal(owner.why.code, STATUS_OK);
    on_plain_worker(f, hold_briefly);
    while (owner.ended_count < 2) {
        on_plain_worker(f, nothing);
    }
    on_plain_worker(f, nothing); /* It has told the rest, too. */
    assert_int_equal(owner.why.code, STATUS_DEADLINE_EXCEEDED);
    assert_int_equal(atomic_load(&f->ended_count), 1); /* Its service was told. */
    finish(f, 1);
}

static void test_refused(void **state) {
    (void)state;
    struct fixture *f = setup();
    atomic_store(&f->refuses_admission, true);
    on_plain_worker(f, open_caller);
    on_plain_worker(f, derive_one); /* Comes after its judgement. */
    assert_int_equal(owner.judged_count, 1);
    assert_int_equal(owner.judged.code, STATUS_PERMISSION_DENIED);
    assert_int_equal(owner.ended_count, 1);
    assert_int_equal(owner.why.code, STATUS_PERMISSION_DENIED);
    finish(f, 1);
}

static void refuse_later(struct rpc_worker *w) {
    (void)w;
    struct status why;
    status_set(&why, STATUS_PERMISSION_DENIED, "%s", "revoked");
    rpc_session_refuse((struct rpc_session *)(void *)owner.caller, &why);
}

/* Calls in progress end without an answer, and the owner is told once more. */
static void test_revoked(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_one);
    on_plain_worker(f, refuse_later);
    on_plain_worker(f, nothing);
    assert_int_equal(owner.judged_count, 2);
    assert_int_equal(owner.judged.code, STATUS_PERMISSION_DENIED);
    assert_int_equal(owner.ended_count, 0);
    assert_int_equal(atomic_load(&f->ended_count), 1);
    finish(f, 1);
}

/* As the authority says before each call, and before a late answer. */
static void test_checked(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_one);
    on_plain_worker(f, write_one);
    atomic_store(&f->refuses_calls, true);
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.why.code, STATUS_RESOURCE_EXHAUSTED);
    assert_int_equal(owner.details.retry_after_ms, 1234);
    atomic_store(&f->refuses_rechecks, true);
    on_plain_worker(f, release_held);
    assert_int_equal(owner.ended_count, 3);
    assert_int_equal(owner.why.code, STATUS_RESOURCE_EXHAUSTED);
    finish(f, 1);
}

static void test_closed_with_calls(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_one);
    on_plain_worker(f, hold_one);
    on_plain_worker(f, close_caller);
    assert_int_equal(owner.ended_count, 0);
    assert_int_equal(atomic_load(&f->ended_count), 2);
    finish(f, 1);
}

/* Before it was judged, and when it is told so. */
static void test_closed_early(void **state) {
    (void)state;
    struct fixture *f = setup();
    atomic_store(&f->admits_later, true);
    on_plain_worker(f, open_caller);
    on_plain_worker(f, close_caller);
    assert_int_equal(atomic_load(&f->closed_count), 1);
    atomic_store(&f->admits_later, false);
    owner.closes_when_judged = true;
    on_plain_worker(f, open_caller);
    on_plain_worker(f, nothing);
    assert_int_equal(owner.judged_count, 1);
    assert_null(owner.caller);
    finish(f, 2);
}

/* From within an answer, at once or late, and while another call of it is being invoked. */
static void test_closed_in_answer(void **state) {
    (void)state;
    struct fixture *f = setup();
    owner.closes_when_ended = true;
    void (*const ways[])(struct rpc_worker * w) = { derive_one, release_held, release_by_call };
    for (unsigned i = 0; i < 3; i++) {
        owner.judged_count = 0;
        on_plain_worker(f, open_caller);
        on_plain_worker(f, hold_one);
        on_plain_worker(f, hold_one);
        owner.ended_count = 0;
        on_plain_worker(f, ways[i]);
        assert_int_equal(owner.ended_count, 1);
        assert_null(owner.caller);
        assert_int_equal(atomic_load(&f->closed_count), i + 1);
        f->held_count = 0;
    }
    finish(f, 3);
}

static void test_call_count(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_all);
    assert_int_equal(owner.ended_count, 0);
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.why.code, STATUS_RESOURCE_EXHAUSTED);
    on_plain_worker(f, release_held);
    assert_int_equal(owner.ended_count, CALL_COUNT_MAX);
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.why.code, STATUS_OK);
    finish(f, 1);
}

static void on_drained(void *ctx) {
    (void)sem_post(&((struct fixture *)ctx)->drained);
}

static void test_drain(void **state) {
    (void)state;
    struct fixture *f = setup();
    admit_one(f);
    on_plain_worker(f, hold_one);
    rpc_server_drain(f->server, 60000, on_drained, f);
    on_plain_worker(f, derive_one);
    assert_int_equal(owner.why.code, STATUS_UNAVAILABLE);
    assert_int_equal(sem_trywait(&f->drained), -1);
    on_plain_worker(f, release_held);
    assert_int_equal(owner.ended_count, 2);
    assert_int_equal(owner.why.code, STATUS_OK);
    assert_int_equal(sem_wait(&f->drained), 0);
    finish(f, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_call),         cmocka_unit_test(test_later),
        cmocka_unit_test(test_refused),      cmocka_unit_test(test_revoked),
        cmocka_unit_test(test_checked),      cmocka_unit_test(test_closed_with_calls),
        cmocka_unit_test(test_closed_early), cmocka_unit_test(test_closed_in_answer),
        cmocka_unit_test(test_call_count),   cmocka_unit_test(test_drain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
