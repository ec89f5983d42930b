/* SPDX-License-Identifier: Apache-2.0 */
/* Rule C6: voters that return after the others may have counted them as gone. */
#include "replica/voters.h"
#include "voter_set_fixture.h"

#define REFRESH_MS 1000
/* Long enough for a start without a read quorum, and for every change of the voter set. */
#define LONG_MS (FIXTURE_START_WAIT_MS + 3 * SILENCE_MS)

/* The registry lists exactly these nodes from now on. */
static void set_registry(unsigned listed) {
    for (size_t i = 0; i < c.count; i++) {
        c.listed[i] = (listed >> i & 1) != 0 ? &c.nodes[i] : NULL;
    }
}

/* Returns true if the node proves an absence with the help of the nodes in `up`. */
static bool is_proven(struct node *n, unsigned up) {
    struct replica_absence absence;
    const uint64_t moment = replica_ask_absence(n->replica);
    live_reading(up, ~0U, 2 * REFRESH_MS);
    replica_prove_absence(n->replica, moment, &absence);
    return absence.is_proven;
}

static bool can_vote(const struct node *n) {
    struct voters_view view;
    replica_voters(n->replica, &view);
    return view.own_idx < view.count;
}

static void expect_no_loss(void) {
    for (size_t i = 0; i < c.count; i++) {
        assert_false(replica_has_lost_majority(c.nodes[i].replica));
    }
}

/* Node 0 acknowledges a write that only the nodes in `up` have. */
static void write_without(unsigned unlisted, unsigned up, unsigned reading) {
    set_registry(~unlisted);
    live_reading(up, reading, SILENCE_MS + 2 * REFRESH_MS);
    assert_true(is_acked(&c.nodes[0], up));
    expect_no_loss();
}

/* The second voter either sees that it is unlisted, or cannot read the registry meanwhile. */
static void test_two_voters_are_listed_in_turn(void **state) {
    (void)state;
    for (unsigned reading = 1; reading <= 3; reading += 2) {
        open_cluster(2);
        struct node *n = &c.nodes[1];
        write_without(2, 1, reading);
        set_registry(2);
        assert_false(is_proven(n, 2));
        live_reading(2, ~0U, LONG_MS);
        expect_voters(2, "2 ");
        assert_true(replica_has_lost_majority(n->replica));
        assert_true(is_acked(n, 2));
        cluster_close(&c);
    }
}

static void test_without_approval_a_gap_costs_nothing(void **state) {
    (void)state;
    open_as(2, ~0U, (struct how){ .leave_ms = LEAVE_MS, .trusts_gaps = true });
    live_reading(1, 0, 2 * LEAVE_MS);
    assert_true(is_proven(&c.nodes[0], 1));
    set_registry(1);
    live_reading(1, ~0U, LONG_MS);
    expect_voters(1, "1 ");
    expect_no_loss();
    cluster_close(&c);
}

/* A host can delay the recording of the loss for as long as it likes. Here the survivor takes no step. */
static void test_a_lost_set_acknowledges_nothing(void **state) {
    (void)state;
    struct status why;
    open_cluster(3);
    set_registry(1);
    for (uint32_t ms = 0; ms <= LEAVE_MS; ms += REFRESH_MS) {
        pass_ms(REFRESH_MS);
        node_list(&c.nodes[0], c.listed, FIXTURE_NODES_MAX);
    }
    pass_ms(REFRESH_MS);
    node_list(&c.nodes[0], c.listed, FIXTURE_NODES_MAX);
    assert_false(replica_has_lost_majority(c.nodes[0].replica));
    assert_false(replica_can_agree(c.nodes[0].replica, &why));
    assert_non_null(strstr(why.text, "must replace the voter set"));
    live_reading(1, ~0U, SILENCE_MS);
    assert_true(replica_has_lost_majority(c.nodes[0].replica));
    assert_true(is_acked(&c.nodes[0], 1));
    cluster_close(&c);
}

static void test_a_completed_return_leaves_no_trace(void **state) {
    (void)state;
    open_cluster(2);
    write_without(2, 1, ~0U);
    set_registry(3);
    live_reading(3, ~0U, SILENCE_MS);
    set_registry(2);
    live_reading(2, ~0U, SILENCE_MS);
    expect_voters(2, "2 ");
    assert_value(c.nodes[1].store, "w", world.unix_ms, "v");
    expect_no_loss();
    cluster_close(&c);
}

static void test_no_node_can_read_the_registry(void **state) {
    (void)state;
    for (size_t count = 1; count <= 6; count++) {
        open_cluster(count);
        const uint64_t number = voter_set_of(&c.nodes[0])->number;
        live_reading(~0U, 0, 3 * LEAVE_MS);
        live_reading(~0U, ~0U, REFRESH_MS);
        assert_true(can_vote(&c.nodes[0]));
        assert_true(is_acked(&c.nodes[0], ~0U));
        assert_true(is_proven(&c.nodes[0], (1U << (count + 1) / 2) - 1));
        assert_int_equal(voter_set_of(&c.nodes[0])->number, number);
        cluster_close(&c);
    }
}

