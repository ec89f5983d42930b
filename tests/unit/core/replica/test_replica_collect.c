/* SPDX-License-Identifier: Apache-2.0 */
/* What a node may forget, that it must know its cluster's members lately for that, and what becomes
 * of one that was not among them. */
#include "replica_fixture.h"

#define AGE_MAX_MS 30000

/* A node alone, in service, with a tombstone that is old enough. */
static void boot_alone(struct node *n, uint32_t age_max_ms) {
    struct replica_cfg cfg = fixture_replica_cfg();
    cfg.members_age_max_ms = age_max_ms;
    node_boot(n, 0, 1);
    replica_close(&n->replica);
    assert_ok(replica_init(&n->replica, &cfg));
    struct node *all[] = { n };
    node_list(n, all, 1);
    replica_set_secret(n->replica, fixture_hash, true);
    (void)node_next(n);
    assert_true(is_in_service(n));
    (void)fixture_delete(n->store, "k", world.unix_ms);
    pass_ms(RETENTION_MS + 1);
}

static void test_forgets_with_fresh_members(void **state) {
    (void)state;
    struct node n = { 0 };
    boot_alone(&n, AGE_MAX_MS);
    struct node *all[] = { &n };
    node_list(&n, all, 1);
    pass_ms(AGE_MAX_MS);
    assert_int_equal(node_collect(&n).removed_count, 1);
    node_close(&n);
}

static void test_keeps_with_old_members(void **state) {
    (void)state;
    struct node n = { 0 };
    boot_alone(&n, AGE_MAX_MS);
    struct node *all[] = { &n };
    node_list(&n, all, 1);
    pass_ms(AGE_MAX_MS + 1);
    assert_int_equal(node_collect(&n).removed_count, 0);
    node_list(&n, all, 1);
    pass_ms(STORE_COLLECT_RETRY_MS);
    node_list(&n, all, 1);
    assert_int_equal(node_collect(&n).removed_count, 1);
    node_close(&n);
}

static void test_without_limit(void **state) {
    (void)state;
    struct node n = { 0 };
    boot_alone(&n, 0);
    assert_int_equal(node_collect(&n).removed_count, 1);
    node_close(&n);
}

/* ---- A node that was out of the registry ---- */

/* a pulls from b once, and the verdict on the page. */
static enum replica_verdict pull(struct node *a, struct node *b) {
    static struct pull p;
    pass_ms(FIXTURE_WAIT_MS);
    struct replica_todo todo = node_next(a);
    if (todo.kind == REPLICA_DIGEST) { /* Not now. */
        struct replica_now now = now_of(a);
        replica_digest_failed(a->replica, todo.ticket, &now);
        todo = node_next(a);
    }
    assert_int_equal(todo.kind, REPLICA_PULL);
    pull_send(&p, a, b, todo.ticket);
    (void)pull_serve(&p, true);
    assert_int_equal(p.stage, PULL_ANSWERED);
    assert_int_not_equal(p.answer, REPLICA_ANSWER_REFUSE);
    pull_deliver(&p, 9);
    return p.verdict;
}

/* Vectors are shortened up to when a member was pulled, not to when either of the two says that this
 * was: what the member writes until then would be lost here. */
static void test_a_wrong_clock(void **state) {
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct pair p;
        pair_open(&p);
        struct node *wrong = i == 0 ? &p.a : &p.b;
        assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
        pass_ms(RETENTION_MS + SKEW_MS); /* Nothing is left of before they met. */
        wrong->clock_ms = 10 * RETENTION_MS;
        assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
        (void)node_collect(&p.a);
        wrong->clock_ms = 0;
        (void)fixture_put(p.b.store, "m", "v", 0, world.unix_ms);
        pass_ms(2 * (RETENTION_MS + SKEW_MS));
        (void)node_collect(&p.a);
        assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
        assert_value(p.a.store, "m", world.unix_ms, "v");
        pair_close(&p);
    }
}

/* n pulls from all that it wants to, and that are `up`. */
static void pull_all(struct cluster *c, struct node *n, unsigned up) {
    static struct pull p;
    for (;;) {
        struct replica_todo todo = node_next(n);
        if (todo.kind == REPLICA_IDLE) {
            return;
        }
        if (todo.kind == REPLICA_DIGEST) { /* Not here. */
            struct replica_now now = now_of(n);
            replica_digest_failed(n->replica, todo.ticket, &now);
            continue;
        }
        size_t to = (size_t)todo.wallet.bytes[0] - 1;
        if ((up >> to & 1) == 0) {
            node_pull_failed(n, todo.ticket, "it is cut off");
            continue;
        }
        pull_send(&p, n, &c->nodes[to], todo.ticket);
        if (pull_serve(&p, true)) {
            pull_deliver(&p, 99);
        }
    }
}

