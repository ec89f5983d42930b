/* SPDX-License-Identifier: Apache-2.0 */
/* Quorums while the voter set changes: catching up, settling, and sets that are lost. */
#include "voter_set_fixture.h"

/* What a voter would say of the present voter set. */
static struct voter_set told_by(const struct node *n) {
    return *voter_set_of(n);
}

static struct voter voter_at(const struct node *n) {
    struct voter voter = { .wallet = n->wallet };
    memcpy(voter.incarnation, store_writer(n->store), sizeof(voter.incarnation));
    return voter;
}

/* A request of `from` reaches `to`, and says that. */
static void say(struct node *from, struct node *to, const struct voter_set *voter_set) {
    pass_ms(100);
    for (struct replica_todo todo = node_next(from); todo.kind != REPLICA_IDLE;
         todo = node_next(from)) {
        if (todo.kind == REPLICA_PULL && wallet_equal(&todo.wallet, &to->wallet)) {
            pull_send(&pull, from, to, todo.ticket);
            pull.request.state.voter_set = *voter_set;
            assert_true(pull_serve(&pull, true));
            return;
        }
        node_pull_failed(from, todo.ticket, "it is not asked");
    }
    fail_msg("it asks nobody");
}

/* Of the new voter set {1 2 3 4} two are enough for a read. But what was on 2 and 3 when the voter set was
 * {1 2 3} may not be on 4 yet: its answers count once it has pulled two of those. */
static void test_a_read_counts_only_voters_that_caught_up(void **state) {
    (void)state;
    open_some(4, 7);
    expect_voters(7, "1 2 3 ");
    struct node *n = &c.nodes[0];
    struct voter_set next = told_by(&c.nodes[1]);
    next.number++;
    next.voters[next.count++] = voter_at(&c.nodes[3]);
    next.changed = voter_at(&c.nodes[3]);
    next.pulled = 0;
    replica_set_secret(c.nodes[3].replica, fixture_hash, false);
    live(15, 250);
    expect_voters(1, "1 2 3 ");
    say(&c.nodes[1], n, &next);
    expect_voters(1, "1 2 3 4 ");
    assert_false(is_proven_by(n, &c.nodes[3]));
    live(15, 1000);
    expect_voters(15, "1 2 3 4 ");
    assert_true(is_proven_by(n, &c.nodes[3]));
    cluster_close(&c);
}

