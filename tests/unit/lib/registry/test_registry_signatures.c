/* SPDX-License-Identifier: Apache-2.0 */
/* The cache and the budget of signatures that a contract must check, and of lookups of apps. */
#include "registry/signatures.h"
#include "test.h"

#define START_MS 1000000u

static struct registry_checks checks;
static struct status why;

static int setup(void **state) {
    (void)state;
    registry_checks_init(&checks, START_MS);
    return 0;
}

static enum err ask(unsigned number, uint64_t now_ms) {
    const struct registry_signed what = { .contract = { { 1 } },
                                          .signature = { (uint8_t)number, (uint8_t)(number >> 8) },
                                          .signature_len = 130 };
    return registry_checks_ask(&checks, &what, now_ms, &why).err;
}

/* Finishes all pending checks. Returns how many there were. */
static unsigned answer(struct rc rc, uint64_t now_ms) {
    const struct status failure = { .code = STATUS_UNAVAILABLE, .text = "no connection" };
    unsigned count = 0;
    for (struct registry_check *check = registry_checks_next(&checks); check != NULL;
         check = registry_checks_next(&checks)) {
        registry_check_finish(check, rc, &failure, now_ms);
        count++;
    }
    return count;
}

static void test_results_expire(void **state) {
    (void)state;
    uint64_t now_ms = START_MS;
    assert_int_equal(ask(1, now_ms), E_UNAVAILABLE);
    assert_int_equal(ask(1, now_ms), E_UNAVAILABLE);
    assert_int_equal(answer(ERR(TIMEOUT), now_ms), 1);
    assert_int_equal(ask(1, now_ms), E_UNAVAILABLE); /* A failure is no refusal. */
    assert_non_null(strstr(why.text, "no connection"));
    now_ms += REGISTRY_CHECK_FAILED_MS;
    assert_int_equal(ask(1, now_ms), E_UNAVAILABLE);
    assert_int_equal(answer(ERR(DENIED), now_ms), 1);
    assert_int_equal(ask(1, now_ms), E_DENIED);
    now_ms += REGISTRY_CHECK_DENIED_MS;
    assert_int_equal(ask(1, now_ms), E_UNAVAILABLE);
    assert_int_equal(answer(OK, now_ms), 1);
    assert_int_equal(ask(1, now_ms), E_OK);
    assert_int_equal(answer(OK, now_ms), 0);
    assert_int_equal(ask(1, now_ms + REGISTRY_CHECK_REFRESH_MS), E_OK);
    assert_int_equal(answer(ERR(TIMEOUT), now_ms + REGISTRY_CHECK_REFRESH_MS), 1);
    assert_int_equal(ask(1, now_ms + REGISTRY_CHECK_ACCEPTED_MS - 1), E_OK);
    assert_int_equal(ask(1, now_ms + REGISTRY_CHECK_ACCEPTED_MS), E_UNAVAILABLE);
}

static void test_a_refresh_can_revoke(void **state) {
    (void)state;
    const uint64_t later_ms = START_MS + REGISTRY_CHECK_REFRESH_MS;
    assert_int_equal(ask(1, START_MS), E_UNAVAILABLE);
    assert_int_equal(answer(OK, START_MS), 1);
    assert_int_equal(ask(1, later_ms), E_OK);
    assert_int_equal(answer(ERR(DENIED), later_ms), 1);
    assert_int_equal(ask(1, later_ms), E_DENIED);
}

static void test_a_result_is_for_one_contract_and_text(void **state) {
    (void)state;
    struct registry_signed what = { .contract = { { 1 } }, .signature_len = 130 };
    assert_int_equal(ask(0, START_MS), E_UNAVAILABLE);
    assert_int_equal(answer(OK, START_MS), 1);
    assert_ok(registry_checks_ask(&checks, &what, START_MS, &why));
    what.hash[31] = 1;
    assert_err(registry_checks_ask(&checks, &what, START_MS, &why), UNAVAILABLE);
    what.hash[31] = 0;
    what.contract.bytes[19] = 1;
    assert_err(registry_checks_ask(&checks, &what, START_MS, &why), UNAVAILABLE);
}