/* Makes the first `count` pull and collect for a while, each from those in `up`. */
static void live(struct cluster *c, size_t count, unsigned up, uint64_t span_ms) {
    for (uint64_t ms = 0; ms < span_ms; ms += RETENTION_MS / 20) {
        pass_ms(RETENTION_MS / 20);
        for (size_t i = 0; i < count; i++) {
            node_list(&c->nodes[i], c->listed, c->count);
            pull_all(c, &c->nodes[i], up);
            (void)node_collect(&c->nodes[i]);
        }
    }
}

/* Each incarnation writes under another id, and may end before the bound that the one before it left does. */
static void test_a_member_that_restarts_often(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 2);
    cluster_join(&c, 1);
    live(&c, 2, ~0U, 3 * RETENTION_MS);
    struct node *n = &c.nodes[1];
    for (uint8_t boot = 0; boot < 20; boot++) {
        node_close(n);
        node_boot(n, 1, (uint8_t)(100 + boot));
        n->wallet.bytes[1] = boot; /* A restarted enclave has a new one. */
        replica_set_secret(n->replica, fixture_hash, false);
        live(&c, 2, ~0U, RETENTION_MS / 10);
        assert_true(is_in_service(n));
        (void)fixture_put(n->store, "k", "v", 0, world.unix_ms);
        live(&c, 2, ~0U, RETENTION_MS / 2);
        assert_in_range(store_known_count(c.nodes[0].store), 0, 8);
    }
    assert_value(c.nodes[0].store, "k", world.unix_ms, "v");
    cluster_close(&c);
}

/* Node 0 cannot read the registry while node 2 joins and writes. Then node 2 is cut off, and only node 1
 * hears of the write before it leaves. Node 0 must not take it for known by then. */
static void test_a_member_that_is_listed_late(void **state) {
    (void)state;
    struct cluster c;
    cluster_boot(&c, 3);
    c.listed[2] = NULL;
    cluster_join(&c, 3);
    live(&c, 2, 3, 3 * RETENTION_MS);
    c.listed[2] = &c.nodes[2];
    node_list(&c.nodes[1], c.listed, 3);
    node_list(&c.nodes[2], c.listed, 3);
    for (size_t i = 0; i < 5; i++) {
        pass_ms(10000);
        pull_all(&c, &c.nodes[2], 2);
    }
    assert_true(is_in_service(&c.nodes[2]));
    (void)fixture_put(c.nodes[2].store, "w", "v", 0, world.unix_ms);
    for (uint64_t ms = 0; ms < RETENTION_MS / 2; ms += 10000) {
        pass_ms(10000);
        pull_all(&c, &c.nodes[0], 2);
        pull_all(&c, &c.nodes[1], 1);
    }
    live(&c, 2, 3, 2 * RETENTION_MS);
    pass_ms(40000);
    pull_all(&c, &c.nodes[0], 2);
    pull_all(&c, &c.nodes[2], 2); /* Node 1 hears that it lives. */
    pull_all(&c, &c.nodes[1], 1 | 4);
    c.listed[2] = NULL;
    node_list(&c.nodes[0], c.listed, 3);
    (void)node_collect(&c.nodes[0]);
    pass_ms(FIXTURE_WAIT_MS);
    pull_all(&c, &c.nodes[0], 2);
    assert_value(c.nodes[1].store, "w", world.unix_ms, "v");
    assert_value(c.nodes[0].store, "w", world.unix_ms, "v");
    cluster_close(&c);
}

/* Each pulls from those that it reaches, and forgets what it may. */
static void live_apart(struct cluster *c, const unsigned *up, uint64_t span_ms) {
    for (uint64_t ms = 0; ms < span_ms; ms += RETENTION_MS / 20) {
        pass_ms(RETENTION_MS / 20);
        for (size_t i = 0; i < c->count; i++) {
            pull_all(c, &c->nodes[i], up[i]);
            (void)node_collect(&c->nodes[i]);
        }
    }
}

