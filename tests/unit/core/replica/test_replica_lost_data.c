/* SPDX-License-Identifier: Apache-2.0 */
/* A node that has the master secret without the cluster's data, and an old node that returns after a
 * restore. */
#include "voter_set_fixture.h"

static const struct adoption_data by_owner = { .source = ADOPTION_FROM_OWNER,
                                               .owner.names_wait = true };

#define OLD 1U /* The founder, as a set for live(). */

static const uint8_t recovery[REPLICA_HOLD_BYTES] = { 0x40 };

static bool is_held(size_t idx) {
    uint8_t id[REPLICA_HOLD_BYTES];
    return replica_is_held(c.nodes[idx].replica, id);
}

/* Only the founder has run, and has written "wallet". The others have just received the secret. */
static void open_founder(size_t count, unsigned old) {
    open_as(count, OLD, (struct how){ .silent_keep_ms = RETENTION_MS, .old = old });
    (void)fixture_put(c.nodes[0].store, "wallet", "real", 0, world.unix_ms);
}

static void wait_out_start(unsigned up) {
    live(up, FIXTURE_START_WAIT_MS + 10000);
}

/* ---- Without a complete copy ---- */

static void test_an_interrupted_transfer_awaits_a_member(void **state) {
    (void)state;
    open_founder(2, 0);
    for (char key[] = "a"; key[0] <= 'p'; key[0]++) {
        (void)fixture_put(c.nodes[0].store, key, "v", 0, world.unix_ms);
    }
    pull_next(&pull, &c.nodes[1], &c.nodes[0]);
    assert_true(pull_serve(&pull, true));
    assert_true(pull.page.more);
    pull_deliver(&pull, 0);
    wait_out_start(~OLD);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(1));
    live(~0U, 10000);
    assert_false(is_held(1));
    assert_false(is_held(0));
    assert_value(c.nodes[1].store, "p", world.unix_ms, "v");
    cluster_close(&c);
}

static void test_the_only_listed_node_awaits_the_owner(void **state) {
    (void)state;
    open_founder(2, 0);
    c.listed[0] = NULL;
    node_list(&c.nodes[1], c.listed, 2);
    live(~OLD, 1000);
    assert_false(is_in_service(&c.nodes[1])); /* Its list may only be stale. */
    wait_out_start(~OLD);
    assert_true(is_in_service(&c.nodes[1]));
    assert_true(is_held(1));
    assert_true(replica_end_hold(c.nodes[1].replica, &by_owner));
    wait_out_start(~OLD);
    assert_false(is_held(1));
    cluster_close(&c);
}

/* The founder's vector is full, so the second node has no slot for it beside its own entry. */
static void test_no_horizon_without_its_vector(void **state) {
    (void)state;
    open_founder(2, 0);
    struct store *founder = c.nodes[0].store;
    struct store_known_entry entry = { { 66 }, (world.unix_ms - 1000) << STORE_HLC_LOGICAL_BITS };
    const struct store_known one = { &entry, 1, 0 };
    assert_ok(store_join_floor(founder, &one, world.unix_ms));
    while (store_join_known(founder, &one, world.unix_ms).err == E_OK) {
        entry.writer[1]++;
    }
    live(~0U, 1000);
    assert_value(c.nodes[1].store, "wallet", world.unix_ms, "real");
    assert_true(store_knows_nothing(c.nodes[1].store));
    assert_int_equal(store_floor_count(c.nodes[1].store), 0);
    cluster_close(&c);
}

/* The third node is unlisted for longer than the retention, and returns as empty as it left. */
static void test_an_empty_node_that_was_away_is_accepted(void **state) {
    (void)state;
    open_founder(3, 0);
    c.listed[0] = NULL;
    node_list(&c.nodes[1], c.listed, 3);
    node_list(&c.nodes[2], c.listed, 3);
    wait_out_start(~OLD);
    node_list(&c.nodes[1], c.listed, 2);
    pass_ms(2 * RETENTION_MS);
    node_list(&c.nodes[1], c.listed, 3);
    live(~OLD, 10000);
    assert_true(is_held(1));
    assert_true(replica_end_hold(c.nodes[2].replica, &by_owner));
    live(~OLD, 10000);
    assert_false(is_held(1));
    cluster_close(&c);
}

static void test_waiting_nodes_agree_on_one_id(void **state) {
    (void)state;
    uint8_t ids[2][REPLICA_HOLD_BYTES];
    open_founder(3, 0);
    for (size_t i = 1; i < 3; i++) {
        const uint8_t writer[STORE_WRITER_BYTES] = { (uint8_t)(i + 1), [15] = (uint8_t)i };
        store_reset(c.nodes[i].store, writer);
    }
    set_link(1, 2, false);
    wait_out_start(~OLD);
    assert_true(replica_is_held(c.nodes[1].replica, ids[0]));
    assert_true(replica_is_held(c.nodes[2].replica, ids[1]));
    assert_memory_not_equal(ids[0], ids[1], REPLICA_HOLD_BYTES);
    set_link(1, 2, true);
    live(~OLD, 10000);
    assert_true(replica_is_held(c.nodes[1].replica, ids[0]));
    assert_true(replica_is_held(c.nodes[2].replica, ids[1]));
    assert_memory_equal(ids[0], ids[1], REPLICA_HOLD_BYTES);
    assert_true(replica_hold_is_snapshot(ids[0]));
    cluster_close(&c);
}

