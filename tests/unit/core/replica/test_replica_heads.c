/* SPDX-License-Identifier: Apache-2.0 */
/* A node does not serve if its newest block or its clock is far from those of most members. */
#include "replica_serving.h"

#define NOT_TOLD UINT64_MAX

static struct level_row {
    const char *name;
    uint64_t heads[3]; /* Of the others, beyond our own. */
    /* The ages of our head's timestamp and of theirs. NOT_TOLD: they run an older release. */
    uint64_t ages_ms[2];
    int64_t clocks[3]; /* Of the others, beyond our own. */
    bool want;
    const char *text;
} level_rows[] = {
    { "all_level", { 0, 0, 0 }, { 0, 0 }, { 0, 0, 0 }, true, "" },
    { "heads_at_the_limit", { 1000, 1000, 1000 }, { 10000, 0 }, { 0, 0, 0 }, true, "" },
    { "heads_past_it", { 1, 1, 0 }, { 10001, 0 }, { 0, 0, 0 }, false, "block by more than 10 s" },
    { "every_feed_is_late", { 5, 5, 5 }, { 501000, 500000 }, { 0, 0, 0 }, true, "" },
    { "chain_has_halted", { 0, 0, 0 }, { 500000, NOT_TOLD }, { 0, 0, 0 }, true, "" },
    { "level_with_older_nodes", { 5, 5, 5 }, { 10000, NOT_TOLD }, { 0, 0, 0 }, true, "" },
    { "behind_older_nodes", { 5, 5, 5 }, { 10001, NOT_TOLD }, { 0, 0, 0 }, false, "newest block" },
    { "one_liar_about_heads", { 1000000, 0, 0 }, { 10001, 0 }, { 0, 0, 0 }, true, "" },
    { "clocks_at_the_limit", { 0, 0, 0 }, { 0, 0 }, { 5000, -5000, 5000 }, true, "" },
    { "clocks_past_it", { 0, 0, 0 }, { 0, 0 }, { 5001, 5001, 0 }, false, "clock" },
    { "clocks_behind", { 0, 0, 0 }, { 0, 0 }, { -5001, -5001, 0 }, false, "clock" },
    { "one_liar_about_clocks", { 0, 0, 0 }, { 0, 0 }, { 0, 600000, 0 }, true, "" },
};

/* When all feeds stop, an older release's clock moves on, but its head gets no newer. */
static void test_an_older_node_repeats_its_head(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    struct node *n = &c.nodes[0];
    replica_set_head(n->replica, 500, now_of(n).unix_ms);
    replica_set_head(c.nodes[1].replica, 501, 0);
    static struct pull pull;
    for (size_t i = 0; i < 2; i++) {
        pull_send(&pull, n, &c.nodes[1], node_next(n).ticket);
        assert_true(pull_serve(&pull, true));
        pull_deliver(&pull, 0);
        struct replica_now now = now_of(n);
        struct status why;
        assert_true(replica_is_level(n->replica, &now, &why));
        pass_ms(20000);
    }
    cluster_close(&c);
}

static void test_level(void **state) {
    const struct level_row *row = *state;
    struct cluster c;
    cluster_open(&c, 4);
    struct node *n = &c.nodes[0];
    const uint64_t unix_ms = now_of(n).unix_ms;
    const uint64_t theirs_unix_ms = row->ages_ms[1] == NOT_TOLD ? 0 : unix_ms - row->ages_ms[1];
    replica_set_head(n->replica, 500, unix_ms - row->ages_ms[0]);
    replica_set_head(n->replica, 400, unix_ms); /* A head does not go back. */
    static struct pull pull;
    for (size_t i = 0; i < 3; i++) {
        replica_set_head(c.nodes[i + 1].replica, 500 + row->heads[i], theirs_unix_ms);
        struct replica_todo todo = node_next(n);
        size_t to = (size_t)todo.wallet.bytes[0] - 1;
        pull_send(&pull, n, &c.nodes[to], todo.ticket);
        replica_set_head(c.nodes[to].replica, 500 + row->heads[to - 1], theirs_unix_ms);
        c.nodes[to].clock_ms = row->clocks[to - 1];
        assert_true(pull_serve(&pull, true));
        pull_deliver(&pull, 0);
    }
    struct replica_now now = now_of(n);
    struct status why;
    assert_int_equal(replica_is_level(n->replica, &now, &why), row->want);
    assert_non_null(strstr(why.text, row->text));
    assert_int_equal(why.text[0] == '\0', row->want);
    /* What was heard long ago says nothing. */
    pass_ms(30001);
    now = now_of(n);
    assert_true(replica_is_level(n->replica, &now, &why));
    cluster_close(&c);
}

int main(void) {
    struct CMUnitTest tests[1 + TEST_ROWS(level_rows)] = {
        cmocka_unit_test(test_an_older_node_repeats_its_head),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_level, level_rows);
    return _cmocka_run_group_tests("replica_heads", tests, count, NULL, NULL);
}
