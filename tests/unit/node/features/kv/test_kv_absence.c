/* SPDX-License-Identifier: Apache-2.0 */
/* Calls that must be sure that a key holds nothing: they wait until the other members have been
 * asked. */
#include "kms_fixture.h"

static void start_sure_get(struct worker *w, struct rpc_call *call, uint64_t timeout_ms) {
    *call = (struct rpc_call){ .f = &w->f, .loop = &w->loop, .timeout_ms = timeout_ms };
    novakms__v1__get_request__init(&call->get);
    call->get.key = fixture_text("k");
    call->get.proven_absence = true;
    START(w->kms, KmsService_Get, get, &call->get, got_cb, call);
}

/* Another call's write, while some wait. */
static void put_meanwhile(struct worker *w, const char *key, const char *value) {
    Novakms__V1__PutRequest in = NOVAKMS__V1__PUT_REQUEST__INIT;
    struct rpc_call call;
    in.key = fixture_text(key);
    in.value = fixture_text(value);
    begin_put(w, &call, &in, 60000);
    assert_int_equal(call.answered_count, 1);
}

/* The members are pulled from, and tell nothing new. */
static void answer_members(struct worker *w) {
    struct store *store = state_store_lock(w->f.shared.kv);
    fixture_answer_pulls(&w->f, store);
    state_store_unlock(w->f.shared.kv, true);
    run_posted(w);
}

static void test_absence_alone(void **state) {
    (void)state;
    struct worker w;
    struct rpc_call call;
    open_worker(&w, 1000);
    start_sure_get(&w, &call, 60000);
    expect_failed(&call, STATUS_NOT_FOUND);
    fixture_set_members(&w.f, 1); /* What is on a quorum of two is here. */
    start_sure_get(&w, &call, 60000);
    expect_failed(&call, STATUS_NOT_FOUND);
    assert_int_equal(w.asked_count, 0);
    close_worker(&w);
}

static void test_absence_is_proven_first(void **state) {
    (void)state;
    struct worker w;
    struct rpc_call calls[3];
    open_worker(&w, 1000);
    fixture_set_members(&w.f, 2);
    start_sure_get(&w, &calls[0], 60000);
    start_sure_get(&w, &calls[1], 60000);
    assert_false(is_over(&calls[0]));
    assert_int_equal(w.asked_count, 2);
    put_meanwhile(&w, "other", "x"); /* A change that proves nothing. */
    assert_int_equal(w.posted_count, 0);
    assert_false(is_over(&calls[0]));
    answer_members(&w);
    expect_failed(&calls[0], STATUS_NOT_FOUND);
    expect_failed(&calls[1], STATUS_NOT_FOUND);
    start_sure_get(&w, &calls[0], 60000);
    put_meanwhile(&w, "k", "hello"); /* It was missing. */
    answer_members(&w);
    assert_int_equal(calls[0].answered_count, 1);
    assert_int_equal(calls[0].value_len, 5);
    start_sure_get(&w, &calls[2], 60000); /* What is there needs no proof. */
    assert_int_equal(calls[2].answered_count, 1);
    assert_int_equal(w.asked_count, 3);
    close_worker(&w);
}

static void test_absence_is_not_proven_in_time(void **state) {
    (void)state;
    struct worker w;
    struct rpc_call late;
    struct rpc_call hasty;
    open_worker(&w, 0); /* Whatever a read waits for its caller's writes. */
    fixture_set_members(&w.f, 2);
    start_sure_get(&w, &late, DISPATCH_ANSWER_MARGIN_MIN_MS + 1);
    assert_false(is_over(&late));
    run_until_over(&w, &late);
    expect_failed(&late, STATUS_UNAVAILABLE);
    assert_string_equal(late.why.text,
                        "the key has no value on this node, but only 0 of 1 members confirmed in "
                        "time that no write is missing");
    start_sure_get(&w, &hasty, DISPATCH_ANSWER_MARGIN_MIN_MS);
    expect_failed(&hasty, STATUS_UNAVAILABLE);
    close_worker(&w);
}

