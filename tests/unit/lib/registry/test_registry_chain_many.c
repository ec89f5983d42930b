/* SPDX-License-Identifier: Apache-2.0 */
/* Many wallets in few eth_calls. */
#define _GNU_SOURCE
#include "auth_base/rules.h"
#include "chain_fixture.h"

/* Each start of a node is an instance that nobody stops: the entries come in some reads, the latest
 * first, and then cost nothing more. */
static void test_a_thousand_past_instances(void **state) {
    (void)state;
    for (uint64_t i = 1; i <= 1000; i++) {
        (void)add(i, FAKE_KMS_APP);
    }
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->listed_count, 1000);
    assert_int_equal(members->count, CHAIN_NEW_COUNT);
    assert_int_equal(members->unread_count, 1000 - CHAIN_NEW_COUNT);
    assert_int_equal(members->at[0].id, 1000 - CHAIN_NEW_COUNT + 1);
    for (size_t i = 1; i < 1000 / CHAIN_NEW_COUNT; i++) {
        assert_ok(SYNC(registry_members(registry, members, &why)));
    }
    assert_int_equal(members->listed_count, 1000);
    assert_int_equal(members->unread_count, 0);
    assert_int_equal(members->at[0].id, 1000 - REGISTRY_MEMBER_COUNT_MAX + 1);
    fake_lock(fake);
    fake->call_count = 0;
    fake->inner_count = 0;
    fake_unlock(fake);
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(fake->call_count, 2); /* The list is longer than what else goes into a call. */
    fake->instances[999].facts.status = AUTH_INSTANCE_STOPPED;
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->listed_count, 999);
    assert_int_equal(members->at[REGISTRY_MEMBER_COUNT_MAX - 1].id, 999);
}

/* ---- Many at once ---- */

#define CALLER_COUNT 300

static struct registry_question questions[CALLER_COUNT];
static struct registry_question *question_list[CALLER_COUNT];

static void read_callers(size_t count, struct registry_listing *listing) {
    for (size_t i = 0; i < count; i++) {
        question_list[i] = &questions[i];
    }
    const struct registry_reading reading = { question_list, count, listing, NULL, 0 };
    fake_lock(fake);
    fake->call_count = 0;
    fake->inner_count = 0;
    fake_unlock(fake);
    assert_ok(SYNC(registry->ops->read(registry, &reading, &why)));
}

static void set_callers(uint64_t first, size_t count) {
    for (size_t i = 0; i < count; i++) {
        questions[i] = (struct registry_question){ .wallet = fake_wallet(first + i) };
    }
}

static void test_callers_together(void **state) {
    (void)state;
    struct registry_listing listing;
    (void)add(1, FAKE_KMS_APP);
    for (uint64_t i = 0; i < CALLER_COUNT; i++) {
        (void)add(1000 + i, APP);
    }
    set_callers(1000, CALLER_COUNT);
    read_callers(CALLER_COUNT, &listing);
    assert_int_equal(listing.count, 1);
    /* 300 entries of 14 slots, 50 in a call; then their app and version. */
    assert_int_equal(fake->call_count, 7 + 1 + 1); /* And the member's version. */
    /* From then on the list of the app says all, with that of the KMS. */
    read_callers(CALLER_COUNT, &listing);
    assert_int_equal(fake->call_count, 1);
    assert_int_equal(fake->inner_count, 2 * 3 + 1); /* The member's entry, which costs nothing. */
    assert_string_equal(questions[299].facts.instance.url, "https://node-1299:8443");
    assert_int_equal(auth_judge(&questions[299].facts, AUTH_CALLER, 49), AUTH_VERDICT_PERMITTED);
    /* Who is not in it any more is looked at. */
    fake->instances[300].facts.status = AUTH_INSTANCE_FAILED;
    read_callers(CALLER_COUNT, &listing);
    assert_int_equal(fake->call_count, 2);
    assert_int_equal(questions[299].facts.instance.status, AUTH_INSTANCE_FAILED);
    assert_int_equal(questions[298].facts.instance.status, AUTH_INSTANCE_ACTIVE);
    fake->apps[1].status = AUTH_APP_REVOKED;
    read_callers(CALLER_COUNT, NULL);
    assert_int_equal(auth_judge(&questions[0].facts, AUTH_CALLER, 49), AUTH_VERDICT_APP_REVOKED);
}

