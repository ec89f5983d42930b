/* SPDX-License-Identifier: Apache-2.0 */
/* Digests, what may be collected between two nodes, and draining. */
#include "replica_serving.h"

/* ---- Digests ---- */

#define APP_COUNT ((uint64_t)REPLICA_DIGEST_STEP + 16)

static bool compares;                     /* Whether a node whose digest is asked for answers. */
static uint64_t lie;                      /* Added to the last sum it gives. */
static size_t omitted_count;              /* Namespaces that it leaves out, of the last ones. */
static size_t page_count_max = APP_COUNT; /* Namespaces that it gives at once. */
static bool has_news;                     /* Both write in the middle of the comparison. */
static unsigned down;                     /* Those that do not answer. */

static void put_in(struct node *n, uint64_t app_id, const char *key) {
    struct store_write w = { .app_id = app_id,
                             .key = span_str(key),
                             .ciphertext = SPAN_LIT("v"),
                             .now_unix_ms = world.unix_ms };
    struct store_written out;
    assert_ok(store_put(n->store, &w, &out));
}

static void answer_digest(struct cluster *c, struct node *n, const struct replica_todo *todo) {
    struct node *other = &c->nodes[todo->wallet.bytes[0] - 1];
    struct replica_now now = now_of(n);
    struct replica_now their_now = now_of(other);
    if (!compares || !replica_is_comparable(other->replica, other->store, &their_now)) {
        replica_digest_failed(n->replica, todo->ticket, &now);
        return;
    }
    struct replica_state state;
    replica_own_state(other->replica, other->store, &their_now, &state);
    struct store_known_entry entries[FIXTURE_KNOWN_MAX];
    struct store_known known;
    assert_ok(store_known_copy(other->store, entries, FIXTURE_KNOWN_MAX, &known));
    struct store_app_digest sums[APP_COUNT + 1];
    struct replica_digest digests[APP_COUNT + 1];
    const struct store_digest_query query = { todo->after_app_id, NULL, page_count_max + 1 };
    size_t count = 0;
    assert_ok(store_digests(other->store, &query, sums, &count));
    for (size_t i = 0; i < count; i++) {
        digests[i] = (struct replica_digest){ sums[i].app_id, sums[i].digest };
    }
    if (count == 0) { /* A namespace that is not there may be given, too. */
        digests[count++] = (struct replica_digest){ .app_id = 1 };
    }
    bool more = count > page_count_max;
    count -= more ? 1 : omitted_count;
    digests[count - 1].digest.low += more ? 0 : lie;
    const struct replica_digests theirs = { .ticket = todo->ticket,
                                            .state = state,
                                            .known = known,
                                            .at = digests,
                                            .count = count,
                                            .more = more };
    replica_digest_end(n->replica, &theirs, &now);
    replica_digest_end(n->replica, &theirs, &now); /* It has ended. */
}

/* Everything that n has to do at this moment. Returns how many digests were asked for. */
static size_t work(struct cluster *c, struct node *n) {
    static struct pull pull;
    size_t digest_count = 0;
    for (;;) {
        struct replica_todo todo = node_next(n);
        bool is_comparing = todo.kind == REPLICA_IDLE && todo.at_ms <= now_of(n).mono_ms;
        if (has_news && (is_comparing || todo.kind == REPLICA_DIGEST)) {
            put_in(n, 1, "news");
            put_in(n, 5, "news");
        }
        if (is_comparing) {
            continue;
        }
        if (todo.kind == REPLICA_IDLE) {
            return digest_count;
        }
        size_t to = (size_t)todo.wallet.bytes[0] - 1;
        if (todo.kind == REPLICA_DIGEST) {
            answer_digest(c, n, &todo);
            digest_count++;
            continue;
        }
        pull_send(&pull, n, &c->nodes[to], todo.ticket);
        if ((down >> to & 1) != 0) {
            node_pull_failed(n, todo.ticket, "it does not answer");
            continue;
        }
        assert_true(pull_serve(&pull, true));
        pull_deliver(&pull, 99);
    }
}

