/* SPDX-License-Identifier: Apache-2.0 */
/* The generated service on a worker: how calls end, and how they wait for a write this node has not
 * heard of, or for acknowledgements. */
#include "kms_fixture.h"

static void test_answers_and_failures(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 1000);
    struct rpc_call call;
    start_get(&w, &call, stranger, 0);
    expect_failed(&call, STATUS_NOT_FOUND);
    assert_false(call.details.has_stamp);
    fixture_put_text(&w.f, "k", "hello");
    start_get(&w, &call, stranger, 0);
    assert_int_equal(call.answered_count, 1);
    assert_int_equal(call.value_len, 5);
    assert_memory_equal(call.value, "hello", 5);
    assert_int_equal(w.posted_count, 0);
    close_worker(&w);
}

/* Nothing comes: after the wait the answer says so. */
static void test_wait_ends_with_may_miss(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 1);
    fixture_put_text(&w.f, "k", "v");
    struct rpc_call calls[2];
    start_get(&w, &calls[0], stranger, FIXTURE_NOW_MS << 16);
    start_get(&w, &calls[1], stranger, (FIXTURE_NOW_MS << 16) + 5);
    assert_int_equal(calls[0].answered_count + calls[1].answered_count, 0);
    assert_non_null(calls[0].end_cb);
    run_until_over(&w, &calls[1]);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(calls[i].answered_count, 1);
        assert_true(calls[i].may_miss);
        assert_null(calls[i].end_cb);
    }
    close_worker(&w);
}

/* What the reader has seen becomes known: it is answered then, without may_miss. */
static void test_wait_ends_when_the_write_is_known(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 60000);
    fixture_put_text(&w.f, "k", "v");
    uint8_t own[STORE_WRITER_BYTES];
    state_store_writer(w.f.shared.kv, own);
    struct rpc_call known;
    struct rpc_call unknown;
    uint64_t hlc = (FIXTURE_NOW_MS + 1000) << 16;
    start_get(&w, &known, own, hlc);
    start_get(&w, &unknown, stranger, hlc);
    assert_int_equal(known.answered_count + unknown.answered_count, 0);
    write_after(&w, hlc);
    write_after(&w, hlc);
    assert_int_equal(w.posted_count, 1); /* One signal for many changes. */
    run_posted(&w);
    assert_int_equal(known.answered_count, 1);
    assert_false(known.may_miss);
    assert_int_equal(unknown.answered_count, 0);
    write_after(&w, hlc);
    assert_int_equal(w.posted_count, 1); /* The change ends no wait. */
    unknown.end_cb(unknown.end_ctx);
    write_after(&w, hlc);
    assert_int_equal(w.posted_count, 1); /* Nobody waits any more. */
    close_worker(&w);
}

static void test_ended_calls_are_forgotten(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 1);
    struct rpc_call calls[3];
    for (size_t i = 0; i < 3; i++) {
        start_get(&w, &calls[i], stranger, FIXTURE_NOW_MS << 16);
    }
    calls[0].end_cb(calls[0].end_ctx);
    calls[1].end_cb(calls[1].end_ctx);
    run_until_over(&w, &calls[2]);
    expect_failed(&calls[2], STATUS_NOT_FOUND);
    assert_true(calls[2].details.may_miss);
    assert_int_equal(calls[0].failed_count + calls[1].failed_count, 0);
    close_worker(&w);
}

static void test_no_waiting_configured(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 0);
    struct rpc_call call;
    start_get(&w, &call, stranger, FIXTURE_NOW_MS << 16);
    assert_int_equal(call.failed_count, 1);
    assert_true(call.details.may_miss);
    close_worker(&w);
}

/* The wait ends in time for the answer: a caller that was never answered would show the same again
 * with each call. */