/* Three that do not wait for each other for ever. */
static void open_for_days(struct cluster *c) {
    cluster_boot(c, 3);
    for (size_t i = 0; i < c->count; i++) {
        struct replica_cfg cfg = fixture_replica_cfg();
        cfg.voter_silence_ms = RETENTION_MS / 10;
        cfg.silent_keep_ms = RETENTION_MS;
        replica_close(&c->nodes[i].replica);
        assert_ok(replica_init(&c->nodes[i].replica, &cfg));
    }
    cluster_join(c, 1);
}

static bool is_away(const struct node *n, size_t idx) {
    struct replica_now now = now_of(n);
    struct replica_view view;
    assert_true(replica_view(n->replica, idx, &now, &view));
    return view.is_away;
}

/* Two of three do not reach each other for days, and go on with the third. Each takes the other for one that is
 * away. Neither was, and neither has to drop anything when they meet again. */
static void test_a_link_that_was_broken(void **state) {
    (void)state;
    struct cluster c;
    open_for_days(&c);
    static const unsigned all_up[] = { 7, 7, 7 };
    static const unsigned broken[] = { 2, 5, 2 };
    live_apart(&c, all_up, 2 * RETENTION_MS);
    live_apart(&c, broken, 3 * RETENTION_MS);
    assert_true(view_of(&c.nodes[2]).is_away);
    (void)fixture_put(c.nodes[2].store, "k", "v", 0, world.unix_ms);
    live_apart(&c, all_up, RETENTION_MS);
    for (size_t i = 0; i < c.count; i++) {
        assert_true(is_in_service(&c.nodes[i]));
        assert_int_equal(stats_of(&c.nodes[i]).reset_count, 0);
        assert_value(c.nodes[i].store, "k", world.unix_ms, "v");
    }
    cluster_close(&c);
}

/* The third starts, and reaches the others, but these do not reach it: its port is closed, say. It lives, and is
 * waited for. It was away with each collection, and back with each request, and nobody remembered others that
 * had left. */
static void test_a_member_with_only_outgoing_connections(void **state) {
    (void)state;
    struct cluster c;
    open_for_days(&c);
    static const unsigned one_way[] = { 2, 1, 3 };
    static const unsigned gone[] = { 2, 1, 0 };
    live_apart(&c, one_way, 2 * RETENTION_MS);
    assert_false(is_away(&c.nodes[0], 1));
    live_apart(&c, gone, RETENTION_MS / 2);
    assert_false(is_away(&c.nodes[0], 1));
    live_apart(&c, gone, RETENTION_MS);
    assert_true(is_away(&c.nodes[0], 1));
    cluster_close(&c);
}

/* Two nodes that know the same; then a writes what b does not hear of. */
static void open_apart(struct pair *p) {
    pair_open(p);
    node_pull_failed(&p->b, node_next(&p->b).ticket, "not now");
    assert_true(is_in_service(&p->b));
    (void)fixture_put(p->b.store, "k", "v", 0, world.unix_ms);
    assert_int_equal(pull(&p->a, &p->b), REPLICA_TAKE);
    (void)fixture_put(p->a.store, "l", "v", 0, world.unix_ms);
    pass_ms(RETENTION_MS + SKEW_MS);
}

/* a's registry lists both. */
static void list_back(struct pair *p) {
    struct node *all[] = { &p->a, &p->b };
    node_list(&p->a, all, 2);
}

static void list_away(struct pair *p) {
    struct node *other[] = { &p->b };
    node_list(&p->a, other, 1);
}

static void shorten(struct node *b) {
    uint64_t at_unix_ms = world.unix_ms - RETENTION_MS;
    assert_ok(store_compact_known(b->store, HLC(at_unix_ms, 0), world.unix_ms));
}

static void test_drops_what_counts_as_known(void **state) {
    (void)state;
    struct pair p;
    open_apart(&p);
    list_away(&p);
    shorten(&p.b);
    list_back(&p);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_RESET);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE); /* With nothing, and from the beginning. */
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
    pair_close(&p);
}

/* a was out of the registry between two of its reads: only its new instance id tells of that. */
static void test_drops_after_an_absence_it_never_saw(void **state) {
    (void)state;
    struct pair p;
    open_apart(&p);
    shorten(&p.b);
    struct replica_member members[] = { member_of(&p.a), member_of(&p.b) };
    members[0].instance_id = 77;
    assert_ok(replica_set_members(p.a.replica, &members[0], members, 2, &world));
    assert_int_equal(pull(&p.a, &p.b), REPLICA_RESET);
    pair_close(&p);
}