static void work_all(struct cluster *c) {
    for (size_t round = 0; round < 4; round++) {
        for (size_t i = 0; i < c->count; i++) {
            (void)work(c, &c->nodes[i]);
        }
        pass_ms(100);
    }
}

static void test_equal_digests(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    (void)fixture_put(c.nodes[0].store, "a", "1", 0, world.unix_ms);
    (void)fixture_put(c.nodes[1].store, "b", "2", 0, world.unix_ms);
    work_all(&c);
    assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, 0); /* Not due yet. */
    pass_ms(60000);
    work_all(&c);
    assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, 1);
    assert_int_equal(stats_of(&c.nodes[0]).digest_mismatch_count, 0);
    cluster_close(&c);
}

/* Both write all the time: neither ever knows just what the other does. */
static void test_digests_while_both_write(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    work_all(&c);
    for (size_t i = 0; i < 100; i++) {
        for (size_t k = 0; k < 2; k++) {
            (void)work(&c, &c.nodes[k]);
            (void)fixture_put(c.nodes[k].store, k == 0 ? "a" : "b", "1", 0, world.unix_ms);
            (void)fixture_put(c.nodes[k].store, "both", "x", 0, world.unix_ms);
        }
        pass_ms(1000);
    }
    for (size_t k = 0; k < 2; k++) {
        assert_in_range(stats_of(&c.nodes[k]).digest_ok_count, 1, 3);
        assert_int_equal(stats_of(&c.nodes[k]).digest_mismatch_count, 0);
    }
    cluster_close(&c);
}

/* When the other lacks what is not remembered any more, or fails, nothing is learnt; it is asked
 * again. */
static void test_incomparable_digests(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    work_all(&c);
    pass_ms(60000);
    for (size_t i = 0; i < 9; i++) {
        (void)fixture_put(c.nodes[0].store, "a", "1", 0, world.unix_ms);
    }
    assert_int_equal(work(&c, &c.nodes[0]), 1);
    assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, 0);
    assert_int_equal(stats_of(&c.nodes[0]).digest_mismatch_count, 0);
    work_all(&c);
    pass_ms(10000);
    assert_int_equal(work(&c, &c.nodes[0]), 1);
    assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, 1);
    compares = false;
    pass_ms(60000);
    assert_int_equal(work(&c, &c.nodes[0]), 1);
    pass_ms(10000);
    assert_int_equal(work(&c, &c.nodes[0]), 1);
    assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, 1);
    cluster_close(&c);
}

/* A member dies in the middle of its pass: what came stays, and no vector covers it. The others are
 * compared all the same. */
static void test_digests_after_a_death(void **state) {
    (void)state;
    static struct pull pull;
    struct cluster c;
    cluster_open(&c, 3);
    compares = true;
    (void)fixture_put(c.nodes[1].store, "b", "1", 0, world.unix_ms);
    work_all(&c);
    struct node *n = &c.nodes[0];
    for (char key[] = "a"; key[0] < 'g'; key[0]++) {
        (void)fixture_put(c.nodes[2].store, key, "1", 0, world.unix_ms);
    }
    pass_ms(10000);
    for (struct replica_todo todo = node_next(n); todo.kind == REPLICA_PULL; todo = node_next(n)) {
        pull_send(&pull, n, &c.nodes[todo.wallet.bytes[0] - 1], todo.ticket);
        if (todo.wallet.bytes[0] == 3 && store_log_last(n->store) > 1) {
            node_pull_failed(n, todo.ticket, "it has died");
            continue;
        }
        assert_true(pull_serve(&pull, true));
        pull_deliver(&pull, 0);
    }
    assert_in_range(store_log_last(n->store), 2, 6); /* Of seven. */
    down = 1 << 2;
    for (size_t i = 0; i < 8; i++) {
        (void)work(&c, &c.nodes[1]);
        (void)work(&c, n);
        pass_ms(10000);
    }
    down = 0;
    assert_in_range(stats_of(n).digest_ok_count, 1, 2);
    assert_int_equal(stats_of(n).digest_alarm_count, 0);
    cluster_close(&c);
}

