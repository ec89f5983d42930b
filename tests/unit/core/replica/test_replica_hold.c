/* SPDX-License-Identifier: Apache-2.0 */
/* Data that is held back after a recovery: who holds it, and what ends that. */
#include "replica_fixture.h"

static const struct adoption_data by_owner = { .source = ADOPTION_FROM_OWNER,
                                               .owner.names_wait = true };

static const uint8_t hold[REPLICA_HOLD_BYTES] = { 0x40, 1 };
static const uint8_t other_hash[REPLICA_HASH_BYTES] = { 8 };

static bool is_held(const struct node *n) {
    uint8_t id[REPLICA_HOLD_BYTES];
    bool is_held = replica_is_held(n->replica, id);
    assert_int_equal(is_held, id[0] == hold[0]);
    return is_held;
}

/* A member that serves, and one that gets the secret with a hold and starts. */
static void open_two(struct cluster *c, bool is_first_held) {
    cluster_boot(c, 2);
    if (is_first_held) {
        replica_set_hold(c->nodes[0].replica, fixture_hash, hold);
    }
    replica_set_hold(c->nodes[1].replica, fixture_hash, hold);
    cluster_join(c, 1);
    (void)node_next(&c->nodes[0]);
    assert_true(is_in_service(&c->nodes[0]));
    assert_true(is_held(&c->nodes[1]));
}

static void test_awaiting_restore_travels_with_the_secret(void **state) {
    (void)state;
    struct cluster c;
    struct replica_state said;
    cluster_boot(&c, 1);
    struct node *n = &c.nodes[0];
    struct replica_now now = now_of(n);
    replica_set_hold(n->replica, fixture_hash, hold);
    assert_false(is_held(n)); /* It does not use that secret yet. */
    replica_giver_state(n->replica, n->store, fixture_hash, &now, &said);
    assert_true(said.tells_hold);
    assert_memory_equal(said.hold, hold, sizeof(hold));
    replica_giver_state(n->replica, n->store, other_hash, &now, &said);
    assert_true(said.tells_hold);
    assert_int_equal(said.hold[0], 0);
    cluster_close(&c);
}

static void test_awaiting_restore_applies_to_one_secret(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 1);
    struct node *n = &c.nodes[0];
    replica_set_hold(n->replica, fixture_hash, hold);
    cluster_join(&c, 0);
    assert_true(is_held(n));
    replica_set_secret(n->replica, other_hash, false);
    assert_false(is_held(n));
    replica_set_secret(n->replica, fixture_hash, false);
    assert_true(is_held(n));
    assert_true(replica_end_hold(n->replica, &by_owner));
    assert_false(is_held(n));
    cluster_close(&c);
}

static void test_waits_of_other_secrets_do_not_replace_the_wait(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 1);
    struct node *n = &c.nodes[0];
    replica_set_hold(n->replica, fixture_hash, hold);
    cluster_join(&c, 0);
    for (uint8_t i = 1; i <= 40; i++) {
        replica_set_hold(n->replica, (const uint8_t[REPLICA_HASH_BYTES]){ 9, i }, hold);
        assert_true(is_held(n));
    }
    replica_set_hold(n->replica, other_hash, hold);
    replica_set_secret(n->replica, other_hash, false);
    assert_true(is_held(n));
    assert_true(replica_end_hold(n->replica, &by_owner));
    assert_false(is_held(n));
    replica_set_secret(n->replica, fixture_hash, false);
    assert_true(is_held(n));
    cluster_close(&c);
}

/* It never lost the data: so it never held it back, and what it has is here now. */
static void test_a_serving_member_ends_the_wait(void **state) {
    (void)state;
    struct cluster c;
    open_two(&c, false);
    (void)fixture_put(c.nodes[0].store, "k", "v", 0, world.unix_ms);
    pull_round(&c, &c.nodes[1], 1);
    assert_true(is_in_service(&c.nodes[1]));
    assert_false(is_held(&c.nodes[1]));
    assert_value(c.nodes[1].store, "k", world.unix_ms, "v");
    assert_false(is_held(&c.nodes[0]));
    cluster_close(&c);
}