static void test_wait_ends_before_the_deadline(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 60000);
    struct store_stamp stamp = { .hlc = FIXTURE_NOW_MS << 16 };
    memcpy(stamp.writer, stranger, sizeof(stamp.writer));
    struct rpc_call call;
    start_get_within(&w, &call, &stamp, DISPATCH_ANSWER_MARGIN_MIN_MS + 1);
    assert_int_equal(call.failed_count, 0);
    run_until_over(&w, &call);
    expect_failed(&call, STATUS_NOT_FOUND);
    assert_true(call.details.may_miss);
    start_get_within(&w, &call, &stamp, DISPATCH_ANSWER_MARGIN_MIN_MS); /* No time to wait. */
    assert_int_equal(call.failed_count, 1);
    assert_true(call.details.may_miss);
    close_worker(&w);
}

static void test_waiting_is_bounded(void **state) {
    (void)state;
    struct worker w;
    open_worker(&w, 60000);
    struct rpc_call *calls = calloc(DISPATCH_WAIT_COUNT_MAX + 1, sizeof(*calls));
    assert_non_null(calls);
    for (size_t i = 0; i <= DISPATCH_WAIT_COUNT_MAX; i++) {
        start_get(&w, &calls[i], stranger, FIXTURE_NOW_MS << 16);
    }
    assert_int_equal(calls[DISPATCH_WAIT_COUNT_MAX - 1].failed_count, 0);
    assert_int_equal(calls[DISPATCH_WAIT_COUNT_MAX].failed_count, 1);
    assert_true(calls[DISPATCH_WAIT_COUNT_MAX].details.may_miss);
    for (size_t i = 0; i < DISPATCH_WAIT_COUNT_MAX; i++) {
        calls[i].end_cb(calls[i].end_ctx);
    }
    free(calls);
    close_worker(&w);
}

/* Also in what they hold together, of which each takes with it what it has brought. */
static void test_waiting_bytes_are_bounded(void **state) {
    (void)state;
    struct worker w;
    struct rpc_call calls[2];
    struct rpc_call other;
    open_worker(&w, 60000);
    w.held_bytes = DISPATCH_WAIT_BYTES_MAX / 2;
    for (unsigned round = 0; round < 3; round++) {
        for (size_t i = 0; i < 2; i++) {
            start_get(&w, &calls[i], stranger, FIXTURE_NOW_MS << 16);
            assert_int_equal(calls[i].failed_count, 0);
            calls[i].held_bytes++; /* What is taken later is not counted. */
        }
        w.held_bytes = 1;
        start_get(&w, &other, stranger, FIXTURE_NOW_MS << 16);
        assert_int_equal(other.failed_count, 1);
        assert_true(other.details.may_miss);
        w.held_bytes = DISPATCH_WAIT_BYTES_MAX / 2;
        calls[0].end_cb(calls[0].end_ctx);
        calls[1].end_cb(calls[1].end_ctx);
    }
    w.held_bytes = DISPATCH_WAIT_BYTES_MAX + 1;
    start_get(&w, &other, stranger, FIXTURE_NOW_MS << 16);
    assert_int_equal(other.failed_count, 1);
    w.held_bytes = DISPATCH_WAIT_BYTES_MAX;
    start_get(&w, &other, stranger, FIXTURE_NOW_MS << 16);
    assert_int_equal(other.failed_count, 0);
    other.end_cb(other.end_ctx);
    close_worker(&w);
}

static void start_put(struct worker *w, struct rpc_call *call, uint64_t timeout_ms) {
    static Novakms__V1__PutRequest in;
    novakms__v1__put_request__init(&in);
    in.key = fixture_text("k");
    in.value = fixture_text("v");
    in.durability = NOVAKMS__V1__DURABILITY__DURABILITY_ONE_PEER;
    begin_put(w, call, &in, timeout_ms);
}

/* The stamp of this node's latest write. */
static struct store_stamp latest_of(struct worker *w) {
    struct store_known_entry entries[16];
    struct store_known known;
    struct store_stamp stamp = STORE_STAMP_NONE;
    const struct store *store = state_store_lock(w->f.shared.kv);
    assert_ok(store_known_copy(store, entries, 16, &known));
    memcpy(stamp.writer, store_writer(store), sizeof(stamp.writer));
    state_store_unlock(w->f.shared.kv, false);
    for (size_t i = 0; i < known.count; i++) {
        if (memcmp(known.entries[i].writer, stamp.writer, sizeof(stamp.writer)) == 0) {
            stamp.hlc = known.entries[i].hlc;
        }
    }
    return stamp;
}

