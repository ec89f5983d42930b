/* SPDX-License-Identifier: Apache-2.0 */
/* Members that are listed, and were silent for so long that a node waits for them no more. */
#include "voter_set_fixture.h"

/* The third is listed, and was never heard. It is away a day after that, also when this node has begun again
 * meanwhile. */
static void test_a_member_that_never_responded(void **state) {
    (void)state;
    open_as(3, 3, (struct how){ .leave_ms = LEAVE_MS, .silent_keep_ms = RETENTION_MS });
    struct node *n = &c.nodes[0];
    pass_ms(RETENTION_MS);
    node_list(n, c.listed, 2);
    node_list(n, c.listed, 3);
    live(3, 5000);
    node_begin_again(n, 50);
    live(3, 5000);
    struct replica_view view;
    struct replica_now now = now_of(n);
    (void)node_collect(n);
    assert_true(replica_view(n->replica, 1, &now, &view));
    assert_false(view.is_away);
    pass_ms(RETENTION_MS);
    live(3, 5000);
    now = now_of(n);
    (void)node_collect(n);
    assert_true(replica_view(n->replica, 1, &now, &view));
    assert_true(view.is_away);
    cluster_close(&c);
}

static void live_retentions(int count) {
    for (int step = 0; step < 4 * count; step++) {
        pass_ms(RETENTION_MS / 4);
        live(7, 5000);
        for (size_t i = 0; i < 3; i++) {
            node_list(&c.nodes[i], c.listed, 3);
            (void)node_collect(&c.nodes[i]);
        }
    }
}

/* The second is away for the first alone, and its write takes days to get to the third. */
static void test_a_member_absent_for_one_node_only(void **state) {
    (void)state;
    open_as(3, ~0U, (struct how){ .leave_ms = LEAVE_MS, .silent_keep_ms = RETENTION_MS });
    set_link(0, 1, false);
    live_retentions(3);
    apart[2] = 1U << 1;
    const struct store_stamp stamp =
        fixture_put(c.nodes[1].store, "w", "v", 0, world.unix_ms).stamp;
    live_retentions(2);
    assert_false(store_covers(c.nodes[0].store, &stamp));
    apart[2] = 0;
    live_retentions(1);
    assert_value(c.nodes[0].store, "w", world.unix_ms, "v");
    assert_true(store_covers(c.nodes[0].store, &(struct store_stamp){ .hlc = stamp.hlc }));
    cluster_close(&c);
}

/* It says that it is starting, later than the replica last looked at the time. */
static void test_a_member_that_just_responded_is_awaited(void **state) {
    (void)state;
    open_as(2, ~0U, (struct how){ .leave_ms = LEAVE_MS });
    struct node *n = &c.nodes[0];
    live(1, 1000);
    const struct store_stamp stamp = fixture_put(n->store, "w", "v", 0, world.unix_ms).stamp;
    pass_ms(5000);
    const struct replica_todo todo = node_next(n);
    assert_int_equal(todo.kind, REPLICA_PULL);
    pass_ms(1);
    struct replica_now now = now_of(n);
    replica_pull_failed(n->replica, todo.ticket, true, "starting", &now);
    assert_false(replica_living_have(n->replica, &stamp));
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_member_that_never_responded),
        cmocka_unit_test(test_a_member_absent_for_one_node_only),
        cmocka_unit_test(test_a_member_that_just_responded_is_awaited),
    };
    return cmocka_run_group_tests_name("replica_away", tests, NULL, NULL);
}