/* More namespaces than are compared, or given, at once: a difference in the last of them is found, and
 * so is one that the other has not, also while this node writes. */
static void test_many_namespaces(void **state) {
    static const struct {
        uint64_t lie;
        size_t omitted_count;
        size_t page_count_max;
        bool has_news;
        uint64_t ok_count;
        uint64_t mismatch_count;
    } rows[] = {
        { 0, 0, APP_COUNT, false, 1, 0 }, { 5, 0, APP_COUNT, false, 0, 1 },
        { 0, 1, APP_COUNT, false, 0, 1 }, { 0, 0, APP_COUNT, true, 1, 0 },
        { 0, 0, 9, false, 1, 0 },         { 5, 0, 9, false, 0, 1 },
        { 0, 1, 9, false, 0, 1 },
    };
    (void)state;
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        struct cluster c;
        cluster_open(&c, 2);
        compares = true;
        for (uint64_t app_id = 1; app_id <= APP_COUNT; app_id++) {
            struct store_write w = { .app_id = app_id,
                                     .key = SPAN_LIT("k"),
                                     .ciphertext = SPAN_LIT("v"),
                                     .now_unix_ms = world.unix_ms };
            struct store_written out;
            assert_ok(store_put(c.nodes[1].store, &w, &out));
        }
        work_all(&c);
        lie = rows[i].lie;
        omitted_count = rows[i].omitted_count;
        has_news = rows[i].has_news;
        page_count_max = rows[i].page_count_max;
        pass_ms(60000);
        size_t asked_count = (APP_COUNT + page_count_max - 1) / page_count_max;
        assert_int_equal(work(&c, &c.nodes[0]), asked_count);
        assert_int_equal(stats_of(&c.nodes[0]).digest_ok_count, rows[i].ok_count);
        assert_int_equal(stats_of(&c.nodes[0]).digest_mismatch_count, rows[i].mismatch_count);
        lie = 0;
        omitted_count = 0;
        has_news = false;
        page_count_max = APP_COUNT;
        cluster_close(&c);
    }
}

/* A difference is answered with a pull of everything, and is an alarm when it is still there then. */
static void test_repair(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    (void)fixture_put(c.nodes[1].store, "b", "2", 0, world.unix_ms);
    work_all(&c);
    lie = 5;
    pass_ms(60000);
    assert_int_equal(work(&c, n), 1);
    assert_int_equal(stats_of(n).digest_mismatch_count, 1);
    assert_int_equal(stats_of(n).repair_count, 1); /* It pulled from 0 at once. */
    assert_int_equal(stats_of(n).record_count, 2);
    assert_int_equal(stats_of(n).applied_count, 1);
    assert_int_equal(stats_of(n).digest_alarm_count, 0);
    /* Once more, and it is an alarm; it does not repair over and over. */
    pass_ms(10000);
    assert_int_equal(work(&c, n), 1);
    assert_int_equal(stats_of(n).digest_alarm_count, 1);
    assert_true(view_of(n).has_alarm);
    pass_ms(60000);
    assert_int_equal(work(&c, n), 1);
    assert_int_equal(stats_of(n).repair_count, 1);
    lie = 0;
    pass_ms(60000);
    assert_int_equal(work(&c, n), 1);
    assert_false(view_of(n).has_alarm);
    cluster_close(&c);
}

/* The registry did not list a node for a while, and the member has deleted, collected and forgotten what it
 * holds. It is told to drop that, also when it was about to repair: such a request shows no vector. */