/* A write waits for its acknowledgement: that of a member ends the wait, and so does its
 * deadline. */
static void test_durability_wait(void **state) {
    (void)state;
    static struct worker w; /* Too large for a frame, beside three calls. */
    struct rpc_call acknowledged;
    struct rpc_call late;
    struct rpc_call hasty;
    open_worker(&w, 1000);
    fixture_set_members(&w.f, 1);
    start_put(&w, &acknowledged, 60000);
    assert_false(is_over(&acknowledged));
    assert_true(acknowledged.is_executed);
    const struct store_stamp stamp = latest_of(&w);
    assert_true(acknowledged.done.has_stamp); /* Net may end it while it waits. */
    assert_int_equal(acknowledged.done.stamp_hlc, stamp.hlc);
    assert_int_equal(w.posted_count, 0);
    (void)fixture_pull(&w.f, 1, &stamp);
    assert_int_equal(w.posted_count, 1);
    run_posted(&w);
    assert_int_equal(acknowledged.answered_count, 1);
    start_put(&w, &late, DISPATCH_ANSWER_MARGIN_MIN_MS + 1);
    run_until_over(&w, &late);
    expect_failed(&late, STATUS_DEADLINE_EXCEEDED);
    assert_true(late.details.has_stamp);
    start_put(&w, &hasty, DISPATCH_ANSWER_MARGIN_MIN_MS); /* No time to wait at all. */
    expect_failed(&hasty, STATUS_DEADLINE_EXCEEDED);
    assert_int_equal(w.f.durability_stats.failed_count, 1);
    close_worker(&w);
}

/* ---- Writes that wait for what their caller showed ---- */

#define OWN_HLC (FIXTURE_NOW_MS << 16)

/* A put whose caller has written elsewhere, as a writer that this node has not heard of. What it
 * has seen is known here. */
struct roaming_put {
    Novakms__V1__PutRequest in;
    Novakms__V1__Stamp seen;
    Novakms__V1__Stamp wrote;
    uint8_t known_writer[STORE_WRITER_BYTES];
    struct rpc_call call;
};

static void open_roaming(struct worker *w, uint64_t read_wait_ms) {
    open_worker(w, read_wait_ms);
    write_after(w, OWN_HLC + 7);
}

static void start_roaming_put(struct worker *w, struct roaming_put *p, uint64_t timeout_ms,
                              Novakms__V1__Durability durability) {
    state_store_writer(w->f.shared.kv, p->known_writer);
    novakms__v1__stamp__init(&p->seen);
    p->seen.hlc = OWN_HLC + 7;
    p->seen.writer = fixture_bytes(p->known_writer, STORE_WRITER_BYTES);
    novakms__v1__stamp__init(&p->wrote);
    p->wrote.hlc = OWN_HLC;
    p->wrote.writer = fixture_bytes(stranger, STORE_WRITER_BYTES);
    novakms__v1__put_request__init(&p->in);
    p->in.key = fixture_text("k");
    p->in.value = fixture_text("v");
    p->in.durability = durability;
    p->in.seen = &p->seen;
    p->in.wrote = &p->wrote;
    begin_put(w, &p->call, &p->in, timeout_ms);
}

/* The vector of the node where that caller wrote arrives. */
static void learn(struct worker *w) {
    struct store_known_entry entry = { .hlc = OWN_HLC };
    memcpy(entry.writer, stranger, sizeof(entry.writer));
    const struct store_known known = { &entry, 1, 0 };
    assert_ok(store_join_known(state_store_lock(w->f.shared.kv), &known, FIXTURE_NOW_MS));
    state_store_unlock(w->f.shared.kv, true);
}

static void learn_and_run(struct worker *w) {
    learn(w);
    run_posted(w);
}