static void test_invalid_signatures_have_a_budget(void **state) {
    (void)state;
    assert_int_equal(ask(0, START_MS), E_UNAVAILABLE);
    unsigned call_count = answer(OK, START_MS);
    for (unsigned i = 1; i <= 6000; i++) { /* For a minute. */
        uint64_t now_ms = START_MS + 10 * (uint64_t)i;
        assert_int_equal(ask(i, now_ms), E_UNAVAILABLE);
        call_count += i % 50 == 0 ? answer(ERR(DENIED), now_ms) : 0;
    }
    assert_in_range(call_count, REGISTRY_CHECKS_PER_MINUTE,
                    REGISTRY_CHECKS_PER_MINUTE + REGISTRY_CHECK_BURST_COUNT);
    assert_int_equal(ask(0, START_MS + 60000), E_OK);
}

static void test_forgeries_do_not_block_an_accepted_signature(void **state) {
    (void)state;
    uint64_t now_ms = START_MS + 2 * REGISTRY_CHECK_ACCEPTED_MS;
    assert_int_equal(ask(0, START_MS), E_UNAVAILABLE);
    assert_int_equal(answer(OK, START_MS), 1);
    for (unsigned i = 1; i < 100; i++) { /* They use every slot, and then fill the queue. */
        now_ms += 1000;
        assert_int_equal(ask(i, now_ms), E_UNAVAILABLE);
        assert_true(i > 50 || answer(ERR(DENIED), now_ms) == 1);
    }
    assert_int_equal(ask(0, now_ms), E_UNAVAILABLE);
    registry_check_finish(registry_checks_next(&checks), OK, &why, now_ms);
    assert_int_equal(ask(0, now_ms), E_OK);
}

#define APP_REFRESH_MS 10000u

static enum err ask_app(uint64_t app_id, uint64_t now_ms) {
    struct registry_app app;
    return registry_checks_ask_app(&checks, app_id, now_ms, &app, &why).err;
}

static void test_an_owner_expires_while_the_chain_is_unreadable(void **state) {
    (void)state;
    checks.app_refresh_ms = APP_REFRESH_MS;
    assert_int_equal(ask_app(7, START_MS), E_UNAVAILABLE);
    assert_int_equal(answer(OK, START_MS), 1);
    assert_int_equal(ask_app(7, START_MS + APP_REFRESH_MS - 1), E_OK);
    assert_int_equal(answer(OK, START_MS + APP_REFRESH_MS - 1), 0);
    assert_int_equal(ask_app(7, START_MS + APP_REFRESH_MS), E_OK);
    assert_int_equal(answer(ERR(TIMEOUT), START_MS + APP_REFRESH_MS), 1);
    assert_int_equal(ask_app(7, START_MS + 2 * APP_REFRESH_MS - 1), E_OK);
    assert_int_equal(ask_app(7, START_MS + 2 * APP_REFRESH_MS), E_UNAVAILABLE);
}

static void test_lookups_of_apps_have_a_budget(void **state) {
    (void)state;
    unsigned read_count = 0;
    checks.app_refresh_ms = APP_REFRESH_MS;
    for (uint64_t i = 1; i <= 6000; i++) { /* For a minute. */
        assert_int_equal(ask_app(i, START_MS + 10 * i), E_UNAVAILABLE);
        read_count += answer(OK, START_MS + 10 * i);
    }
    assert_in_range(read_count, REGISTRY_CHECKS_PER_MINUTE,
                    REGISTRY_CHECKS_PER_MINUTE + REGISTRY_CHECK_BURST_COUNT);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_results_expire, setup),
        cmocka_unit_test_setup(test_a_refresh_can_revoke, setup),
        cmocka_unit_test_setup(test_a_result_is_for_one_contract_and_text, setup),
        cmocka_unit_test_setup(test_invalid_signatures_have_a_budget, setup),
        cmocka_unit_test_setup(test_forgeries_do_not_block_an_accepted_signature, setup),
        cmocka_unit_test_setup(test_an_owner_expires_while_the_chain_is_unreadable, setup),
        cmocka_unit_test_setup(test_lookups_of_apps_have_a_budget, setup),
    };
    return cmocka_run_group_tests_name("registry_signatures", tests, NULL, NULL);
}