static void test_repair_of_one_left_behind(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    struct node *other = &c.nodes[1];
    (void)fixture_put(other->store, "k", "v", 0, world.unix_ms);
    work_all(&c);
    lie = 5;
    down = 1 << 1;
    pass_ms(60000);
    assert_int_equal(work(&c, n), 1);
    assert_int_equal(stats_of(n).digest_mismatch_count, 1);
    lie = 0;
    down = 0;
    node_list(other, &other, 1);
    (void)fixture_delete(other->store, "k", world.unix_ms);
    pass_ms(RETENTION_MS + 1);
    assert_int_equal(node_collect(other).removed_count, 1);
    node_list(other, c.listed, 2);
    for (size_t i = 0; i < 4; i++) {
        pass_ms(10000);
        (void)work(&c, n);
    }
    assert_absent(n->store, "k", world.unix_ms);
    assert_int_equal(stats_of(n).reset_count, 1);
    cluster_close(&c);
}

/* n's vector covers what it held, and nothing of it is there: it was lost, or collected. */
static void lose_all(struct node *n, bool has_collected) {
    struct store_known_entry entries[FIXTURE_KNOWN_MAX];
    struct store_known known;
    assert_ok(store_known_copy(n->store, entries, FIXTURE_KNOWN_MAX, &known));
    uint8_t writer[STORE_WRITER_BYTES];
    memcpy(writer, store_writer(n->store), sizeof(writer));
    store_reset(n->store, writer);
    assert_ok(store_join_known(n->store, &known, world.unix_ms));
    if (has_collected) {
        assert_ok(store_join_floor(n->store, &known, world.unix_ms));
    }
}

/* A record of which nothing is here, though the vector covers it, comes back with a repair when it
 * cannot have been collected: nothing so late was, or two members hold it. */
static struct lost_row {
    const char *name;
    size_t node_count;
    size_t loser_count;
    bool has_collected;
    bool comes_back;
} lost_rows[] = {
    { "lost_where_nothing_so_late_was_collected", 2, 1, false, true },
    { "perhaps_collected_and_one_holds_it", 2, 1, true, false },
    { "perhaps_collected_and_one_of_two_others_holds_it", 3, 2, true, false },
    { "perhaps_collected_and_two_hold_it", 3, 1, true, true },
};

static void test_lost_record(void **state) {
    const struct lost_row *row = *state;
    struct cluster c;
    cluster_open(&c, row->node_count);
    compares = true;
    struct node *n = &c.nodes[0];
    struct node *last = &c.nodes[row->node_count - 1];
    (void)fixture_put(last->store, "b", "2", 0, world.unix_ms);
    (void)fixture_put(last->store, "dead", "2", 1, world.unix_ms);
    work_all(&c);
    for (size_t i = 0; i < row->loser_count; i++) {
        lose_all(&c.nodes[i], row->has_collected);
    }
    for (size_t i = 0; i < 8; i++) {
        pass_ms(10000);
        (void)work(&c, n);
    }
    assert_true(stats_of(n).digest_mismatch_count > 0);
    assert_int_equal(stats_of(n).restored_count, row->comes_back ? 1 : 0);
    assert_int_equal(view_of(n).has_alarm, !row->comes_back && row->loser_count == 1);
    if (row->comes_back) {
        assert_value(n->store, "b", world.unix_ms, "2");
    } else {
        assert_absent(n->store, "b", world.unix_ms);
    }
    cluster_close(&c);
}

/* Two namespaces lack something, and both are written all the time: neither hides the other. */
static void test_lost_in_two_namespaces(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    put_in(&c.nodes[1], 1, "a");
    put_in(&c.nodes[1], 5, "b");
    work_all(&c);
    lose_all(n, false);
    for (size_t i = 0; i < 12; i++) {
        pass_ms(10000);
        (void)work(&c, &c.nodes[1]);
        has_news = true;
        (void)work(&c, n);
        has_news = false;
    }
    assert_int_equal(stats_of(n).restored_count, 2);
    cluster_close(&c);
}

