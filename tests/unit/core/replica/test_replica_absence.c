/* SPDX-License-Identifier: Apache-2.0 */
/* Reads that must be sure that a key holds nothing: whom they have asked, and how many must have
 * answered since. */
#include "replica_fixture.h"

/* All in service, each a long poll of every other. */
static void cluster_open(struct cluster *c, size_t count) {
    cluster_boot(c, count);
    cluster_join(c, count);
    for (size_t i = 0; i < count; i++) {
        pull_round(c, &c->nodes[i], 0xff);
        assert_true(is_in_service(&c->nodes[i]));
    }
}

static struct replica_absence prove(const struct node *n, uint64_t moment) {
    struct replica_absence absence;
    replica_prove_absence(n->replica, moment, &absence);
    return absence;
}

static struct need_row {
    const char *name;
    size_t count;
    uint32_t needed;
} need_rows[] = {
    { "alone", 1, 0 }, { "two", 2, 0 },  { "three", 3, 1 },
    { "four", 4, 1 },  { "five", 5, 2 }, { "six", 6, 2 },
};

/* So many that no majority is without one of them, this node aside. */
static void test_read_quorum_size(void **state) {
    const struct need_row *row = *state;
    struct cluster c;
    cluster_open(&c, row->count);
    struct node *n = &c.nodes[0];
    uint64_t moment = replica_ask_absence(n->replica);
    assert_int_equal(prove(n, moment).needed_count, row->needed);
    assert_int_equal(prove(n, moment).is_proven, row->needed == 0);
    pass_ms(100);
    pull_round(&c, n, (1U << (row->needed + 1)) - 1);
    assert_true(prove(n, moment).is_proven);
    cluster_close(&c);
}

/* The member has nothing to tell, and would say so in some seconds: another pull takes the place of
 * that one, and is answered at once. */
static void test_takes_the_place_of_a_long_poll(void **state) {
    (void)state;
    struct cluster c;
    static struct pull polls[2];
    static struct pull anew[2];
    cluster_open(&c, 3);
    struct node *n = &c.nodes[0];
    pass_ms(100);
    for (size_t i = 0; i < 2; i++) {
        pull_next(&polls[i], n, &c.nodes[i + 1]);
        assert_int_equal(polls[i].request.wait_ms, FIXTURE_WAIT_MS);
        assert_false(pull_serve(&polls[i], false));
    }
    assert_int_equal(node_next(n).kind, REPLICA_IDLE);
    (void)fixture_put(c.nodes[2].store, "k", "v", 0, world.unix_ms);
    uint64_t moment = replica_ask_absence(n->replica);
    for (size_t i = 0; i < 2; i++) {
        struct replica_todo todo = node_next(n);
        assert_int_equal(todo.kind, REPLICA_PULL);
        assert_int_equal(todo.ended, polls[i].ticket);
        pull_send(&anew[i], n, &c.nodes[i + 1], todo.ticket);
        assert_int_equal(anew[i].request.wait_ms, 0);
    }
    assert_int_equal(node_next(n).kind, REPLICA_IDLE);
    /* The former one's answer was under way. */
    assert_true(pull_serve(&polls[1], false));
    pull_deliver(&polls[1], 99);
    assert_int_equal(polls[1].verdict, REPLICA_DROP);
    assert_false(prove(n, moment).is_proven);
    assert_true(pull_serve(&anew[1], false));
    pull_deliver(&anew[1], 99);
    assert_true(prove(n, moment).is_proven);
    assert_value(n->store, "k", world.unix_ms, "v");
    /* The member is asked for its news again at once: others' writes wait for that. */
    pull_next(&polls[1], n, &c.nodes[2]);
    assert_int_equal(polls[1].request.wait_ms, FIXTURE_WAIT_MS);
    cluster_close(&c);
}

