/* SPDX-License-Identifier: Apache-2.0 */
/* Histories that no random one reaches: each goes wrong when one clause of a rule is left out. Node
 * 0 is the one that must not take a write for known before it has seen it. */
#include "replica_fixture.h"

#define STEP_MS (RETENTION_MS / 20)
#define COMPACT_AFTER_MS (RETENTION_MS + SKEW_MS)
/* Vectors are shortened to multiples of it. */
#define PART_MS (COMPACT_AFTER_MS / 8 + 1)

static struct cluster c;
static struct pull pull;

/* They are not compared here. */
static void fail_digest(struct node *n, uint32_t ticket) {
    struct replica_now now = now_of(n);
    replica_digest_failed(n->replica, ticket, &now);
}

/* n pulls from all that it wants to, and that are `up`. */
static void pull_all(struct node *n, unsigned up) {
    for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE; todo = node_next(n)) {
        size_t to = (size_t)todo.wallet.bytes[0] - 1;
        if (todo.kind == REPLICA_DIGEST) {
            fail_digest(n, todo.ticket);
        } else if ((up >> to & 1) == 0) {
            node_pull_failed(n, todo.ticket, "it is cut off");
        } else {
            pull_send(&pull, n, &c.nodes[to], todo.ticket);
            assert_true(pull_serve(&pull, true));
            pull_deliver(&pull, 99);
        }
    }
}

/* n asks that node, and nobody else. */
static void pull_from(struct pull *p, struct node *n, struct node *to) {
    p->stage = PULL_FREE;
    for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE; todo = node_next(n)) {
        if (todo.kind == REPLICA_DIGEST) {
            fail_digest(n, todo.ticket);
        } else if (wallet_equal(&todo.wallet, &to->wallet)) {
            pull_send(p, n, to, todo.ticket);
        } else {
            node_pull_failed(n, todo.ticket, "it is cut off");
        }
    }
    assert_int_equal(p->stage, PULL_ASKED);
}

/* Each pulls from those in its `up`, and forgets what it may. */
static void live(const unsigned *up, uint64_t span_ms) {
    for (uint64_t ms = 0; ms < span_ms; ms += STEP_MS) {
        pass_ms(STEP_MS);
        for (size_t i = 0; i < c.count; i++) {
            node_list(&c.nodes[i], c.listed, c.count);
            pull_all(&c.nodes[i], up[i]);
            (void)node_collect(&c.nodes[i]);
        }
    }
}

static const unsigned all_up[FIXTURE_NODES_MAX] = { 7, 7, 7 };
static const unsigned without_2[FIXTURE_NODES_MAX] = { 2, 1, 0 };

/* All in service for so long that vectors are shortened. */
static void open_old_cluster(size_t count) {
    cluster_boot(&c, count);
    cluster_join(&c, count);
    live(all_up, 3 * RETENTION_MS);
    assert_true(is_in_service(&c.nodes[0]));
}

static void boot_again(size_t idx, uint8_t writer) {
    struct node *n = &c.nodes[idx];
    node_close(n);
    node_boot(n, (uint8_t)idx, writer);
    replica_set_secret(n->replica, fixture_hash, false);
    node_list(n, c.listed, c.count);
}

/* Node 1 is cut off, and writes w. Ten hours later node 0 has just pulled from node 2. */
static void write_unheard(void) {
    static const unsigned without_1[FIXTURE_NODES_MAX] = { 4, 0, 1 };
    open_old_cluster(3);
    pass_ms(1000);
    (void)fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms);
    live(without_1, 9 * STEP_MS);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c.nodes[0], 4);
    pass_ms(FIXTURE_WAIT_MS);
}