/* Who is asked about is listed before its turn comes: it lives. */
static void test_a_caller_among_a_thousand(void **state) {
    (void)state;
    struct registry_listing listing;
    for (uint64_t i = 1; i <= 1000; i++) {
        (void)add(i, FAKE_KMS_APP);
    }
    set_callers(1, 1);
    read_callers(1, &listing);
    assert_int_equal(listing.count, CHAIN_NEW_COUNT + 1);
    assert_int_equal(listing.unread_count, 1000 - CHAIN_NEW_COUNT - 1);
    assert_int_equal(listing.at[0]->id, 1);
    read_callers(1, &listing);
    assert_int_equal(listing.count, 2 * CHAIN_NEW_COUNT + 1);
}

/* One caller of an app with many instances: its entry is shorter than their list. */
static void test_a_long_list_is_left_alone(void **state) {
    (void)state;
    for (uint64_t i = 0; i < 100; i++) {
        (void)add(1000 + i, APP);
    }
    set_callers(1000, 1);
    read_callers(1, NULL);
    read_callers(1, NULL); /* How long it is shows only once it was read. */
    read_callers(1, NULL);
    assert_int_equal(fake->call_count, 1);
    fake->instances[0].facts.tee_pubkey[0] = 7; /* No real registry does that: it shows the way. */
    read_callers(1, NULL);
    assert_int_equal(questions[0].facts.instance.tee_pubkey[0], 7);
}

/* A record that is refused is one caller's matter. */
static void test_a_bad_record_among_others(void **state) {
    (void)state;
    add(1000, APP)->url_len = 1000;
    (void)add(1001, APP);
    set_callers(1000, 3);
    read_callers(3, NULL);
    assert_err(questions[0].rc, TOO_BIG);
    assert_non_null(strstr(questions[0].why.text, "instanceUrl: must have at most 256 bytes"));
    assert_ok(questions[1].rc);
    assert_true(questions[1].facts.found);
    assert_ok(questions[2].rc);
    assert_false(questions[2].facts.found);
}

static void test_without_multicall(void **state) {
    (void)state;
    fake->has_no_multicall = true;
    for (uint64_t i = 0; i < 40; i++) {
        (void)add(1000 + i, APP);
    }
    set_callers(1000, 40);
    read_callers(40, NULL);
    assert_int_equal(fake->call_count, 1 + 40 + 2);
    assert_true(questions[39].facts.found);
    read_callers(40, NULL);
    assert_int_equal(fake->call_count, 3);
    fake->has_no_multicall = false;
    pass(600000);
    fake_mine(fake, 600);
    read_callers(40, NULL);
    assert_int_equal(fake->call_count, 1);
}

/* What the server behind a light client proves at once has an end, which is not known. */
static void test_a_server_that_takes_less(void **state) {
    (void)state;
    fake->inner_count_max = 20;
    for (uint64_t i = 0; i < 60; i++) {
        (void)add(1000 + i, APP);
    }
    set_callers(1000, 60);
    read_callers(60, NULL);
    assert_true(questions[59].facts.found);
    assert_int_equal(fake->call_count, 2 + 5 + 1); /* 50 and 10; then 12 each; app and version. */
    fake_tell(fake, "eth_call", NULL, "{\"code\":1,\"message\":\"error sending request\"}");
    const struct registry_reading reading = { question_list, 60, NULL, NULL, 0 };
    assert_err(SYNC(registry->ops->read(registry, &reading, &why)), UNAVAILABLE);
    assert_says("eth_call failed with error 1 (error sending request)");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        CHAIN_TEST(test_a_thousand_past_instances), CHAIN_TEST(test_callers_together),
        CHAIN_TEST(test_a_long_list_is_left_alone), CHAIN_TEST(test_a_caller_among_a_thousand),
        CHAIN_TEST(test_a_bad_record_among_others), CHAIN_TEST(test_without_multicall),
        CHAIN_TEST(test_a_server_that_takes_less),
    };
    return cmocka_run_group_tests_name("registry_chain_many", tests, NULL, NULL);
}
