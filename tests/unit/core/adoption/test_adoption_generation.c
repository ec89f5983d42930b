/* SPDX-License-Identifier: Apache-2.0 */
/* Which requester may have a later generation, and how long waiting shares stay usable. */
#include "adoption/generation.h"
#include "test.h"

static void assert_refused(const struct adoption_hand_over *request, const char *words) {
    const char *fault = adoption_hand_over_fault(request);
    assert_true(fault != NULL && strstr(fault, words) != NULL);
}

static void test_hand_over(void **state) {
    (void)state;
    struct adoption_hand_over request = { .is_used = true, .names_root = true };
    assert_refused(&request, "KMSGenerations");
    request.has_contract = true;
    assert_null(adoption_hand_over_fault(&request));
    request.is_used = false;
    assert_refused(&request, "not in use yet");
    request.is_same_version = true;
    assert_null(adoption_hand_over_fault(&request));
    request.names_root = false;
    assert_refused(&request, "generation 0");
}

static void test_with_approval_shares_expire_with_the_newest_generation(void **state) {
    (void)state;
    assert_true(adoption_keeps_shares(true, 1, 1));
    assert_false(adoption_keeps_shares(true, 1, 2));
    assert_true(adoption_keeps_shares(false, 1, 2));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hand_over),
        cmocka_unit_test(test_with_approval_shares_expire_with_the_newest_generation),
    };
    return cmocka_run_group_tests_name("adoption_generation", tests, NULL, NULL);
}