static void test_a_waiting_member_does_not_end_the_wait(void **state) {
    (void)state;
    struct cluster c;
    open_two(&c, true);
    pull_round(&c, &c.nodes[1], 1);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(&c.nodes[1]));
    /* Then its owner says that there is no backup. */
    assert_true(replica_end_hold(c.nodes[0].replica, &by_owner));
    assert_true(is_held(&c.nodes[1]));
    pass_ms(FIXTURE_WAIT_MS);
    pull_round(&c, &c.nodes[1], 1);
    assert_false(is_held(&c.nodes[1]));
    cluster_close(&c);
}

/* What a backup brought to it before it said so is on the page that says so, and not on the one before. */
static void test_a_page_counts_as_it_was_made(void **state) {
    (void)state;
    struct cluster c;
    static struct pull pull;
    open_two(&c, true);
    pull_next(&pull, &c.nodes[1], &c.nodes[0]);
    assert_true(pull_serve(&pull, true));
    (void)fixture_put(c.nodes[0].store, "k", "v", 0, world.unix_ms);
    assert_true(replica_end_hold(c.nodes[0].replica, &by_owner));
    pull_deliver(&pull, 0);
    (void)node_next(&c.nodes[1]);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(&c.nodes[1]));
    cluster_close(&c);
}

/* A node of early 0.1.0 serves whatever there is: that proves nothing. */
static void test_a_release_without_recovery_does_not_end_the_wait(void **state) {
    (void)state;
    struct cluster c;
    static struct pull pull;
    open_two(&c, false);
    pull_next(&pull, &c.nodes[1], &c.nodes[0]);
    assert_true(pull_serve(&pull, true));
    pull.page.state.tells_hold = false;
    pull_deliver(&pull, 0);
    (void)node_next(&c.nodes[1]);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(&c.nodes[1]));
    cluster_close(&c);
}

/* Who answers nobody keeps holding, however long: a start without enough others proves nothing either. */
static void test_the_wait_does_not_expire(void **state) {
    (void)state;
    struct cluster c;
    open_two(&c, false);
    pass_ms(FIXTURE_START_WAIT_MS);
    pull_round(&c, &c.nodes[1], 0);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(&c.nodes[1]));
    cluster_close(&c);
}

static void test_old_nodes_end_only_a_takeover(void **state) {
    (void)state;
    static const uint8_t takeover[REPLICA_HOLD_BYTES] = REPLICA_HOLD_TAKEOVER;
    const struct adoption_data done = { .source = ADOPTION_FROM_OLD_NODE,
                                        .old_nodes = { .count = 1, .done_count = 1 } };
    struct cluster c;
    open_two(&c, false);
    struct node *n = &c.nodes[1];
    assert_false(replica_end_hold(n->replica, &done));
    replica_set_hold(n->replica, fixture_hash, takeover);
    replica_refuse_takeover(n->replica, fixture_hash);
    assert_false(replica_end_hold(n->replica, &done));
    assert_true(replica_end_hold(n->replica, &by_owner));
    replica_set_hold(n->replica, fixture_hash, takeover);
    assert_true(replica_end_hold(n->replica, &done));
    assert_false(is_held(n));
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_awaiting_restore_travels_with_the_secret),
        cmocka_unit_test(test_awaiting_restore_applies_to_one_secret),
        cmocka_unit_test(test_waits_of_other_secrets_do_not_replace_the_wait),
        cmocka_unit_test(test_a_serving_member_ends_the_wait),
        cmocka_unit_test(test_a_waiting_member_does_not_end_the_wait),
        cmocka_unit_test(test_a_page_counts_as_it_was_made),
        cmocka_unit_test(test_a_release_without_recovery_does_not_end_the_wait),
        cmocka_unit_test(test_the_wait_does_not_expire),
        cmocka_unit_test(test_old_nodes_end_only_a_takeover),
    };
    return cmocka_run_group_tests_name("replica_hold", tests, NULL, NULL);
}
