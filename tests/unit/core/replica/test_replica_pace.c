/* SPDX-License-Identifier: Apache-2.0 */
/* Which members get their pages later under a stream of writes. Node 0 sends the pages. */
#include "voter_set_fixture.h"

#define START_US UINT64_C(1000000)

static uint64_t page(size_t idx, uint64_t after_us) {
    return replica_pace_page(c.nodes[0].replica, &c.nodes[idx].wallet, true, START_US + after_us);
}

static void request(size_t idx, uint64_t after_us) {
    replica_pace_request(c.nodes[0].replica, &c.nodes[idx].wallet, START_US + after_us);
}

/* Every member is sent a page at once. Member n asks again after n * 100 us. */
static void open_stream(size_t count) {
    open_cluster(count);
    for (size_t i = 1; i < count; i++) {
        assert_int_equal(page(i, 0), 0);
    }
    for (size_t i = 1; i < count; i++) {
        request(i, i * 100);
    }
}

static struct row {
    const char *name;
    size_t node_count;
    size_t prompt_count;
} rows[] = {
    { "two_nodes", 2, 1 }, { "three_nodes", 3, 1 }, { "four_nodes", 4, 2 }, { "five_nodes", 5, 2 }
};

static void test_fastest_majority_is_prompt(void **state) {
    const struct row *row = *state;
    open_stream(row->node_count);
    for (size_t i = row->node_count - 1; i > 0; i--) {
        assert_int_equal(page(i, 1000), i <= row->prompt_count ? 0 : START_US + REPLICA_PACE_US);
    }
    cluster_close(&c);
}

static void test_delay_ends(void **state) {
    (void)state;
    open_stream(3);
    assert_int_equal(page(1, REPLICA_PACE_US - 2), 0);
    assert_int_not_equal(page(2, REPLICA_PACE_US - 1), 0);
    assert_int_equal(page(2, REPLICA_PACE_US), 0);
    cluster_close(&c);
}

static void test_request_that_may_not_wait(void **state) {
    (void)state;
    open_stream(3);
    assert_int_equal(
        replica_pace_page(c.nodes[0].replica, &c.nodes[2].wallet, false, START_US + 1000), 0);
    cluster_close(&c);
}

/* Otherwise both would be delayed, and no write acknowledged. */
static void test_delayed_member_does_not_count(void **state) {
    (void)state;
    open_stream(3);
    assert_int_not_equal(page(2, 300), 0);
    assert_int_equal(page(1, 300), 0);
    request(1, 2000); /* Now it is the slower one. */
    assert_int_equal(page(1, 2000), 0);
    cluster_close(&c);
}

static void test_silent_member_does_not_count(void **state) {
    (void)state;
    open_stream(3);
    assert_int_equal(page(1, 300), 0); /* It never responds. */
    assert_int_equal(page(2, REPLICA_PACE_US), 0);
    request(2, REPLICA_PACE_US + 400);
    assert_int_equal(page(2, REPLICA_PACE_US + 400), 0);
    cluster_close(&c);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 4] = {
        cmocka_unit_test(test_delay_ends),
        cmocka_unit_test(test_request_that_may_not_wait),
        cmocka_unit_test(test_delayed_member_does_not_count),
        cmocka_unit_test(test_silent_member_does_not_count),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_fastest_majority_is_prompt, rows);
    return _cmocka_run_group_tests("replica_pace", tests, count, NULL, NULL);
}