static void test_one_complete_copy_is_enough(void **state) {
    (void)state;
    open_founder(4, OLD); /* It knows no voters, so a start needs two listed members. */
    live(OLD | 2, 1000);
    assert_false(is_in_service(&c.nodes[1]));
    c.listed[0] = NULL;
    node_list(&c.nodes[1], c.listed, 4);
    wait_out_start(2);
    assert_true(is_in_service(&c.nodes[1]));
    assert_false(is_held(1));
    assert_value(c.nodes[1].store, "wallet", world.unix_ms, "real");
    cluster_close(&c);
}

static void test_a_release_that_never_awaits_a_restore_ends_the_wait(void **state) {
    (void)state;
    open_founder(2, OLD);
    wait_out_start(~OLD);
    assert_true(is_held(1));
    pass_ms(5000);
    pull_next(&pull, &c.nodes[1], &c.nodes[0]);
    assert_true(pull_serve(&pull, true));
    pull.page.state.tells_hold = false;
    pull_deliver(&pull, 0);
    (void)node_next(&c.nodes[1]);
    assert_false(is_held(1));
    cluster_close(&c);
}

static void test_former_data_is_served(void **state) {
    (void)state;
    open_founder(2, 0);
    replica_note_former_data(c.nodes[1].replica, false);
    wait_out_start(~OLD);
    assert_true(is_in_service(&c.nodes[1]));
    assert_false(is_held(1));
    cluster_close(&c);
}

static void test_a_waiting_node_keeps_its_vector_whole(void **state) {
    (void)state;
    const struct store_stamp old = fixture_stamp(NOW - 1000, 0, 9);
    open_founder(2, 0);
    c.listed[0] = NULL;
    node_list(&c.nodes[1], c.listed, 2);
    wait_out_start(~OLD);
    for (unsigned i = 0; i < 4; i++) {
        pass_ms(RETENTION_MS + SKEW_MS);
        (void)node_collect(&c.nodes[1]);
    }
    assert_false(store_covers(c.nodes[1].store, &old));
    assert_true(replica_end_hold(c.nodes[1].replica, &by_owner));
    for (unsigned i = 0; i < 4; i++) {
        (void)node_collect(&c.nodes[1]);
    }
    assert_true(store_covers(c.nodes[1].store, &old));
    cluster_close(&c);
}

/* Otherwise it would shorten its vector over that member's writes once it is listed again. */
static void test_an_unlisted_node_takes_nobody_for_away(void **state) {
    (void)state;
    open_as(3, ~0U, (struct how){ .leave_ms = LEAVE_MS, .silent_keep_ms = 60000 });
    c.listed[2] = NULL;
    node_list(&c.nodes[2], c.listed, 3);
    set_link(0, 2, false);
    for (unsigned i = 0; i < 70; i++) {
        live(~0U, 1000);
        (void)node_collect(&c.nodes[2]);
        assert_false(view_of(&c.nodes[2]).is_away);
    }
    cluster_close(&c);
}

/* ---- An old node returns ---- */

static void restore(struct node *n, const char *key, const struct store_stamp *stamp) {
    const struct store_remote record = {
        .app_id = 1, .key = span_str(key), .ciphertext = SPAN_LIT("backup"), .stamp = *stamp
    };
    struct store_merged merged;
    assert_ok(store_merge(n->store, &record, world.unix_ms, &merged));
}

/* Node 0 has run alone for long after the backup, and has collected a delete. Node 1 does not reach it, has
 * restored the backup, and has accepted the write "new". Returns the stamp of that write. */
static struct store_stamp open_restored(void) {
    struct node *old = &c.nodes[0];
    struct node *fresh = &c.nodes[1];
    open_founder(1, 0);
    const struct store_stamp changed =
        fixture_put(old->store, "changed", "backup", 0, world.unix_ms).stamp;
    const struct store_stamp deleted =
        fixture_put(old->store, "deleted", "backup", 0, world.unix_ms).stamp;
    (void)fixture_put(old->store, "changed", "later", 0, world.unix_ms);
    (void)fixture_delete(old->store, "deleted", world.unix_ms);
    pass_ms(30 * (uint64_t)RETENTION_MS);
    assert_int_equal(node_collect(old).removed_count, 1);
    c.count = 2;
    list(1);
    boot(1, 2, false);
    node_list(old, c.listed, 2);
    replica_set_hold(fresh->replica, fixture_hash, recovery);
    wait_out_start(~OLD);
    restore(fresh, "changed", &changed);
    restore(fresh, "deleted", &deleted);
    assert_true(replica_end_hold(fresh->replica, &by_owner));
    return fixture_put(fresh->store, "new", "after the restore", 0, world.unix_ms).stamp;
}

