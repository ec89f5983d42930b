/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts for QUORUM: members that join, end, fall silent, come back, and vote on it. */
#include "voter_set_fixture.h"

static const struct adoption_data by_owner = { .source = ADOPTION_FROM_OWNER,
                                               .owner.names_wait = true };

static void test_members_join(void **state) {
    (void)state;
    open_cluster(4);
    expect_voters(15, "1 2 3 4 ");
    for (size_t i = 0; i < 4; i++) {
        struct status why;
        assert_true(replica_can_agree(c.nodes[i].replica, &why));
        assert_true(is_acked(&c.nodes[i], ~0U));
        assert_int_equal(stats_of(&c.nodes[i]).durability_reset_count, 0);
    }
    cluster_close(&c);
}

/* Two that were born with the founder are a majority without it: what they agreed on is not on its page,
 * and the next one needs it. */
static void test_a_newcomer_misses_nothing(void **state) {
    (void)state;
    open_some(5, 1);
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    live(7, 1000);
    expect_voters(7, "1 2 3 ");
    struct store_stamp stamp = fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms).stamp;
    live(6, 500);
    assert_true(replica_has_quorum(c.nodes[1].replica, &stamp));
    live(9, 500);
    assert_false(is_in_service(&c.nodes[3]));
    live(15, 1000);
    assert_true(is_in_service(&c.nodes[3]));
    assert_value(c.nodes[3].store, "w", world.unix_ms, "v");
    assert_int_equal(stats_of(&c.nodes[3]).durability_reset_count, 0);
    cluster_close(&c);
}

/* Both have accepted the third voter, and only the second can know it. */
static bool is_founder_behind(void) {
    return voter_set_of(&c.nodes[0])->count == 2 && voter_set_of(&c.nodes[0])->accepted != 0 &&
           voter_set_of(&c.nodes[1])->accepted != 0;
}

