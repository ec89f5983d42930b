/* SPDX-License-Identifier: Apache-2.0 */
/* Secrets beside the one in use: a new one is with a second member before its hash is sent, and one
 * that was in use is kept. */
#include "bootstrap_world.h"

/* ---- A second holder before the hash is sent ---- */

static void test_a_new_secret_is_with_a_second_member_before_its_hash_is_sent(void **state) {
    (void)state;
    struct world w;
    world_init(&w, hash_of(0));
    w.membership.other_count = 2;
    w.peers.reached_count = 2;
    settle(&w, 10000);
    assert_state(&w, BOOTSTRAP_SPREADING);
    assert_int_equal(w.started[BOOTSTRAP_SEND_TX], 0);
    w.peers.holder_count = 1;
    w.peers.same_count = 1;
    settle(&w, 3000);
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    assert_int_equal(w.started[BOOTSTRAP_SEND_TX], 1);
}

/* One of an earlier version fetches nothing before the hash is there; those that hold another new
 * secret never will. */
static void test_the_hash_is_sent_even_if_no_member_fetches_the_secret(void **state) {
    (void)state;
    for (uint32_t holder_count = 0; holder_count < 2; holder_count++) {
        struct world w;
        world_init(&w, hash_of(0));
        w.membership.other_count = 1;
        w.peers.reached_count = 1;
        settle(&w, 10000);
        assert_state(&w, BOOTSTRAP_SPREADING);
        w.peers.holder_count = holder_count;
        settle(&w, holder_count > 0 ? 3000 : TICK_MS / BOOTSTRAP_ALONE_DIVISOR);
        assert_state(&w, BOOTSTRAP_SUBMITTING);
    }
}

/* A member has made a secret, and will set its hash. */
static void fetch_ahead(struct world *w) {
    world_init(w, hash_of(0));
    w->membership.other_count = 1;
    w->peers =
        (struct bootstrap_peers){ .reached_count = 1, .holder_count = 1, .offer = hash_of(7) };
    w->fetchable = hash_of(7);
    settle(w, 10000);
    assert_state(w, BOOTSTRAP_WAITING);
    assert_int_equal(w->started[BOOTSTRAP_FETCH], 1);
    assert_true(is_kept(w, hash_of(7)));
    assert_true(bootstrap_hash_is_zero(&w->held));
}

static void test_a_secret_outlives_its_maker(void **state) {
    (void)state;
    struct world w;
    fetch_ahead(&w);
    w.hashes.latest = hash_of(7);
    w.hashes.confirmed = hash_of(7);
    w.peers = (struct bootstrap_peers){ 0 };
    w.failures[BOOTSTRAP_FETCH] = "no other member answers";
    settle(&w, 10000);
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_int_equal(w.restored_count, 1);
    assert_int_equal(w.kept_count, 0);
}

/* While it lives it is asked again: it must know who can have come into service. */
static void test_the_maker_is_asked_again(void **state) {
    (void)state;
    struct world w;
    fetch_ahead(&w);
    w.hashes.latest = hash_of(7);
    w.hashes.confirmed = hash_of(7);
    settle(&w, 10000);
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_int_equal(w.started[BOOTSTRAP_FETCH], 2);
    assert_int_equal(w.restored_count, 0);
    assert_int_equal(w.kept_count, 0);
}

static void test_a_new_secret_that_lost_is_forgotten(void **state) {
    (void)state;
    struct world w;
    fetch_ahead(&w);
    w.hashes.latest = hash_of(9);
    w.hashes.confirmed = hash_of(9);
    w.fetchable = hash_of(9);
    settle(&w, 10000);
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_int_equal(w.kept_count, 0);
}

/* The holders' wallets are empty: a member that can pay sets the hash of their secret. */
static void test_a_funded_member_sets_the_hash_for_a_holder(void **state) {
    (void)state;
    struct world w;
    fetch_ahead(&w);
    settle(&w, BOOTSTRAP_HOLDER_TICKS * TICK_MS);
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    assert_true(bootstrap_hash_equal(&w.last[BOOTSTRAP_SEND_TX].hash,
                                     &(struct bootstrap_hash){ .bytes = { 7 } }));
    assert_int_equal(w.started[BOOTSTRAP_GENERATE], 0);
}

/* ---- Former secrets ---- */

static void set_hash(struct world *w, struct bootstrap_hash hash) {
    w->hashes.latest = hash;
    w->hashes.confirmed = hash;
    w->fetchable = hash;
    settle(w, TICK_MS + 10000);
}

/* The history that lost every key: the hash is reset, the holders cannot pay, and a newcomer that
 * reaches nobody has its own secret's hash confirmed. */