static void test_two_of_three_suffice_after_an_outage(void **state) {
    (void)state;
    open_cluster(3);
    live_reading(3, 0, 2 * LEAVE_MS);
    set_registry(3);
    node_list(&c.nodes[0], c.listed, 3);
    node_list(&c.nodes[1], c.listed, 3);
    assert_true(can_vote(&c.nodes[0]));
    assert_true(is_acked(&c.nodes[0], 3));
    assert_true(is_proven(&c.nodes[0], 3));
    live_reading(3, ~0U, SILENCE_MS);
    expect_voters(3, "1 2 ");
    expect_no_loss();
    cluster_close(&c);
}

/* Node 1 stays listed and may hold the write, so the returning half waits for it. */
static void test_half_of_four_returns(void **state) {
    (void)state;
    open_cluster(4);
    struct node *n = &c.nodes[2];
    write_without(12, 3, ~0U);
    set_registry(14);
    live_reading(12, ~0U, LONG_MS);
    assert_true(is_in_service(n));
    assert_false(is_proven(n, 12));
    assert_false(is_acked(n, 12));
    expect_voters(12, "1 2 3 4 ");
    expect_no_loss();
    set_registry(12);
    live_reading(12, ~0U, SILENCE_MS);
    assert_true(replica_has_lost_majority(n->replica));
    assert_true(is_acked(n, 12));
    cluster_close(&c);
}

/* Node 2 was only cut off. With the two returning voters it is a majority that lacks the write. */
static void test_a_majority_of_five_lacks_a_write(void **state) {
    (void)state;
    open_cluster(5);
    write_without(24, 3, ~0U);
    set_registry(31);
    live_reading(28, ~0U, LONG_MS);
    assert_true(is_in_service(&c.nodes[3]));
    assert_false(is_proven(&c.nodes[2], 28));
    assert_false(can_vote(&c.nodes[3]));
    expect_voters(28, "1 2 3 4 5 ");
    live_reading(31, ~0U, LONG_MS);
    expect_voters(31, "1 2 3 4 5 ");
    assert_value(c.nodes[3].store, "w", world.unix_ms, "v");
    assert_true(can_vote(&c.nodes[3]));
    expect_no_loss();
    cluster_close(&c);
}

/* Without one voter of five, a write still needed three. */
static void test_one_of_five_returns_and_two_are_gone(void **state) {
    (void)state;
    open_cluster(5);
    live_reading(31, 30, 2 * LEAVE_MS);
    set_registry(7);
    live_reading(7, ~0U, SILENCE_MS);
    expect_voters(7, "1 2 3 ");
    expect_no_loss();
    cluster_close(&c);
}

/* Two returning voters are half of the previous set, but cannot bring its writes into the next one. */
static void test_returning_voters_do_not_catch_up_with_each_other(void **state) {
    (void)state;
    open_cluster(4);
    write_without(12, 3, 3);
    set_registry(15);
    live_reading(12, ~0U, REFRESH_MS);
    struct replica_state told;
    const struct replica_now now = now_of(&c.nodes[2]);
    replica_own_state(c.nodes[3].replica, c.nodes[3].store, &now, &told);
    told.voter_set.changed = told.voter_set.voters[1];
    voter_set_toggle(&told.voter_set, &told.voter_set.changed);
    told.voter_set.number++;
    told.voter_set.pulled = 0;
    assert_true(replica_hear_voters(c.nodes[2].replica, &c.nodes[3].wallet, &told, &now));
    live_reading(12, ~0U, SILENCE_MS);
    expect_voters(12, "1 3 4 ");
    assert_false(is_proven(&c.nodes[2], 12));
    set_registry(12);
    live_reading(12, ~0U, SILENCE_MS);
    assert_true(replica_has_lost_majority(c.nodes[2].replica));
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_two_voters_are_listed_in_turn),
        cmocka_unit_test(test_without_approval_a_gap_costs_nothing),
        cmocka_unit_test(test_a_lost_set_acknowledges_nothing),
        cmocka_unit_test(test_a_completed_return_leaves_no_trace),
        cmocka_unit_test(test_no_node_can_read_the_registry),
        cmocka_unit_test(test_two_of_three_suffice_after_an_outage),
        cmocka_unit_test(test_half_of_four_returns),
        cmocka_unit_test(test_a_majority_of_five_lacks_a_write),
        cmocka_unit_test(test_one_of_five_returns_and_two_are_gone),
        cmocka_unit_test(test_returning_voters_do_not_catch_up_with_each_other),
    };
    return cmocka_run_group_tests_name("replica_voter_return", tests, NULL, NULL);
}