static void expect_old_data(size_t idx) {
    store_check(c.nodes[idx].store);
    assert_true(is_in_service(&c.nodes[idx]));
    assert_false(is_held(idx));
    assert_value(c.nodes[idx].store, "wallet", world.unix_ms, "real");
    assert_value(c.nodes[idx].store, "changed", world.unix_ms, "later");
    assert_absent(c.nodes[idx].store, "deleted", world.unix_ms);
}

static void test_both_sides_keep_their_writes(void **state) {
    (void)state;
    (void)open_restored();
    wait_out_start(~0U);
    assert_int_equal(stats_of(&c.nodes[0]).reset_count, 0);
    assert_int_equal(stats_of(&c.nodes[1]).reset_count, 1);
    for (size_t i = 0; i < 2; i++) {
        expect_old_data(i);
        assert_value(c.nodes[i].store, "new", world.unix_ms, "after the restore");
    }
    cluster_close(&c);
}

/* The old node remembers deletes for a shorter time than the new one assumes. */
static void test_a_kept_record_never_outlives_a_collected_delete(void **state) {
    (void)state;
    struct store_known_entry entry = { .hlc = open_restored().hlc + 1 };
    const struct store_known collected = { &entry, 1, 0 };
    entry.writer[0] = 9;
    assert_ok(store_join_floor(c.nodes[0].store, &collected, world.unix_ms));
    assert_ok(store_join_known(c.nodes[0].store, &collected, world.unix_ms));
    for (uint8_t writer = 50; writer < 60; writer++) {
        pass_ms(5000);
        pull_next(&pull, &c.nodes[1], &c.nodes[0]);
        assert_true(pull_serve(&pull, true));
        pull_deliver(&pull, writer);
    }
    wait_out_start(~0U);
    expect_old_data(1);
    assert_absent(c.nodes[1].store, "new", world.unix_ms);
    cluster_close(&c);
}

static void test_a_node_that_was_unlisted_keeps_nothing(void **state) {
    (void)state;
    (void)open_restored();
    c.listed[1] = NULL;
    node_list(&c.nodes[1], c.listed, 2);
    list(1);
    node_list(&c.nodes[1], c.listed, 2);
    wait_out_start(~0U);
    expect_old_data(1);
    assert_absent(c.nodes[1].store, "new", world.unix_ms);
    cluster_close(&c);
}

static void test_a_reset_node_awaits_the_old_one(void **state) {
    (void)state;
    (void)open_restored();
    pass_ms(5000);
    pull_next(&pull, &c.nodes[1], &c.nodes[0]);
    assert_true(pull_serve(&pull, true));
    pull_deliver(&pull, 50);
    assert_int_equal(pull.verdict, REPLICA_RESET);
    wait_out_start(~OLD);
    assert_true(is_held(1));
    assert_value(c.nodes[1].store, "new", world.unix_ms, "after the restore");
    cluster_close(&c);
}

static void switch_secret(struct node *n, const uint8_t *hash, uint8_t writer) {
    store_reset(n->store, (const uint8_t[STORE_WRITER_BYTES]){ writer });
    replica_set_secret(n->replica, hash, false);
}

/* The founder returns to its secret with its former data, and the others have left meanwhile. */
static void test_a_round_trip_of_the_hash_is_a_lost_majority(void **state) {
    (void)state;
    open_cluster(3);
    struct node *n = &c.nodes[0];
    assert_int_equal(voter_set_of(n)->lineage, 0);
    switch_secret(n, (const uint8_t[REPLICA_HASH_BYTES]){ 8 }, 11);
    c.listed[1] = NULL;
    c.listed[2] = NULL;
    node_list(n, c.listed, 3);
    switch_secret(n, fixture_hash, 12);
    replica_note_former_data(n->replica, false);
    live(1, LEAVE_MS + 1000);
    node_list(n, c.listed, 3);
    live(1, 1000);
    expect_voters(1, "12 ");
    assert_true(replica_has_lost_majority(n->replica));
    assert_int_not_equal(voter_set_of(n)->lineage, 0);
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_round_trip_of_the_hash_is_a_lost_majority),
        cmocka_unit_test(test_an_interrupted_transfer_awaits_a_member),
        cmocka_unit_test(test_the_only_listed_node_awaits_the_owner),
        cmocka_unit_test(test_no_horizon_without_its_vector),
        cmocka_unit_test(test_an_empty_node_that_was_away_is_accepted),
        cmocka_unit_test(test_waiting_nodes_agree_on_one_id),
        cmocka_unit_test(test_one_complete_copy_is_enough),
        cmocka_unit_test(test_a_release_that_never_awaits_a_restore_ends_the_wait),
        cmocka_unit_test(test_former_data_is_served),
        cmocka_unit_test(test_a_waiting_node_keeps_its_vector_whole),
        cmocka_unit_test(test_an_unlisted_node_takes_nobody_for_away),
        cmocka_unit_test(test_both_sides_keep_their_writes),
        cmocka_unit_test(test_a_kept_record_never_outlives_a_collected_delete),
        cmocka_unit_test(test_a_node_that_was_unlisted_keeps_nothing),
        cmocka_unit_test(test_a_reset_node_awaits_the_old_one),
    };
    return cmocka_run_group_tests_name("replica_lost_data", tests, NULL, NULL);
}