/* The same, when the founder has accepted the third and not heard yet that it counts. */
static void test_a_newcomer_and_a_founder_behind(void **state) {
    (void)state;
    open_some(5, 1);
    struct replica_now now = now_of(&c.nodes[0]);
    replica_note_shared(c.nodes[0].replica, &now);
    live_until(7, 5000, is_founder_behind);
    assert_true(is_founder_behind());
    struct store_stamp stamp = fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms).stamp;
    live(6, 500);
    assert_true(replica_has_quorum(c.nodes[1].replica, &stamp));
    live(9, 500);
    assert_false(is_in_service(&c.nodes[3]));
    live(15, 1000);
    assert_true(is_in_service(&c.nodes[3]));
    assert_value(c.nodes[3].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

static void pass_on(struct node *from, struct node *to, const uint8_t *hash) {
    struct replica_state state;
    struct replica_now now = now_of(from);
    replica_giver_state(from->replica, from->store, hash, &now, &state);
    replica_note_giver(to->replica, hash, &state, &now);
}

static void test_a_secret_is_given_before_the_first_list(void **state) {
    (void)state;
    struct replica_cfg cfg = fixture_replica_cfg();
    struct replica_state told;
    cfg.voter_silence_ms = SILENCE_MS;
    open_some(2, 0);
    struct node *n = &c.nodes[0];
    const struct replica_now now = now_of(n);
    replica_close(&n->replica);
    assert_ok(replica_init(&n->replica, &cfg));
    replica_set_wallet(n->replica, &n->wallet);
    replica_set_secret(n->replica, fixture_hash, true);
    replica_giver_state(n->replica, n->store, fixture_hash, &now, &told);
    assert_int_equal(told.voter_set.count, 1);
    assert_true(wallet_equal(&told.voter_set.voters[0].wallet, &n->wallet));
    cluster_close(&c);
}

/* Two members have made a secret. A third gets both ahead of their hashes, and passes the first one on:
 * with who counts there. */
static void test_two_secrets_in_a_new_cluster(void **state) {
    (void)state;
    static const uint8_t none[REPLICA_HASH_BYTES];
    static const uint8_t other_hash[REPLICA_HASH_BYTES] = { 8 };
    open_some(4, 1);
    for (size_t i = 1; i < 4; i++) {
        replica_set_secret(c.nodes[i].replica, i == 1 ? other_hash : none, i == 1);
    }
    live(2, 500);
    pass_on(&c.nodes[0], &c.nodes[2], fixture_hash);
    pass_on(&c.nodes[1], &c.nodes[2], other_hash);
    pass_on(&c.nodes[2], &c.nodes[3], fixture_hash);
    replica_set_secret(c.nodes[3].replica, fixture_hash, false);
    expect_voters(9, "1 ");
    cluster_close(&c);
}

/* One is gone: the others go on, and after a while it counts no more. */
static void test_a_silent_member(void **state) {
    (void)state;
    open_cluster(3);
    live(3, SILENCE_MS / 2);
    expect_voters(3, "1 2 3 ");
    live(3, SILENCE_MS);
    expect_voters(3, "1 2 ");
    live(7, 12000); /* It comes back as it was, and is told. */
    expect_voters(7, "1 2 3 ");
    cluster_close(&c);
}

/* Two do not reach each other, and all others reach both: nobody loses its vote. One that only a minority
 * hears does, and gets one when a majority hears it. */
static void test_broken_links(void **state) {
    (void)state;
    for (size_t count = 4; count <= 5; count++) {
        open_cluster(count);
        uint64_t number = voter_set_of(&c.nodes[0])->number;
        set_link(2, 3, false);
        live(~0U, 5 * SILENCE_MS);
        expect_voters(~0U, count == 4 ? "1 2 3 4 " : "1 2 3 4 5 ");
        assert_int_equal(voter_set_of(&c.nodes[0])->number, number);
        if (count == 4) {
            cluster_close(&c);
        }
    }
    for (size_t i = 0; i < 3; i++) {
        set_link(i, 4, false);
    }
    live(~0U, 2 * SILENCE_MS);
    expect_voters(15, "1 2 3 4 ");
    uint64_t number = voter_set_of(&c.nodes[0])->number;
    live(~0U, 5 * SILENCE_MS);
    assert_int_equal(voter_set_of(&c.nodes[0])->number, number);
    set_link(0, 4, true);
    set_link(1, 4, true);
    live(~0U, 2 * SILENCE_MS);
    expect_voters(~0U, "1 2 3 4 5 ");
    number = voter_set_of(&c.nodes[0])->number;
    live(~0U, 5 * SILENCE_MS);
    assert_int_equal(voter_set_of(&c.nodes[0])->number, number);
    cluster_close(&c);
}

/* Two pairs do not reach each other: each would change something, but nothing that a majority would. Who is
 * silent to all still loses its vote. */
static void test_two_broken_links(void **state) {
    (void)state;
    for (size_t count = 4; count <= 6; count++) {
        open_cluster(count);
        set_link(0, 1, false);
        set_link(2, 3, false);
        live(~0U, 2 * SILENCE_MS);
        uint64_t number = voter_set_of(&c.nodes[0])->number;
        live(~0U, 5 * SILENCE_MS);
        assert_int_equal(voter_set_of(&c.nodes[0])->number, number);
        expect_voters(~0U, count == 4 ? "1 2 3 4 " : count == 5 ? "1 2 3 4 5 " : "1 2 3 4 5 6 ");
        if (count == 6) {
            live(31, 5 * SILENCE_MS);
            expect_voters(31, "1 2 3 4 5 ");
        }
        cluster_close(&c);
    }
}

/* Starts that end one after the other, none of them stopped on chain. */
static void test_restarts_as_new_members(void **state) {
    (void)state;
    open_cluster(3);
    for (uint8_t i = 0; i < 12; i++) {
        struct node *n = &c.nodes[i % 3];
        node_close(n);
        boot(i % 3, (uint8_t)(50 + i), false);
        live(7, 6000);
        assert_true(is_in_service(n));
        assert_int_equal(stats_of(n).durability_reset_count, 0);
        assert_true(is_acked(n, ~0U));
    }
    expect_voters(7, "59 60 61 ");
    cluster_close(&c);
}

/* Alone it is no majority of two: it removes nobody, and says what to do. */
static void test_no_majority(void **state) {
    (void)state;
    open_cluster(2);
    struct node *n = &c.nodes[0];
    struct status why;
    live_reading(1, 1, 4 * SILENCE_MS);
    expect_voters(1, "1 2 ");
    assert_false(replica_can_agree(n->replica, &why));
    assert_string_equal(why.text, "only 1 of 2 voters respond; stop on chain those that have "
                                  "exited: instances 2");
    assert_true(is_in_service(n));
    /* It is stopped. */
    c.listed[1] = NULL;
    live_reading(1, 1, LEAVE_MS);
    node_list(n, c.listed, 2);
    live(1, 1000);
    expect_voters(1, "1 ");
    assert_true(replica_can_agree(n->replica, &why));
    assert_int_equal(stats_of(n).durability_reset_count, 0); /* It had all that counted. */
    cluster_close(&c);
}

/* Custodians brought the secret back. Those of before count, and are named, until data is served again: then
 * the nodes that live begin a voter set. One that was only cut off joins it, with what it has. */
static void test_a_recovery(void **state) {
    (void)state;
    static const uint8_t hold[REPLICA_HOLD_BYTES] = { 0x40, 1 };
    open_cluster(4);
    (void)fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms);
    boot_again(0, 9);
    boot_again(2, 10);
    struct node *n = &c.nodes[0];
    struct status why;
    replica_set_hold(n->replica, fixture_hash, hold);
    live(1, 60000);
    assert_true(is_in_service(n));
    expect_voters(1, "");
    assert_false(replica_can_agree(n->replica, &why));
    assert_string_equal(why.text, "only 1 of 4 voters respond; stop on chain those that have "
                                  "exited: instances 2 3 4");
    assert_true(replica_end_hold(n->replica, &by_owner));
    live(5, 12000);
    expect_voters(5, "9 10 ");
    assert_true(is_acked(n, 5));
    live(7, 12000);
    expect_voters(7, "9 2 10 ");
    assert_value(c.nodes[2].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

static bool is_out_until_it_votes(void) {
    struct status why;
    const struct replica_now now = now_of(&c.nodes[2]);
    return !replica_is_level(c.nodes[2].replica, &now, &why);
}

/* It has served keys during the hold, and does not stop for a vote in the voter set that begins after it. */
static void test_keys_are_served_through_a_recovery(void **state) {
    (void)state;
    static const uint8_t hold[REPLICA_HOLD_BYTES] = { 0x40, 1 };
    open_cluster(3);
    for (size_t i = 0; i < 3; i += 2) {
        boot_again(i, (uint8_t)(9 + i));
        replica_set_hold(c.nodes[i].replica, fixture_hash, hold);
    }
    for (int i = 0; i < 240 && !is_in_service(&c.nodes[2]); i++) {
        live(5, 250);
    }
    assert_true(replica_end_hold(c.nodes[0].replica, &by_owner));
    live_until(5, 12000, is_out_until_it_votes);
    expect_voters(5, "9 11 ");
    cluster_close(&c);
}

static bool can_agree(const struct node *n) {
    struct status why;
    return replica_can_agree(n->replica, &why);
}

/* All end at once, and two come back: no majority will ever have what they write, but both have it. */
static void test_after_all_nodes_crash(void **state) {
    (void)state;
    open_some(4, 0xf);
    boot_again(0, 11);
    boot_again(1, 12);
    live(0x3, FIXTURE_START_WAIT_MS + SILENCE_MS);
    struct node *n = &c.nodes[0];
    assert_true(is_in_service(n) && is_in_service(&c.nodes[1]));
    const struct store_stamp stamp = fixture_put(n->store, "k", "v", 0, world.unix_ms).stamp;
    assert_false(replica_living_have(n->replica, &stamp));
    live(0x3, 1000);
    assert_true(replica_living_have(n->replica, &stamp));
    assert_false(replica_has_quorum(n->replica, &stamp));
    cluster_close(&c);
}

/* Two that were silent for so long that nobody keeps deletes for them are stopped on chain: that they have
 * not left before they can have seen it does not depend on how long they were silent. */
static void test_absent_voters_are_stopped_on_chain(void **state) {
    (void)state;
    open_as(5, ~0U, (struct how){ .leave_ms = LEAVE_MS, .silent_keep_ms = SILENCE_MS / 2 });
    live_reading(7, 7, how.silent_keep_ms);
    (void)node_collect(&c.nodes[0]); /* They are away now. */
    live_reading(7, 7, LEAVE_MS + 1000);
    expect_voters(7, "1 2 3 4 5 ");
    c.listed[3] = NULL;
    c.listed[4] = NULL;
    node_list(&c.nodes[0], c.listed, 5);
    assert_false(is_acked(&c.nodes[0], 3));
    live_reading(3, 1, LEAVE_MS);
    node_list(&c.nodes[0], c.listed, 5);
    assert_true(is_acked(&c.nodes[0], 3));
    cluster_close(&c);
}

/* One that counts was never in a list that this node read: it may stand where that was not read yet, or have
 * been taken out just before the first whole one. */
static void test_a_voter_that_this_node_never_saw_listed(void **state) {
    (void)state;
    open_as(3, ~0U, (struct how){ .leave_ms = 2 * SILENCE_MS });
    c.count = 4;
    list(3);
    node_list(&c.nodes[1], c.listed, 4);
    node_list(&c.nodes[2], c.listed, 4);
    boot(3, 4, false);
    live(14, 8000);
    live(15, 500);
    expect_voters(15, "1 2 3 4 ");
    for (uint32_t ms = 0; ms < SILENCE_MS + 3 * how.leave_ms; ms += 1000) {
        node_list(&c.nodes[0], c.listed, 3);
        replica_note_unread(c.nodes[0].replica);
        live(3, 1000);
        assert_false(ms > SILENCE_MS && can_agree(&c.nodes[0]));
    }
    for (int half = 0; half < 2; half++) {
        node_list(&c.nodes[0], c.listed, 3);
        assert_false(can_agree(&c.nodes[0]));
        live(3, how.leave_ms / 2);
    }
    node_list(&c.nodes[0], c.listed, 3);
    assert_true(can_agree(&c.nodes[0]));
    cluster_close(&c);
}

/* One that was stopped on chain comes back as another incarnation, and has a vote before this node has read that
 * it is listed again. It lives, and a read may ask it. */
static void test_a_voter_returns_before_the_list_shows_it(void **state) {
    (void)state;
    open_cluster(4);
    c.listed[3] = NULL;
    for (size_t i = 0; i < 3; i++) {
        node_list(&c.nodes[i], c.listed, 4);
    }
    live(7, LEAVE_MS + 1000);
    expect_voters(7, "1 2 3 ");
    list(3);
    boot_again(3, 50);
    node_list(&c.nodes[0], c.listed, 4);
    node_list(&c.nodes[1], c.listed, 4);
    live(15, 3000);
    expect_voters(15, "1 2 3 50 ");
    assert_false(is_acked(&c.nodes[2], 6));
    cluster_close(&c);
}

/* Two of four have ended. When one of them is stopped on chain, and would have seen that by now if it
 * lived, the two that are left are a majority: long before anybody counts as silent. */
static void test_a_stopped_voter_does_not_count(void **state) {
    (void)state;
    open_cluster(4);
    live_reading(3, 3, FIXTURE_WAIT_MS + 1000);
    assert_false(is_acked(&c.nodes[0], 3));
    c.listed[3] = NULL;
    node_list(&c.nodes[0], c.listed, 4);
    node_list(&c.nodes[1], c.listed, 4);
    live_reading(3, 3, LEAVE_MS - 1000);
    node_list(&c.nodes[0], c.listed, 4);
    assert_false(is_acked(&c.nodes[0], 3)); /* However long it was silent before. */
    live(3, 1000);
    node_list(&c.nodes[0], c.listed, 4);
    node_list(&c.nodes[1], c.listed, 4);
    assert_true(is_acked(&c.nodes[0], 3));
    live(3, 1000);
    expect_voters(3, "1 2 3 ");
    assert_true(is_acked(&c.nodes[1], 3));
    assert_int_equal(stats_of(&c.nodes[0]).durability_reset_count, 0);
    cluster_close(&c);
}

/* One that is stopped on chain while it lives may answer others until it has seen that. */
static void test_a_live_voter_counts_until_it_sees_its_stop(void **state) {
    (void)state;
    open_cluster(2);
    c.listed[1] = NULL;
    node_list(&c.nodes[0], c.listed, 2);
    live(1, LEAVE_MS / 2);
    assert_false(is_acked(&c.nodes[0], 1));
    live(1, LEAVE_MS);
    node_list(&c.nodes[0], c.listed, 2);
    live(1, 1000);
    assert_true(is_acked(&c.nodes[0], 1));
    assert_true(can_agree(&c.nodes[0]));
    expect_voters(1, "1 ");
    cluster_close(&c);
}

/* One is stopped on chain and registered again before it sees that: it serves, and may prove alone that nothing was
 * written. The other has read the list in between, and cannot read it any more. */
static void test_a_stopped_voter_is_registered_again(void **state) {
    (void)state;
    open_cluster(2);
    c.listed[1] = NULL;
    node_list(&c.nodes[0], c.listed, 2);
    list(1);
    node_list(&c.nodes[1], c.listed, 2);
    live_reading(3, 2, 2 * LEAVE_MS);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_proven_by(&c.nodes[1], NULL));
    assert_false(is_acked(&c.nodes[0], 1));
    node_list(&c.nodes[0], c.listed, 2);
    live(3, FIXTURE_WAIT_MS);
    assert_true(is_acked(&c.nodes[0], 3));
    cluster_close(&c);
}

/* The registry lists more than a node can follow, and two of four that count are cut off for long. They are
 * followed all the same: who is missing counts as stopped. */
static void test_voters_in_a_long_list(void **state) {
    (void)state;
    open_cluster(4);
    struct wallet owners[VOTER_COUNT_MAX];
    size_t count = replica_voter_wallets(c.nodes[0].replica, owners);
    assert_int_equal(count, 4);
    struct node *followed[4];
    for (size_t i = 0; i < count; i++) {
        followed[i] = &c.nodes[owners[i].bytes[0] - 1];
    }
    node_list(&c.nodes[0], followed, count);
    replica_set_listed(c.nodes[0].replica, 300);
    live(3, LEAVE_MS + 1000);
    assert_false(is_acked(&c.nodes[0], 3));
    node_list(&c.nodes[0], followed, 2);
    live(3, LEAVE_MS + 1000);
    node_list(&c.nodes[0], followed, 2);
    assert_true(is_acked(&c.nodes[0], 3));
    cluster_close(&c);
}

/* Another node is registered at the URL of one that lives: the other one follows that, and soon goes on
 * alone. */
static void test_a_voter_loses_its_url_to_another_node(void **state) {
    (void)state;
    open_cluster(2);
    struct node other = { .wallet = { { 9 } } };
    memcpy(other.url, c.nodes[1].url, sizeof(other.url));
    c.listed[2] = &other;
    node_list(&c.nodes[0], c.listed, 3);
    node_list(&c.nodes[1], c.listed, 3);
    live(1, LEAVE_MS + 1000);
    node_list(&c.nodes[0], c.listed, 3);
    assert_true(is_acked(&c.nodes[0], 1));
    assert_false(is_in_service(&c.nodes[1]));
    cluster_close(&c);
}

/* Three of seven end at once, and nobody stops them on chain. */
static void test_three_of_seven(void **state) {
    (void)state;
    open_cluster(7);
    live(15, 2 * SILENCE_MS);
    expect_voters(15, "1 2 3 4 ");
    assert_true(is_acked(&c.nodes[3], 15));
    cluster_close(&c);
}

static void pull_from(struct node *n, struct node *to) {
    live_reading(0, 30, 6000); /* Node 0 keeps its old list. */
    for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE; todo = node_next(n)) {
        if (todo.kind == REPLICA_PULL && wallet_equal(&todo.wallet, &to->wallet)) {
            pull_send(&pull, n, to, todo.ticket);
            assert_true(pull_serve(&pull, true));
            pull_deliver(&pull, 99);
        } else {
            node_pull_failed(n, todo.ticket, "it does not answer");
        }
    }
}

