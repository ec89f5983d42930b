/* SPDX-License-Identifier: Apache-2.0 */
/* Who has to wait for sending requests that prove nothing. */
#include "http_api/auth_budget.h"
#include "test.h"

#define NOW_MS 1000000u

static struct http_api_auth_budget auth_budget;

static int clear(void **state) {
    (void)state;
    memset(&auth_budget, 0, sizeof(auth_budget));
    return 0;
}

static void test_an_address_has_a_time_budget(void **state) {
    (void)state;
    for (int i = 0; i < 1000; i++) { /* As many mistakes as apps behind one address make. */
        assert_false(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS));
        http_api_auth_budget_charge(&auth_budget, 7, 50, NOW_MS);
    }
    http_api_auth_budget_charge(&auth_budget, 7, 50, NOW_MS);
    assert_true(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS));
    assert_false(http_api_auth_budget_is_spent(&auth_budget, 8, NOW_MS));
    assert_false(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS + 1000));
    http_api_auth_budget_charge(&auth_budget, 7, UINT32_MAX, NOW_MS + 1000);
    http_api_auth_budget_charge(&auth_budget, 7, UINT32_MAX, NOW_MS + 1000);
    assert_true(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS + 60000));
}

static void test_good_requests_cost_nothing(void **state) {
    (void)state;
    for (int i = 0; i < 10000; i++) {
        http_api_auth_budget_charge(&auth_budget, 7, 50, NOW_MS);
        http_api_auth_budget_refund(&auth_budget, 7, 50, NOW_MS);
    }
    assert_false(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS));
}

/* Many addresses, or one that writes others into its requests. */
static void test_a_known_caller_is_spared_what_others_do(void **state) {
    (void)state;
    http_api_auth_budget_charge(&auth_budget, 7, 50, NOW_MS);
    http_api_auth_budget_refund(&auth_budget, 7, 50, NOW_MS);
    for (uint32_t slot = 100; slot < 200; slot++) {
        http_api_auth_budget_charge(&auth_budget, slot, 40000, NOW_MS);
    }
    assert_true(http_api_auth_budget_is_spent(&auth_budget, 100, NOW_MS));
    assert_true(http_api_auth_budget_is_spent(&auth_budget, 8, NOW_MS));
    assert_false(http_api_auth_budget_is_spent(&auth_budget, 7, NOW_MS));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_address_has_a_time_budget, clear),
        cmocka_unit_test_setup(test_good_requests_cost_nothing, clear),
        cmocka_unit_test_setup(test_a_known_caller_is_spared_what_others_do, clear),
    };
    return cmocka_run_group_tests_name("http_api_auth_budget", tests, NULL, NULL);
}