/* Reads that come while the members are being asked share the next time. */
static void test_reads_share(void **state) {
    (void)state;
    struct cluster c;
    static struct pull first;
    static struct pull second;
    cluster_open(&c, 3);
    struct node *n = &c.nodes[0];
    pass_ms(100);
    uint64_t early = replica_ask_absence(n->replica);
    pull_next(&first, n, &c.nodes[1]);
    node_pull_failed(n, node_next(n).ticket, "it does not answer"); /* The other member. */
    uint64_t moments[100];
    for (size_t i = 0; i < 100; i++) {
        moments[i] = replica_ask_absence(n->replica);
        assert_int_equal(node_next(n).kind, REPLICA_IDLE); /* It backs off, too. */
    }
    assert_true(pull_serve(&first, false));
    pull_deliver(&first, 99);
    assert_true(prove(n, early).is_proven);
    assert_false(prove(n, moments[0]).is_proven); /* The page may be older than it. */
    pull_next(&second, n, &c.nodes[1]);
    assert_int_equal(second.request.wait_ms, 0);
    assert_true(pull_serve(&second, false));
    pull_deliver(&second, 99);
    for (size_t i = 0; i < 100; i++) {
        assert_true(prove(n, moments[i]).is_proven);
    }
    cluster_close(&c);
}

/* What a member shared that has left may be on one copy less: one more must answer, until this node
 * has pulled as a starting one does. */
static void test_member_left(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 6);
    struct node *n = &c.nodes[0];
    c.listed[5] = NULL;
    node_list(n, c.listed, 6);
    uint64_t moment = replica_ask_absence(n->replica);
    assert_int_equal(prove(n, moment).needed_count, 3);
    pass_ms(100);
    pull_round(&c, n, 0x7);
    assert_int_equal(prove(n, moment).asked_count, 2);
    assert_false(prove(n, moment).is_proven);
    pass_ms(6000);
    pull_round(&c, n, 0xf);
    assert_true(prove(n, moment).is_proven);
    assert_int_equal(prove(n, moment).needed_count, 2);
    cluster_close(&c);
}

/* A node that served without enough others may lack what it had acknowledged itself. */
static void test_after_a_durability_reset(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 3);
    cluster_join(&c, 1);
    struct node *n = &c.nodes[1];
    pull_round(&c, &c.nodes[0], 0x7);
    pull_round(&c, n, 0x1);
    assert_false(is_in_service(n));
    pass_ms(FIXTURE_START_WAIT_MS);
    pull_round(&c, n, 0x1);
    assert_true(is_in_service(n));
    assert_int_equal(stats_of(n).durability_reset_count, 1);
    uint64_t moment = replica_ask_absence(n->replica);
    pass_ms(100);
    pull_round(&c, n, 0x1);
    assert_int_equal(prove(n, moment).asked_count, 1);
    assert_false(prove(n, moment).is_proven);
    cluster_close(&c);
}

/* Others may not have seen yet that the members have changed. */
static void test_members_have_changed(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 3);
    struct node *n = &c.nodes[0];
    struct replica_cfg cfg = fixture_replica_cfg();
    cfg.members_age_max_ms = 5000;
    replica_close(&n->replica);
    assert_ok(replica_init(&n->replica, &cfg));
    cluster_join(&c, 3);
    pull_round(&c, n, 0x7);
    assert_int_equal(prove(n, 1).needed_count, 2);
    pass_ms(5000);
    pull_round(&c, n, 0x7);
    assert_int_equal(prove(n, 1).needed_count, 1);
    node_list(n, c.listed, 3); /* The same. */
    assert_int_equal(prove(n, 1).needed_count, 1);
    cluster_close(&c);
}

/* A node that was told to begin again has an empty store. */
static void test_out_of_service(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    struct node *n = &c.nodes[0];
    uint64_t moment = replica_ask_absence(n->replica);
    assert_true(prove(n, moment).is_proven);
    node_begin_again(n, 50);
    assert_false(prove(n, moment).is_proven);
    cluster_close(&c);
}

int main(void) {
    struct CMUnitTest tests[16] = {
        cmocka_unit_test(test_takes_the_place_of_a_long_poll),
        cmocka_unit_test(test_reads_share),
        cmocka_unit_test(test_member_left),
        cmocka_unit_test(test_after_a_durability_reset),
        cmocka_unit_test(test_members_have_changed),
        cmocka_unit_test(test_out_of_service),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_read_quorum_size, need_rows);
    return _cmocka_run_group_tests("replica_absence", tests, count, NULL, NULL);
}