static void start_new_put(struct worker *w, Novakms__V1__PutRequest *in, struct rpc_call *call) {
    novakms__v1__put_request__init(in);
    in->key = fixture_text("k");
    in->value = fixture_text("mine");
    in->only_new = true;
    begin_put(w, call, in, 60000);
}

static void test_only_new_is_proven_first(void **state) {
    (void)state;
    struct worker w;
    Novakms__V1__PutRequest in[2];
    struct rpc_call calls[2];
    open_worker(&w, 1000);
    fixture_set_members(&w.f, 2);
    start_new_put(&w, &in[0], &calls[0]);
    assert_false(is_over(&calls[0]));
    assert_false(calls[0].is_executed);
    start_new_put(&w, &in[1], &calls[1]);
    answer_members(&w);
    assert_int_equal(calls[0].answered_count, 1);
    expect_failed(&calls[1], STATUS_ALREADY_EXISTS); /* One of them was the first. */
    start_new_put(&w, &in[1], &calls[1]);
    expect_failed(&calls[1], STATUS_ALREADY_EXISTS); /* At once. */
    close_worker(&w);
}

/* A write that others may have replaced meanwhile is not taken for the caller's own. */
static void test_same_is_proven_first(void **state) {
    (void)state;
    struct worker w;
    Novakms__V1__PutRequest in;
    struct rpc_call call;
    open_worker(&w, 1000);
    put_meanwhile(&w, "k", "mine");
    fixture_set_members(&w.f, 2);
    for (int is_replaced = 0; is_replaced < 2; is_replaced++) {
        start_new_put(&w, &in, &call);
        expect_failed(&call, STATUS_ALREADY_EXISTS);
        novakms__v1__put_request__init(&in);
        in.key = fixture_text("k");
        in.value = fixture_text("mine");
        in.only_new = true;
        in.or_same = true;
        begin_put(&w, &call, &in, 60000);
        assert_false(is_over(&call));
        if (is_replaced) {
            put_meanwhile(&w, "k", "theirs");
        }
        answer_members(&w);
        if (is_replaced) {
            expect_failed(&call, STATUS_ALREADY_EXISTS);
        } else {
            assert_int_equal(call.answered_count, 1);
        }
    }
    close_worker(&w);
}

static void deleted_cb(const Novakms__V1__DeleteResponse *out, void *closure_data) {
    struct rpc_call *call = closure_data;
    call->answered_count++;
    call->value[0] = out->existed ? 1 : 0;
}

static void test_delete_is_proven_first(void **state) {
    (void)state;
    struct worker w;
    struct rpc_call call;
    Novakms__V1__DeleteRequest in = NOVAKMS__V1__DELETE_REQUEST__INIT;
    open_worker(&w, 1000);
    fixture_set_members(&w.f, 2);
    in.key = fixture_text("k");
    in.proven_absence = true;
    for (uint8_t existed = 0; existed < 2; existed++) {
        call = (struct rpc_call){ .f = &w.f, .loop = &w.loop, .timeout_ms = 60000 };
        START(w.kms, KmsService_Delete, delete, &in, deleted_cb, &call);
        assert_false(is_over(&call));
        if (existed) {
            put_meanwhile(&w, "k", "missed");
        }
        answer_members(&w);
        assert_int_equal(call.answered_count, 1);
        assert_int_equal(call.value[0], existed);
    }
    close_worker(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_absence_alone),
        cmocka_unit_test(test_absence_is_proven_first),
        cmocka_unit_test(test_absence_is_not_proven_in_time),
        cmocka_unit_test(test_only_new_is_proven_first),
        cmocka_unit_test(test_same_is_proven_first),
        cmocka_unit_test(test_delete_is_proven_first),
    };
    return cmocka_run_group_tests_name("kv_absence", tests, NULL, NULL);
}