static bool holds_k(struct worker *w) {
    struct store_record record;
    const struct store *store = state_store_lock(w->f.shared.kv);
    struct rc rc = store_get(store, 7, SPAN_LIT("k"), FIXTURE_NOW_MS, &record);
    state_store_unlock(w->f.shared.kv, false);
    return rc.err == E_OK;
}

#define LOCAL NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL
#define ONE_PEER NOVAKMS__V1__DURABILITY__DURABILITY_ONE_PEER

static void test_put_waits_for_its_callers_write(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 120000, LOCAL);
    assert_false(is_over(&p.call));
    assert_false(p.call.is_executed);
    assert_false(holds_k(&w));
    assert_int_equal(w.posted_count, 0);
    learn(&w);
    assert_int_equal(w.posted_count, 1);
    run_posted(&w);
    assert_int_equal(p.call.answered_count, 1);
    assert_int_equal(p.call.recheck_count, 1);
    assert_false(p.call.may_miss);
    assert_true(p.call.details.stamp_hlc > OWN_HLC + 7);
    assert_true(holds_k(&w));
    start_roaming_put(&w, &p, 120000, LOCAL); /* Now it is known. */
    assert_int_equal(p.call.answered_count, 1);
    assert_int_equal(p.call.recheck_count, 0);
    close_worker(&w);
}

/* Half of its time at most, so that the write is made all the same. */
static void test_put_goes_on_without_its_callers_write(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 2, LOCAL);
    assert_int_equal(p.call.answered_count, 0);
    run_until_over(&w, &p.call);
    assert_true(p.call.may_miss);
    assert_true(p.call.details.stamp_hlc > OWN_HLC + 7);
    assert_true(holds_k(&w));
    start_roaming_put(&w, &p, 1, LOCAL); /* No time to wait at all. */
    assert_int_equal(p.call.answered_count, 1);
    assert_true(p.call.may_miss);
    close_worker(&w);
}

/* First for what its caller has written, then for acknowledgements. */
static void test_put_waits_twice(void **state) {
    (void)state;
    static struct worker w; /* Too large for this stack frame. */
    struct roaming_put p;
    open_roaming(&w, 60000);
    fixture_set_members(&w.f, 1);
    w.posted_count = 0;
    start_roaming_put(&w, &p, 120000, ONE_PEER);
    learn_and_run(&w);
    assert_false(is_over(&p.call));
    assert_true(p.call.is_executed);
    assert_true(holds_k(&w));
    const struct store_stamp stamp = latest_of(&w);
    (void)fixture_pull(&w.f, 1, &stamp);
    run_posted(&w);
    assert_int_equal(p.call.answered_count, 1);
    assert_false(p.call.may_miss);
    assert_int_equal(p.call.details.stamp_hlc, stamp.hlc);
    close_worker(&w);
}

/* That nothing may be waited for does not end the wait for acknowledgements. */
static void test_no_wait_but_for_acknowledgements(void **state) {
    (void)state;
    static struct worker w; /* Too large for this stack frame. */
    struct roaming_put p;
    open_roaming(&w, 0);
    fixture_set_members(&w.f, 1);
    start_roaming_put(&w, &p, 120000, ONE_PEER);
    assert_false(is_over(&p.call));
    assert_true(p.call.is_executed);
    assert_true(p.call.done.may_miss);
    const struct store_stamp stamp = latest_of(&w);
    (void)fixture_pull(&w.f, 1, &stamp);
    run_posted(&w);
    assert_int_equal(p.call.answered_count, 1);
    assert_true(p.call.may_miss);
    close_worker(&w);
}

/* Without acknowledgement too it says that it went on without the caller's write. */
static void test_failure_says_may_miss(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    open_roaming(&w, 0);
    fixture_set_members(&w.f, 1);
    start_roaming_put(&w, &p, DISPATCH_ANSWER_MARGIN_MIN_MS, ONE_PEER);
    expect_failed(&p.call, STATUS_DEADLINE_EXCEEDED);
    assert_true(p.call.details.has_stamp);
    assert_true(p.call.details.may_miss);
    close_worker(&w);
}