/* The member begins again while it is repaired from: so does the next repair. */
static void test_repair_from_the_next_incarnation(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    struct node *other = &c.nodes[1];
    work_all(&c);
    lie = 5;
    down = 1 << 1;
    pass_ms(60000);
    (void)work(&c, n);
    assert_int_equal(stats_of(n).digest_mismatch_count, 1);
    lie = 0;
    down = 0;
    node_close(other);
    node_boot(other, 1, 50);
    replica_set_secret(other->replica, fixture_hash, true);
    node_list(other, c.listed, 2);
    for (char key[] = "a"; key[0] < 'f'; key[0]++) { /* More than a page. */
        (void)fixture_put(other->store, key, "1", 0, world.unix_ms);
    }
    pass_ms(6000);
    work_all(&c);
    lose_all(n, false);
    for (size_t i = 0; i < 8; i++) {
        pass_ms(10000);
        (void)work(&c, n);
    }
    assert_int_equal(stats_of(n).restored_count, 5);
    cluster_close(&c);
}

/* A page that came too early made this node doubt what is here; it has learnt better since. Its
 * repair shows an empty vector, and is no reason to have it drop its state. */
static void test_repair_after_doubt(void **state) {
    (void)state;
    static struct pull p;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    struct node *other = &c.nodes[1];
    struct store_known_entry entry = { { 66 }, HLC(NOW - 1000, 0) };
    const struct store_known gone = { &entry, 1, 0 };
    assert_ok(store_join_known(other->store, &gone, world.unix_ms));
    assert_ok(store_join_floor(other->store, &gone, world.unix_ms));
    (void)node_next(other);
    pull_next(&p, n, other);
    assert_true(pull_serve(&p, true));
    entry.hlc--;
    assert_ok(store_join_known(n->store, &gone, world.unix_ms));
    pull_deliver(&p, 0);
    assert_int_equal(p.verdict, REPLICA_DROP);
    entry.hlc++;
    assert_ok(store_join_known(n->store, &gone, world.unix_ms));
    pass_ms(6000);
    work_all(&c);
    lie = 5;
    pass_ms(60000);
    assert_int_equal(work(&c, n), 1);
    lie = 0;
    assert_int_equal(stats_of(n).repair_count, 1);
    assert_int_equal(stats_of(n).reset_count, 0);
    cluster_close(&c);
}

/* A repair's empty vector does not mean that this node, which was out of the registry, came back
 * with nothing: a member that was not asked yet may still say that it must drop what it has. */
static void test_repair_after_absence(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 3);
    compares = true;
    struct node *n = &c.nodes[0];
    struct node *third = &c.nodes[2];
    (void)fixture_put(c.nodes[1].store, "b", "2", 0, world.unix_ms);
    work_all(&c);
    node_list(n, &c.listed[1], 2);
    node_list(n, c.listed, 3);
    pass_ms(RETENTION_MS + SKEW_MS);
    assert_ok(
        store_compact_known(third->store, HLC(world.unix_ms - RETENTION_MS, 0), world.unix_ms));
    down = 1 << 2;
    (void)work(&c, n);
    pass_ms(FIXTURE_START_WAIT_MS);
    (void)work(&c, n);
    assert_true(is_in_service(n));
    lie = 5;
    pass_ms(60000);
    (void)work(&c, n);
    lie = 0;
    assert_int_equal(stats_of(n).repair_count, 1);
    assert_int_equal(stats_of(n).reset_count, 0);
    down = 0;
    pass_ms(6000);
    (void)work(&c, n);
    assert_int_equal(stats_of(n).reset_count, 1);
    cluster_close(&c);
}

/* ---- Collection ---- */

static size_t collect(struct node *n) {
    return node_collect(n).removed_count;
}

/* R3: every member's vector, shown long enough ago, by the incarnation that answers. */
static void test_collect(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    (void)fixture_delete(n->store, "k", world.unix_ms);
    pass_ms(RETENTION_MS);
    assert_int_equal(collect(n), 0); /* By age alone: never. */
    pass_ms(STORE_COLLECT_RETRY_MS);
    work_all(&c); /* The member shows that it knows. */
    pass_ms(FIXTURE_SETTLE_MS - 2000);
    work_all(&c);
    assert_int_equal(collect(n), 0); /* Not long enough ago. */
    pass_ms(STORE_COLLECT_RETRY_MS + 1);
    assert_int_equal(collect(n), 0); /* Long enough, but the member has not answered since. */
    pass_ms(STORE_COLLECT_RETRY_MS);
    work_all(&c);
    assert_int_equal(collect(n), 1);
    cluster_close(&c);
}

