/* SPDX-License-Identifier: Apache-2.0 */
/* Reading through a slow light client. Time is simulated: each request advances the test's clock by what it
 * would cost, and fails if that exceeds the timeout. */
#define _GNU_SOURCE
#include "chain_fixture.h"
#include "ethereum/jsonrpc.h"

#define CALLER_COUNT 100
#define READ_COUNT_MAX 10
#define TIMEOUT_MS 60000u /* That of fake_cfg. */

static struct slowness {
    uint64_t request_ms; /* Of any request with an eth_call. */
    uint64_t call_ms;    /* For each eth_call in it: a server that limits the request rate. */
    uint64_t read_ms;    /* For each read of its average call: a server without access lists. */
    unsigned timeout_count;
} slow;

__typeof__(jsonrpc_send) slow_send __asm__("__wrap_jsonrpc_send");
__typeof__(jsonrpc_send) real_send __asm__("__real_jsonrpc_send");

RC slow_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *status) {
    if (strcmp(batch->calls[0].method, "eth_call") != 0) {
        fake_mine(fake, unix_ms / 1000 - fake->head.timestamp_unix_s);
        return real_send(rpc, batch, status);
    }
    unsigned inner_count = fake->inner_count;
    TRY(SYNC(real_send(rpc, batch, status)));
    uint64_t took_ms = slow.request_ms + slow.call_ms * batch->count +
                       slow.read_ms * (fake->inner_count - inner_count) / batch->count;
    pass(took_ms < TIMEOUT_MS ? took_ms : TIMEOUT_MS);
    slow.timeout_count += took_ms < TIMEOUT_MS ? 0 : 1;
    return took_ms < TIMEOUT_MS ? OK : FAIL(status, TIMEOUT, "simulated");
}

static struct registry_question questions[CALLER_COUNT];

/* Reads all callers as if they were new. */
static RC read_callers(void) {
    struct registry_question *list[CALLER_COUNT];
    for (size_t i = 0; i < CALLER_COUNT; i++) {
        questions[i] = (struct registry_question){ .wallet = fake_wallet(1000 + i) };
        list[i] = &questions[i];
    }
    const struct registry_reading reading = { list, CALLER_COUNT, NULL, NULL, 0 };
    fake->call_count = 0;
    return SYNC(registry->ops->read(registry, &reading, &why));
}

static void begin(struct slowness slowness) {
    slow = slowness;
    for (uint64_t i = 0; i < CALLER_COUNT; i++) {
        (void)add(1000 + i, APP);
    }
}

/* Each failed read waits for one timeout, and names it. */
static void read_until_done(void) {
    for (unsigned i = 1; read_callers().err != E_OK; i++) {
        assert_says("eth_call timed out after 60000 ms");
        assert_int_equal(slow.timeout_count, i);
        assert_true(i < READ_COUNT_MAX);
    }
    for (size_t i = 0; i < CALLER_COUNT; i++) {
        assert_ok(questions[i].rc);
        assert_int_equal(questions[i].facts.instance.id, 1000 + i);
    }
}

static void assert_no_more_timeouts(void) {
    slow.timeout_count = 0;
    for (unsigned i = 0; i < 3; i++) {
        assert_ok(read_callers());
    }
}

static void assert_full_size(void) {
    for (unsigned i = 0; i < READ_COUNT_MAX; i++) {
        assert_ok(read_callers());
    }
    assert_int_equal(fake->call_count, 2 + 1); /* 50 entries in a call; then app and version. */
}

static void test_calls_shrink_and_grow_back(void **state) {
    (void)state;
    begin((struct slowness){ .request_ms = 10000, .read_ms = 8000 });
    read_until_done();
    assert_int_equal(slow.timeout_count, 2);
    assert_no_more_timeouts();
    slow = (struct slowness){ .request_ms = 750 };
    assert_full_size();
}

static void test_fewer_calls_at_once(void **state) {
    (void)state;
    begin((struct slowness){ .call_ms = 5000 });
    fake->has_no_multicall = true;
    read_until_done();
    assert_int_equal(slow.timeout_count, 1);
    assert_no_more_timeouts();
}

/* Nothing helps during an outage. Afterwards the size recovers, even if every call takes half the timeout. */
static void test_an_outage_is_forgotten(void **state) {
    (void)state;
    begin((struct slowness){ .request_ms = TIMEOUT_MS });
    for (unsigned i = 0; i < READ_COUNT_MAX; i++) {
        assert_err(read_callers(), TIMEOUT);
    }
    assert_int_equal(fake->call_count, 1);
    slow = (struct slowness){ .request_ms = TIMEOUT_MS / 2 };
    assert_no_more_timeouts();
    assert_full_size();
}

/* A slow response is as old as its block, and postpones the next refresh by a bounded time. */
static void test_a_slow_answer_is_not_fresh(void **state) {
    (void)state;
    begin((struct slowness){ .request_ms = TIMEOUT_MS - 1 });
    const uint64_t asked_ms = mono_ms;
    assert_ok(read_callers());
    assert_int_equal(questions[0].facts.as_of_mono_ms, asked_ms);
    assert_int_equal(registry->rest_ms, fake->call_count * CHAIN_BUSY_MS_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        CHAIN_TEST(test_calls_shrink_and_grow_back),
        CHAIN_TEST(test_fewer_calls_at_once),
        CHAIN_TEST(test_an_outage_is_forgotten),
        CHAIN_TEST(test_a_slow_answer_is_not_fresh),
    };
    return cmocka_run_group_tests_name("registry_chain_slow", tests, NULL, NULL);
}