/* Its caller may have lost its permission, or its app, while it waited: nothing is written then. */
static void test_waiting_put_is_checked_again(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 120000, LOCAL);
    p.call.is_refused = true;
    learn_and_run(&w);
    expect_failed(&p.call, STATUS_PERMISSION_DENIED);
    assert_false(holds_k(&w));
    close_worker(&w);
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 120000, LOCAL);
    w.f.caller.app_id = 8;
    learn_and_run(&w);
    expect_failed(&p.call, STATUS_ABORTED);
    assert_false(holds_k(&w));
    close_worker(&w);
}

/* The members may have fetched all already: what is written then would end with the node. A read
 * may still be answered. */
static void test_waiting_put_is_not_made_while_handing_over(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    struct rpc_call read;
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 120000, LOCAL);
    start_get(&w, &read, stranger, OWN_HLC);
    state_readiness_hand_over(&w.f.readiness);
    learn_and_run(&w);
    expect_failed(&p.call, STATUS_UNAVAILABLE);
    assert_false(p.call.is_executed);
    assert_false(holds_k(&w));
    expect_failed(&read, STATUS_NOT_FOUND);
    close_worker(&w);
}

/* Memory may be out before the write or after it. UNAVAILABLE says that nothing was done. */
static void test_put_without_memory_says_what_was_done(void **state) {
    (void)state;
    unsigned unavailable_count = 0;
    unsigned unknown_count = 0;
    for (size_t spare_bytes = 0; spare_bytes < 256; spare_bytes += 16) {
        struct worker w;
        struct rpc_call call;
        Novakms__V1__PutRequest in = NOVAKMS__V1__PUT_REQUEST__INIT;
        open_worker(&w, 1000);
        in.key = fixture_text("k");
        in.value = fixture_text("v");
        w.f.arena.bytes_max = w.f.arena.used_bytes + spare_bytes;
        begin_put(&w, &call, &in, 1000);
        assert_int_equal(call.answered_count + call.failed_count, 1);
        assert_int_equal(holds_k(&w), call.why.code != STATUS_UNAVAILABLE);
        assert_int_equal(call.details.has_stamp, call.why.code == STATUS_UNKNOWN);
        unavailable_count += call.why.code == STATUS_UNAVAILABLE;
        unknown_count += call.why.code == STATUS_UNKNOWN;
        close_worker(&w);
    }
    assert_true(unavailable_count > 0);
    assert_true(unknown_count > 0);
}

/* One that ends while it waits is not made. */
static void test_ended_put_is_not_made(void **state) {
    (void)state;
    struct worker w;
    struct roaming_put p;
    open_roaming(&w, 60000);
    start_roaming_put(&w, &p, 120000, LOCAL);
    p.call.end_cb(p.call.end_ctx);
    learn(&w);
    assert_int_equal(w.posted_count, 0);
    assert_false(is_over(&p.call));
    assert_false(holds_k(&w));
    close_worker(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_answers_and_failures),
        cmocka_unit_test(test_durability_wait),
        cmocka_unit_test(test_wait_ends_with_may_miss),
        cmocka_unit_test(test_wait_ends_when_the_write_is_known),
        cmocka_unit_test(test_ended_calls_are_forgotten),
        cmocka_unit_test(test_no_waiting_configured),
        cmocka_unit_test(test_wait_ends_before_the_deadline),
        cmocka_unit_test(test_waiting_is_bounded),
        cmocka_unit_test(test_waiting_bytes_are_bounded),
        cmocka_unit_test(test_put_waits_for_its_callers_write),
        cmocka_unit_test(test_put_goes_on_without_its_callers_write),
        cmocka_unit_test(test_put_waits_twice),
        cmocka_unit_test(test_no_wait_but_for_acknowledgements),
        cmocka_unit_test(test_failure_says_may_miss),
        cmocka_unit_test(test_waiting_put_is_checked_again),
        cmocka_unit_test(test_waiting_put_is_not_made_while_handing_over),
        cmocka_unit_test(test_put_without_memory_says_what_was_done),
        cmocka_unit_test(test_ended_put_is_not_made),
    };
    return cmocka_run_group_tests_name("dispatch_run", tests, NULL, NULL);
}