/* Node 0 is cut off. Node 1 has its write, ends, and begins again with another wallet, which node 0
 * has not read yet; then node 2 has the write too. It is on two of five. */
static void test_an_acknowledgement_from_a_crashed_node(void **state) {
    (void)state;
    open_cluster(5);
    struct node *writer = &c.nodes[0];
    struct store_stamp stamp = fixture_put(writer->store, "k", "v", 0, world.unix_ms).stamp;
    pull_from(&c.nodes[1], writer);
    pull_from(&c.nodes[1], writer);
    assert_int_equal(replica_acks(writer->replica, &stamp), 1);
    struct wallet old = c.nodes[1].wallet;
    node_close(&c.nodes[1]);
    boot(1, 50, false);
    c.nodes[1].wallet.bytes[1] = 9;
    for (size_t i = 1; i < 5; i++) {
        node_list(&c.nodes[i], c.listed, 5);
    }
    live(30, 1000);
    assert_false(wallet_equal(&old, &c.nodes[1].wallet));
    pull_from(&c.nodes[2], writer);
    pull_from(&c.nodes[2], writer);
    assert_true(store_covers(c.nodes[2].store, &stamp));
    assert_false(replica_has_quorum(writer->replica, &stamp));
    live(31, 12000);
    assert_true(replica_has_quorum(writer->replica, &stamp));
    cluster_close(&c);
}