static void test_collect_blocked_by_a_new_incarnation(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 2);
    compares = true;
    struct node *n = &c.nodes[0];
    (void)fixture_delete(n->store, "k", world.unix_ms);
    pass_ms(RETENTION_MS);
    work_all(&c);
    pass_ms(FIXTURE_SETTLE_MS);
    work_all(&c);
    /* The member begins again; n hears of it from its request alone. */
    node_close(&c.nodes[1]);
    node_boot(&c.nodes[1], 1, 9);
    node_list(&c.nodes[1], c.listed, 2);
    replica_set_secret(c.nodes[1].replica, fixture_hash, false);
    static struct pull pull;
    pull_next(&pull, &c.nodes[1], n);
    assert_true(pull_serve(&pull, true));
    assert_int_equal(collect(n), 0);
    pull_deliver(&pull, 0);
    pass_ms(STORE_COLLECT_RETRY_MS);
    work_all(&c);
    assert_int_equal(collect(n), 0); /* Its new vector has not settled. */
    pass_ms(FIXTURE_SETTLE_MS + STORE_COLLECT_RETRY_MS);
    work_all(&c);
    assert_int_equal(collect(n), 1);
    cluster_close(&c);
}

/* ---- Draining ---- */

static void test_drained(void **state) {
    (void)state;
    struct cluster c;
    cluster_open(&c, 3);
    compares = true;
    struct node *n = &c.nodes[0];
    struct replica_now now = now_of(n);
    assert_true(replica_is_drained(n->replica, n->store, &now)); /* Nobody was reached. */
    (void)fixture_put(n->store, "k", "v", 0, world.unix_ms);
    (void)work(&c, n);
    now = now_of(n);
    assert_false(replica_is_drained(n->replica, n->store, &now));
    (void)work(&c, &c.nodes[1]);
    pass_ms(100);
    (void)work(&c, &c.nodes[1]);
    now = now_of(n);
    assert_false(replica_is_drained(n->replica, n->store, &now));
    (void)work(&c, &c.nodes[2]);
    pass_ms(100);
    (void)work(&c, &c.nodes[2]);
    now = now_of(n);
    assert_true(replica_is_drained(n->replica, n->store, &now));
    (void)fixture_put(n->store, "k", "w", 0, world.unix_ms);
    assert_false(replica_is_drained(n->replica, n->store, &now));
    pass_ms(20001); /* Nobody answers any more. */
    now = now_of(n);
    assert_true(replica_is_drained(n->replica, n->store, &now));
    cluster_close(&c);
}

int main(void) {
    const struct CMUnitTest single[] = {
        cmocka_unit_test(test_equal_digests),
        cmocka_unit_test(test_digests_while_both_write),
        cmocka_unit_test(test_incomparable_digests),
        cmocka_unit_test(test_digests_after_a_death),
        cmocka_unit_test(test_many_namespaces),
        cmocka_unit_test(test_repair),
        cmocka_unit_test(test_repair_of_one_left_behind),
        cmocka_unit_test(test_lost_in_two_namespaces),
        cmocka_unit_test(test_repair_from_the_next_incarnation),
        cmocka_unit_test(test_repair_after_doubt),
        cmocka_unit_test(test_repair_after_absence),
        cmocka_unit_test(test_collect),
        cmocka_unit_test(test_collect_blocked_by_a_new_incarnation),
        cmocka_unit_test(test_drained),
    };
    struct CMUnitTest tests[TEST_ROWS(single) + TEST_ROWS(lost_rows)];
    size_t count = TEST_ROWS(single);
    memcpy(tests, single, sizeof(single));
    TEST_ADD_ROWS(tests, count, test_lost_record, lost_rows);
    return _cmocka_run_group_tests("replica_level", tests, count, NULL, NULL);
}
