/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts for QUORUM beside members of early 0.1.0, which count whom the registry lists. */
#include "voter_set_fixture.h"

static bool are_both_in_service(void) {
    return is_in_service(&c.nodes[1]) && is_in_service(&c.nodes[2]);
}

/* Two nodes of early 0.1.0 have asked the founder, and it has not been answered by them yet: they may
 * have written something together, which it does not know. */
static void test_members_of_7fb4dd1_that_only_sent_requests(void **state) {
    (void)state;
    open_as(3, 1, (struct how){ .leave_ms = LEAVE_MS, .old = 6 });
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    live_until(7, 5000, are_both_in_service);
    assert_true(are_both_in_service());
    struct replica_absence absence;
    replica_prove_absence(c.nodes[0].replica, replica_ask_absence(c.nodes[0].replica), &absence);
    assert_false(absence.is_proven);
    live(7, 1000);
    cluster_close(&c);
}

/* A third node has started from the second, and the founder does not know: with a node of early 0.1.0
 * they are three of five that the registry lists. The next one needs what these agreed on. */
static void test_a_member_of_7fb4dd1_and_a_lagging_founder(void **state) {
    (void)state;
    open_as(5, 1, (struct how){ .leave_ms = LEAVE_MS, .old = 24 });
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    live(3, 1500);
    live(6, 500);
    live(9, 500);
    struct store_stamp stamp = fixture_put(c.nodes[3].store, "w", "v", 0, world.unix_ms).stamp;
    live(14, 1000);
    /* Nobody else acknowledges it before the founder knows, who might prove that it was not written. */
    assert_false(replica_has_quorum(c.nodes[3].replica, &stamp));
    live(17, 1500);
    assert_false(is_in_service(&c.nodes[4]));
    live(31, 1500);
    assert_true(is_in_service(&c.nodes[4]));
    assert_value(c.nodes[4].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

/* One of two that count is cut off when a third node begins, and a node of early 0.1.0: it does not
 * know that the registry's list counts as well, and would prove that nothing was written. */
static void test_a_member_of_7fb4dd1_and_a_partitioned_voter(void **state) {
    (void)state;
    open_as(4, 3, (struct how){ .leave_ms = LEAVE_MS, .old = 8 });
    live(5, 1000);
    live(13, 3000);
    struct store_stamp stamp = fixture_put(c.nodes[3].store, "w", "v", 0, world.unix_ms).stamp;
    live(13, 1000);
    assert_true(is_proven_by(&c.nodes[1], NULL));
    assert_false(replica_has_quorum(c.nodes[3].replica, &stamp));
    live(15, 2000);
    assert_true(replica_has_quorum(c.nodes[3].replica, &stamp));
    cluster_close(&c);
}

/* A node of early 0.1.0 has written something with the first, and begins again as a later one. The
 * second does not have it yet, and nobody else says any more that the registry's list counts. */
static void test_a_member_of_7fb4dd1_is_upgraded(void **state) {
    (void)state;
    open_as(3, 3, (struct how){ .leave_ms = LEAVE_MS, .old = 4 });
    live(7, 3000);
    struct store_stamp stamp = fixture_put(c.nodes[2].store, "w", "v", 0, world.unix_ms).stamp;
    live(5, 500);
    assert_true(replica_has_quorum(c.nodes[2].replica, &stamp));
    how.old = 0;
    boot_again(2, 50);
    live(6, 2000);
    assert_false(is_in_service(&c.nodes[2]));
    live(7, 2 * FIXTURE_WAIT_MS);
    assert_value(c.nodes[2].store, "w", world.unix_ms, "v");
    expect_voters(7, "1 2 50 ");
    assert_false(voter_set_of(&c.nodes[1])->is_mixed);
    for (size_t i = 3; i < 6; i++) { /* Starts that have ended: they change nothing. */
        list(i);
    }
    node_list(&c.nodes[1], c.listed, 6);
    live(7, 1000);
    assert_false(voter_set_of(&c.nodes[1])->is_mixed);
    cluster_close(&c);
}

/* The founder receives requests, but reaches nobody. The pre-voting member writes with the second node and
 * is then upgraded. The founder must still report that the listed members count. */
static void test_an_upgrade_seen_only_through_requests(void **state) {
    (void)state;
    open_as(3, 0, (struct how){ .leave_ms = LEAVE_MS, .old = 4 });
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    apart[0] = 6;
    live(7, 3000);
    struct store_stamp stamp = fixture_put(c.nodes[2].store, "w", "v", 0, world.unix_ms).stamp;
    live(7, 1000);
    assert_true(replica_has_quorum(c.nodes[2].replica, &stamp));
    how.old = 0;
    boot_again(2, 50);
    live(5, 2000);
    assert_false(is_in_service(&c.nodes[2]));
    apart[0] = 0;
    live(7, 2 * FIXTURE_WAIT_MS);
    assert_true(is_in_service(&c.nodes[2]));
    assert_value(c.nodes[2].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

/* Two nodes of early 0.1.0 agree with the founder, and the second node does not reach them. The third one
 * starts from the second, and must be told that there are such. */
static void test_a_node_that_reaches_no_member_of_7fb4dd1(void **state) {
    (void)state;
    open_as(5, 1, (struct how){ .leave_ms = LEAVE_MS, .old = 24 });
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    live(25, 1500);
    live(3, 1500);
    struct store_stamp stamp = fixture_put(c.nodes[3].store, "w", "v", 0, world.unix_ms).stamp;
    live(25, 500);
    assert_true(replica_has_quorum(c.nodes[3].replica, &stamp));
    live(6, 1500);
    assert_false(is_in_service(&c.nodes[2]));
    expect_voters(3, "1 ");
    live(31, 3000);
    assert_value(c.nodes[2].store, "w", world.unix_ms, "v");
    expect_voters(7, "1 2 3 ");
    cluster_close(&c);
}

/* Nobody that starts later can hear one that has ended, though the registry lists it still. */
static void test_a_member_of_7fb4dd1_has_exited(void **state) {
    (void)state;
    open_as(4, ~0U, (struct how){ .leave_ms = LEAVE_MS, .old = 8 });
    expect_voters(7, "1 2 3 ");
    live(7, SILENCE_MS + 1000);
    boot_again(2, 50);
    live(7, 3000);
    expect_voters(7, "1 2 50 ");
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_of_7fb4dd1_that_only_sent_requests),
        cmocka_unit_test(test_a_member_of_7fb4dd1_and_a_lagging_founder),
        cmocka_unit_test(test_a_member_of_7fb4dd1_and_a_partitioned_voter),
        cmocka_unit_test(test_a_member_of_7fb4dd1_is_upgraded),
        cmocka_unit_test(test_an_upgrade_seen_only_through_requests),
        cmocka_unit_test(test_a_node_that_reaches_no_member_of_7fb4dd1),
        cmocka_unit_test(test_a_member_of_7fb4dd1_has_exited),
    };
    return cmocka_run_group_tests_name("replica_upgrade", tests, NULL, NULL);
}