/* a was listed all the time, but held another master secret. It has its data back, as they were. */
static void test_drops_what_was_set_aside(void **state) {
    (void)state;
    static const uint8_t other[REPLICA_HASH_BYTES] = { 8 };
    struct pair p;
    open_apart(&p);
    replica_set_secret(p.a.replica, other, false);
    shorten(&p.b);
    replica_set_secret(p.a.replica, fixture_hash, false);
    replica_note_former_data(p.a.replica, true);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_RESET);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
    pair_close(&p);
}

static void test_keeps_what_is_not_known_yet(void **state) {
    (void)state;
    struct pair p;
    open_apart(&p);
    list_away(&p);
    list_back(&p);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE); /* b has not shortened its vector. */
    shorten(&p.b);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE); /* As for members that it waits for. */
    pair_close(&p);
}

static void test_keeps_what_it_has_while_listed(void **state) {
    (void)state;
    struct pair p;
    open_apart(&p);
    list_back(&p);
    shorten(&p.b);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_TAKE);
    pair_close(&p);
}

/* b sees a leave, and come back so much later; neither has shortened its vector, but another member,
 * which saw a leave and not yet come back, may have. */
static enum replica_verdict pull_after(uint64_t away_ms) {
    struct pair p;
    open_apart(&p);
    assert_int_equal(pull(&p.b, &p.a), REPLICA_TAKE);
    struct node *alone[] = { &p.b };
    struct node *both[] = { &p.a, &p.b };
    node_list(&p.b, alone, 1);
    pass_ms(away_ms - FIXTURE_WAIT_MS);
    node_list(&p.b, both, 2);
    enum replica_verdict verdict = pull(&p.a, &p.b); /* FIXTURE_WAIT_MS later. */
    assert_int_equal(stats_of(&p.b).reset_given_count, verdict == REPLICA_RESET ? 1 : 0);
    pair_close(&p);
    return verdict;
}

static void test_resets_a_member_that_was_away_too_long(void **state) {
    (void)state;
    assert_int_equal(pull_after(RETENTION_MS + SKEW_MS - 1), REPLICA_TAKE);
    assert_int_equal(pull_after(RETENTION_MS + SKEW_MS), REPLICA_RESET);
}

/* The same, where b had never got an answer from a. So nothing says which incarnation of a it was that left,
 * and the first one that comes back with something stands for it. */
static void test_resets_a_member_that_it_never_pulled(void **state) {
    (void)state;
    struct pair p;
    open_apart(&p);
    struct node *alone[] = { &p.b };
    struct node *both[] = { &p.a, &p.b };
    node_list(&p.b, alone, 1);
    pass_ms(RETENTION_MS + SKEW_MS);
    node_list(&p.b, both, 2);
    assert_int_equal(pull(&p.b, &p.a), REPLICA_DROP);
    assert_absent(p.b.store, "l", world.unix_ms);
    assert_int_equal(pull(&p.a, &p.b), REPLICA_RESET);
    assert_int_equal(pull(&p.a, &p.b),
                     REPLICA_TAKE); /* Of the next incarnation nobody has to be wary. */
    pair_close(&p);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forgets_with_fresh_members),
        cmocka_unit_test(test_keeps_with_old_members),
        cmocka_unit_test(test_without_limit),
        cmocka_unit_test(test_a_wrong_clock),
        cmocka_unit_test(test_a_member_that_restarts_often),
        cmocka_unit_test(test_a_member_that_is_listed_late),
        cmocka_unit_test(test_a_link_that_was_broken),
        cmocka_unit_test(test_a_member_with_only_outgoing_connections),
        cmocka_unit_test(test_drops_what_counts_as_known),
        cmocka_unit_test(test_drops_after_an_absence_it_never_saw),
        cmocka_unit_test(test_drops_what_was_set_aside),
        cmocka_unit_test(test_keeps_what_is_not_known_yet),
        cmocka_unit_test(test_keeps_what_it_has_while_listed),
        cmocka_unit_test(test_resets_a_member_that_was_away_too_long),
        cmocka_unit_test(test_resets_a_member_that_it_never_pulled),
    };
    return cmocka_run_group_tests_name("replica_collect", tests, NULL, NULL);
}