/* The same for a start: of {1 2} one is enough, but not 1 before it has what was on 2 and 3. */
static void test_a_start_counts_only_voters_that_caught_up(void **state) {
    (void)state;
    open_some(4, 7);
    assert_true(is_acked(&c.nodes[1], 6));
    struct voter_set next = told_by(&c.nodes[1]);
    next.number++;
    next.changed = next.voters[--next.count];
    next.pulled = 0;
    pass_ms(1000); /* It asks again who did not answer. */
    say(&c.nodes[1], &c.nodes[0], &next);
    live(9, 1000);
    expect_voters(9, "1 2 ");
    assert_false(is_in_service(&c.nodes[3]));
    live(15, 3000);
    assert_true(is_in_service(&c.nodes[3]));
    assert_value(c.nodes[3].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

/* Of {1 2 3 4} two are enough for a read. Once one of them has accepted that 5 joins, there may be writes
 * on 2, 4 and 5. */
static void test_a_read_asks_the_proposed_voter_set(void **state) {
    (void)state;
    open_some(5, 15);
    expect_voters(15, "1 2 3 4 ");
    struct node *n = &c.nodes[0];
    assert_true(is_proven_by(n, &c.nodes[2]));
    struct voter_set voter_set = told_by(&c.nodes[1]);
    voter_set.promised = voter_set.accepted = 33;
    voter_set.next = voter_at(&c.nodes[4]);
    say(&c.nodes[1], n, &voter_set);
    assert_false(is_proven_by(n, &c.nodes[2]));
    expect_voters(1, "1 2 3 4 ");
    cluster_close(&c);
}

/* A change that one has accepted may be decided already: who proposes takes it up. */
static void test_a_proposal_goes_on(void **state) {
    (void)state;
    open_cluster(3);
    struct node *n = &c.nodes[0];
    live(3, SILENCE_MS - 1000);
    struct voter_set voter_set = told_by(n);
    for (int i = 0; i < 20 && voter_set.promised == 0; i++) {
        pass_ms(250);
        for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE;
             todo = node_next(n)) {
            node_pull_failed(n, todo.ticket, "it does not answer");
        }
        voter_set = told_by(n);
    }
    uint64_t ballot = voter_set.promised;
    assert_true(ballot > 1);
    voter_set.accepted = 1;
    voter_set.next = voter_at(&c.nodes[1]);
    say(&c.nodes[1], n, &voter_set);
    (void)node_next(n);
    voter_set = told_by(n);
    assert_true(voter_set.accepted == ballot);
    assert_memory_equal(voter_set.next.incarnation, store_writer(c.nodes[1].store),
                        STORE_WRITER_BYTES);
    cluster_close(&c);
}

/* Two of three end at once, and begin again: what only they had is gone, and counted. */
static void test_a_majority_restarts(void **state) {
    (void)state;
    open_cluster(3);
    boot_again(1, 50);
    boot_again(2, 51);
    live(7, FIXTURE_START_WAIT_MS + 10000);
    expect_voters(7, "1 50 51 ");
    assert_true(stats_of(&c.nodes[0]).durability_reset_count > 0);
    assert_true(is_acked(&c.nodes[2], ~0U));
    cluster_close(&c);
}

static void stop_on_chain(size_t idx, unsigned running) {
    c.listed[idx] = NULL;
    live_reading(running, running, 2 * (LEAVE_MS + 1000));
}

/* Node 0 learns that {1 2 3} has become {1 2}. It needs the data of two previous voters to catch up. */
static void remove_third_voter(void) {
    open_cluster(3);
    struct voter_set next = told_by(&c.nodes[1]);
    next.number++;
    next.changed = next.voters[--next.count];
    next.pulled = 0;
    say(&c.nodes[1], &c.nodes[0], &next);
    expect_voters(1, "1 2 ");
}

/* Voter 2 exits before voter 1 has pulled it. Neither set has lost a majority, but {1 2} can never settle. */
static void test_a_set_that_cannot_settle_is_lost(void **state) {
    (void)state;
    remove_third_voter();
    stop_on_chain(1, 5);
    expect_voters(5, "1 3 ");
    assert_true(replica_has_lost_majority(c.nodes[0].replica));
    assert_true(is_acked(&c.nodes[0], 5));
    cluster_close(&c);
}

static void test_half_of_a_settled_set_is_no_loss(void **state) {
    (void)state;
    remove_third_voter();
    live(3, 2000);
    expect_voters(3, "1 2 ");
    stop_on_chain(1, 5);
    expect_voters(5, "1 3 ");
    assert_false(replica_has_lost_majority(c.nodes[0].replica));
    cluster_close(&c);
}

/* Voters 3 and 4 of {1 2 3 4} exit, and voter 2 has not caught up. A ballot of voter 1 shows that the set had
 * settled without voter 2. */
static void test_a_ballot_proves_that_a_set_has_settled(void **state) {
    (void)state;
    open_cluster(5);
    struct voter_set next = told_by(&c.nodes[1]);
    next.number++;
    next.changed = next.voters[--next.count];
    next.pulled = 0;
    say(&c.nodes[2], &c.nodes[1], &next);
    say(&c.nodes[3], &c.nodes[0], &next);
    live(13, 2000);
    expect_voters(15, "1 2 3 4 ");
    c.listed[2] = NULL;
    stop_on_chain(3, 3);
    expect_voters(3, "1 2 ");
    assert_false(replica_has_lost_majority(c.nodes[0].replica));
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_read_counts_only_voters_that_caught_up),
        cmocka_unit_test(test_a_start_counts_only_voters_that_caught_up),
        cmocka_unit_test(test_a_read_asks_the_proposed_voter_set),
        cmocka_unit_test(test_a_proposal_goes_on),
        cmocka_unit_test(test_a_majority_restarts),
        cmocka_unit_test(test_a_set_that_cannot_settle_is_lost),
        cmocka_unit_test(test_half_of_a_settled_set_is_no_loss),
        cmocka_unit_test(test_a_ballot_proves_that_a_set_has_settled),
    };
    return cmocka_run_group_tests_name("replica_voter_change", tests, NULL, NULL);
}