/* Node 2 is back, and has w. */
static void assert_w_arrives(void) {
    pass_ms(FIXTURE_WAIT_MS);
    assert_value(c.nodes[2].store, "w", world.unix_ms, "v");
    pull_all(&c.nodes[0], 4);
    assert_value(c.nodes[0].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

/* What an incarnation wrote unheard may have gone elsewhere before it ended: it goes on to bound what
 * counts as known. */
static void test_the_incarnation_has_ended(void **state) {
    (void)state;
    write_unheard();
    pull_all(&c.nodes[2], 2);
    boot_again(1, 50);
    live(without_2, 16 * STEP_MS);
    assert_w_arrives();
}

/* The same, and it came elsewhere when the next incarnation was there already: the page was on its way. */
static void test_the_page_was_on_its_way(void **state) {
    (void)state;
    static struct pull late;
    write_unheard();
    pull_from(&late, &c.nodes[2], &c.nodes[1]);
    assert_true(pull_serve(&late, true));
    boot_again(1, 50);
    pull_all(&c.nodes[1], 1);
    pass_ms(FIXTURE_START_WAIT_MS);
    pull_all(&c.nodes[1], 1);
    assert_true(is_in_service(&c.nodes[1]));
    pull_all(&c.nodes[0], 6);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c.nodes[0], 6);
    pull_deliver(&late, 99);
    assert_int_equal(late.verdict, REPLICA_TAKE);
    live(without_2, COMPACT_AFTER_MS + 4 * STEP_MS);
    assert_w_arrives();
}

/* Node 2 has w from node 1, which has ended, and node 0 cannot reach it. Half a day later it gives w to node
 * 3 alone, just after node 0 has pulled from that, and ends too. The rest of the day node 0 cannot reach node
 * 3. That it has pulled from everybody since node 1 ended says nothing of w: it was always elsewhere. */
static void be_elsewhere(bool has_new_wallet) {
    static const unsigned all_four[FIXTURE_NODES_MAX] = { 15, 15, 15, 15 };
    static const unsigned without_1[FIXTURE_NODES_MAX] = { 12, 0, 9, 5 };
    static const unsigned apart_from_2[FIXTURE_NODES_MAX] = { 10, 9, 0, 3 };
    static const unsigned apart_from_3[FIXTURE_NODES_MAX] = { 6, 5, 3, 0 };
    cluster_boot(&c, 4);
    cluster_join(&c, 4);
    live(all_four, 3 * RETENTION_MS);
    pass_ms(1000);
    (void)fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms);
    live(without_1, 9 * STEP_MS);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c.nodes[2], 2);
    boot_again(1, 50);
    live(apart_from_2, 10 * STEP_MS);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c.nodes[3], 4);
    assert_value(c.nodes[3].store, "w", world.unix_ms, "v");
    boot_again(2, 51);
    c.nodes[2].wallet.bytes[1] = has_new_wallet ? 1 : 0;
    live(apart_from_3, 14 * STEP_MS);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c.nodes[0], 8);
    assert_value(c.nodes[0].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

static void test_it_was_always_elsewhere(void **state) {
    (void)state;
    be_elsewhere(false);
    be_elsewhere(true);
}

/* Until so long before or after the next time that vectors are shortened to. */
static void pass_until_part(int64_t span_ms) {
    uint64_t left_ms = 2 * PART_MS - world.unix_ms % PART_MS;
    pass_ms((uint64_t)((int64_t)left_ms + span_ms));
}

/* A member joins and writes a moment before node 0 reads the list without it, which was old by
 * then. Node 0 never pulls from it, and it leaves. */
static void test_listed_a_moment_before(void **state) {
    (void)state;
    open_old_cluster(2);
    struct node *n = &c.nodes[0];
    struct node *other = &c.nodes[1];
    struct node *last = &c.nodes[2];
    struct node *all[] = { n, other, last };
    node_boot(last, 2, 50);
    c.listed[2] = last;
    replica_set_secret(last->replica, fixture_hash, false);
    pass_until_part(-(int64_t)FIXTURE_START_WAIT_MS - 2000);
    node_list(other, all, 3);
    node_list(last, all, 3);
    pull_all(last, 2);
    pass_ms(FIXTURE_START_WAIT_MS);
    pull_all(last, 2);
    assert_true(is_in_service(last));
    (void)fixture_put(last->store, "w", "v", 0, world.unix_ms);
    pass_ms(12000);
    node_list(n, all, 2);
    pass_ms(10000);
    node_list(n, all, 3);
    pull_all(n, 2);
    pull_all(other, 4);
    assert_value(other->store, "w", world.unix_ms, "v");
    node_list(n, all, 2);
    node_list(other, all, 2);
    for (uint64_t ms = 0; ms < COMPACT_AFTER_MS; ms += STEP_MS) {
        pass_ms(STEP_MS);
        node_list(n, all, 2);
        pull_all(n, 0);
        (void)node_collect(n);
    }
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(n, 2);
    assert_value(n->store, "w", world.unix_ms, "v");
    node_close(last);
    cluster_close(&c);
}

static uint64_t rest_of(const struct node *n, bool of_floor) {
    struct store_known_entry entries[FIXTURE_KNOWN_MAX];
    struct store_known known;
    assert_ok(of_floor ? store_floor_copy(n->store, entries, FIXTURE_KNOWN_MAX, &known)
                       : store_known_copy(n->store, entries, FIXTURE_KNOWN_MAX, &known));
    return known.rest_hlc;
}

/* Another incarnation of the member was heard of: what was known of the one before it tells nothing now.
 * */
static void test_nothing_is_shortened_in_doubt(void **state) {
    (void)state;
    static const unsigned apart[FIXTURE_NODES_MAX] = { 0, 0, 0 };
    open_old_cluster(2);
    struct node *n = &c.nodes[0];
    uint64_t rest_hlc = rest_of(n, false);
    assert_true(rest_hlc > 0);
    pass_ms(FIXTURE_WAIT_MS);
    pull_next(&pull, &c.nodes[1], n);
    pull.request.state.incarnation[0] = 77;
    (void)pull_serve(&pull, true);
    node_pull_failed(&c.nodes[1], pull.ticket, "it was lost");
    live(apart, 10 * STEP_MS);
    assert_true(rest_of(n, false) == rest_hlc);
    cluster_close(&c);
}

/* The others have shortened their vectors, and this node has not got there yet: its own floor must
 * not turn it away from itself. */
static void test_the_horizon_follows_the_vector(void **state) {
    (void)state;
    cluster_boot(&c, 2);
    cluster_join(&c, 2);
    struct node *n = &c.nodes[0];
    (void)fixture_put(c.nodes[1].store, "k", "v", 0, world.unix_ms);
    pull_all(n, 2);
    pull_all(&c.nodes[1], 1);
    for (size_t i = 0; i < 5; i++) {
        pass_ms(FIXTURE_SETTLE_MS / 2);
        pull_from(&pull, &c.nodes[1], n);
        pull.request.known.rest_hlc = HLC(NOW - RETENTION_MS, 0);
        assert_true(pull_serve(&pull, true));
        assert_int_equal(pull.answer, REPLICA_ANSWER_PAGE);
        pull_deliver(&pull, 99);
        (void)fixture_put(c.nodes[1].store, "k", "v", 0, world.unix_ms);
        struct replica_todo todo = node_next(n);
        assert_int_equal(todo.kind, REPLICA_PULL);
        pull_send(&pull, n, &c.nodes[1], todo.ticket);
        assert_true(pull_serve(&pull, true));
        pull.records[0].is_forged = true; /* It answers, and is not pulled to the end. */
        pull_deliver(&pull, 99);
    }
    (void)node_collect(n);
    assert_true(rest_of(n, false) == 0);
    assert_true(rest_of(n, true) == 0);
    cluster_close(&c);
}

/* A node was out of the registry between two of its reads, and is listed again as another instance.
 * */
static void test_a_short_absence(void **state) {
    (void)state;
    cluster_boot(&c, 2);
    cluster_join(&c, 2);
    struct node *n = &c.nodes[0];
    pull_all(n, 2);
    assert_true(is_in_service(n));
    struct replica_member members[] = { member_of(n), member_of(&c.nodes[1]) };
    members[0].instance_id = 77;
    assert_ok(replica_set_members(n->replica, &members[0], members, 2, &world));
    assert_false(is_in_service(n));
    cluster_close(&c);
}

/* The registry does not list a node for a moment, while a member is dead. The others have waited for it ever
 * since: that they go on to shorten their vectors is no reason to drop its data hours later. */
static void test_a_short_absence_beside_a_dead_member(void **state) {
    (void)state;
    open_old_cluster(3);
    struct node *n = &c.nodes[0];
    live(without_2, STEP_MS);
    node_list(n, &c.listed[1], 2);
    live(without_2, 10 * STEP_MS);
    assert_int_equal(stats_of(n).reset_count, 0);
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_incarnation_has_ended),
        cmocka_unit_test(test_the_page_was_on_its_way),
        cmocka_unit_test(test_it_was_always_elsewhere),
        cmocka_unit_test(test_listed_a_moment_before),
        cmocka_unit_test(test_nothing_is_shortened_in_doubt),
        cmocka_unit_test(test_the_horizon_follows_the_vector),
        cmocka_unit_test(test_a_short_absence),
        cmocka_unit_test(test_a_short_absence_beside_a_dead_member),
    };
    return cmocka_run_group_tests_name("replica_histories", tests, NULL, NULL);
}