static void test_a_newcomer_erases_no_secret(void **state) {
    (void)state;
    struct world w;
    serve(&w);
    w.failures[BOOTSTRAP_SEND_TX] = "the wallet needs funds";
    set_hash(&w, hash_of(0));
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    set_hash(&w, hash_of(8));
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_true(is_kept(&w, hash_of(5)));
    /* The owner resets again: the former secret goes first, and comes back from memory. */
    w.failures[BOOTSTRAP_SEND_TX] = NULL;
    set_hash(&w, hash_of(0));
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    assert_true(bootstrap_hash_equal(&w.last[BOOTSTRAP_SEND_TX].hash, &w.kept[0]));
    unsigned fetched = w.started[BOOTSTRAP_FETCH];
    set_hash(&w, hash_of(5));
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_true(bootstrap_hash_equal(&w.held, &(struct bootstrap_hash){ .bytes = { 5 } }));
    assert_int_equal(w.started[BOOTSTRAP_FETCH], fetched);
    assert_true(is_kept(&w, hash_of(8))); /* Keys were derived from it as well. */
}

/* The newcomer itself, which can pay: it does not set its own secret's hash against the others. */
static void test_a_former_secret_of_others_goes_first(void **state) {
    (void)state;
    struct world w;
    serve(&w);
    w.membership.other_count = 2;
    w.peers = (struct bootstrap_peers){ .reached_count = 2,
                                        .holder_count = 2,
                                        .same_count = 2,
                                        .offer = hash_of(3),
                                        .is_former = true };
    set_hash(&w, hash_of(0));
    assert_state(&w, BOOTSTRAP_WAITING);
    assert_int_equal(w.started[BOOTSTRAP_SEND_TX], 0);
    w.fetchable = hash_of(3);
    settle(&w, BOOTSTRAP_HOLDER_TICKS * TICK_MS);
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    assert_true(bootstrap_hash_equal(&w.last[BOOTSTRAP_SEND_TX].hash, &w.peers.offer));
}

static void test_an_unavailable_former_secret_blocks_no_node(void **state) {
    (void)state;
    struct world w;
    serve(&w);
    w.membership.other_count = 1;
    w.peers = (struct bootstrap_peers){
        .reached_count = 1, .holder_count = 1, .offer = hash_of(3), .is_former = true
    };
    w.failures[BOOTSTRAP_FETCH] = "there is none";
    set_hash(&w, hash_of(0));
    assert_state(&w, BOOTSTRAP_WAITING);
    settle(&w, BOOTSTRAP_HOLDER_TICKS * TICK_MS);
    assert_state(&w, BOOTSTRAP_SUBMITTING);
    assert_true(bootstrap_hash_equal(&w.last[BOOTSTRAP_SEND_TX].hash, &w.held));
}

static void test_no_former_secret_gives_way_to_another(void **state) {
    (void)state;
    struct world w;
    serve(&w);
    for (uint8_t n = 0; n < BOOTSTRAP_FORMER_COUNT_MAX; n++) {
        set_hash(&w, hash_of((uint8_t)(100 + n)));
        assert_state(&w, BOOTSTRAP_SERVING);
    }
    assert_int_equal(w.kept_count, BOOTSTRAP_FORMER_COUNT_MAX);
    set_hash(&w, hash_of(200));
    assert_state(&w, BOOTSTRAP_FETCHING);
    assert_reason(&w, "cannot keep any more former secrets");
    assert_int_equal(w.kept_count, BOOTSTRAP_FORMER_COUNT_MAX);
    set_hash(&w, hash_of(5));
    assert_state(&w, BOOTSTRAP_SERVING);
}

static void test_with_approval_a_node_keeps_its_secret(void **state) {
    (void)state;
    struct world w;
    serve(&w);
    w.b.cfg.requires_approval = true;
    const unsigned fetched = w.started[BOOTSTRAP_FETCH];
    set_hash(&w, hash_of(8));
    assert_reason(&w, "a node keeps its secret");
    w.membership.other_count = 1;
    w.peers = (struct bootstrap_peers){
        .reached_count = 1, .holder_count = 1, .offer = hash_of(8), .is_former = true
    };
    set_hash(&w, hash_of(0));
    settle(&w, BOOTSTRAP_HOLDER_TICKS * TICK_MS);
    assert_true(bootstrap_hash_equal(&w.last[BOOTSTRAP_SEND_TX].hash, &w.held));
    set_hash(&w, hash_of(5));
    assert_state(&w, BOOTSTRAP_SERVING);
    assert_int_equal(w.started[BOOTSTRAP_FETCH], fetched);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_secret_is_with_a_second_member_before_its_hash_is_sent),
        cmocka_unit_test(test_the_hash_is_sent_even_if_no_member_fetches_the_secret),
        cmocka_unit_test(test_a_secret_outlives_its_maker),
        cmocka_unit_test(test_the_maker_is_asked_again),
        cmocka_unit_test(test_a_new_secret_that_lost_is_forgotten),
        cmocka_unit_test(test_a_funded_member_sets_the_hash_for_a_holder),
        cmocka_unit_test(test_a_newcomer_erases_no_secret),
        cmocka_unit_test(test_a_former_secret_of_others_goes_first),
        cmocka_unit_test(test_an_unavailable_former_secret_blocks_no_node),
        cmocka_unit_test(test_with_approval_a_node_keeps_its_secret),
        cmocka_unit_test(test_no_former_secret_gives_way_to_another),
    };
    return cmocka_run_group_tests_name("bootstrap_former_secrets", tests, NULL, NULL);
}