/* Two that fell apart: only the majority goes on, and changes who counts. */
static void test_a_partition(void **state) {
    (void)state;
    open_cluster(5);
    live(7, 3 * SILENCE_MS);
    expect_voters(7, "1 2 3 ");
    expect_voters(24, "1 2 3 4 5 ");
    live(24, 3 * SILENCE_MS);
    expect_voters(24, "1 2 3 4 5 ");
    live(31, 12000);
    expect_voters(31, "1 2 3 4 5 ");
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_join),
        cmocka_unit_test(test_a_newcomer_misses_nothing),
        cmocka_unit_test(test_a_newcomer_and_a_founder_behind),
        cmocka_unit_test(test_two_secrets_in_a_new_cluster),
        cmocka_unit_test(test_a_silent_member),
        cmocka_unit_test(test_broken_links),
        cmocka_unit_test(test_two_broken_links),
        cmocka_unit_test(test_restarts_as_new_members),
        cmocka_unit_test(test_a_secret_is_given_before_the_first_list),
        cmocka_unit_test(test_no_majority),
        cmocka_unit_test(test_a_recovery),
        cmocka_unit_test(test_keys_are_served_through_a_recovery),
        cmocka_unit_test(test_a_stopped_voter_does_not_count),
        cmocka_unit_test(test_after_all_nodes_crash),
        cmocka_unit_test(test_absent_voters_are_stopped_on_chain),
        cmocka_unit_test(test_a_voter_that_this_node_never_saw_listed),
        cmocka_unit_test(test_a_voter_returns_before_the_list_shows_it),
        cmocka_unit_test(test_a_live_voter_counts_until_it_sees_its_stop),
        cmocka_unit_test(test_a_stopped_voter_is_registered_again),
        cmocka_unit_test(test_voters_in_a_long_list),
        cmocka_unit_test(test_a_voter_loses_its_url_to_another_node),
        cmocka_unit_test(test_three_of_seven),
        cmocka_unit_test(test_an_acknowledgement_from_a_crashed_node),
        cmocka_unit_test(test_a_partition),
    };
    return cmocka_run_group_tests_name("replica_voter_set", tests, NULL, NULL);
}
