/* SPDX-License-Identifier: Apache-2.0 */
/* Reads through a list of two servers, of which the first misbehaves. */
#define _GNU_SOURCE
#include "chain_fixture.h"
#include "ethereum/rpc_urls.h"

#define ERROR(text) "{\"code\":-32000,\"message\":\"" text "\"}"

static struct fake_chain *second;
static uint64_t old_age_s;

/* What the first server does with the next `count` requests that contain `method`. */
static struct trouble {
    const char *method;
    unsigned count;
    unsigned status;   /* Responds with this HTTP status, */
    const char *error; /* or with this error while the chain advances, or else hangs. */
} trouble;

static enum script_next answer(void *ctx, struct script_server *server, const char *body) {
    if (trouble.count == 0 || strstr(body, trouble.method) == NULL) {
        return fake_answer(ctx, server, body);
    }
    trouble.count--;
    if (trouble.status != 0) {
        script_reply(server, trouble.status, "{}");
    } else if (trouble.error != NULL) {
        fake->lie = (struct fake_lie){ .method = trouble.method, .error = trouble.error };
        (void)fake_answer(ctx, server, body);
        fake->lie = (struct fake_lie){ 0 };
        fake->head.number++;
    }
    return SCRIPT_KEEP;
}

static void on_old_head(uint64_t block, uint64_t age_s) {
    assert_int_equal(block, 1000);
    old_age_s = age_s;
}

static void reopen(bool is_list, bool accepts_old, uint32_t state_wait_ms) {
    char urls[160];
    (void)snprintf(urls, sizeof(urls), "%s, %s", fake->server->url,
                   is_list ? second->server->url : "");
    struct registry_chain_cfg cfg = cfg_of(urls);
    cfg.accept_old_head_cb = accepts_old ? on_old_head : NULL;
    cfg.state_wait_ms = state_wait_ms;
    registry_close(&registry);
    assert_ok(registry_chain_init(&registry, &cfg, &why));
}

/* Each server lists one member, whose id is the server's position. */
static int setup_two(void **state) {
    (void)setup(state);
    second = fake_start_chain(WALL_S);
    (void)fake_add(fake, 1, FAKE_KMS_APP);
    (void)fake_add(second, 2, FAKE_KMS_APP);
    fake->server->answer_cb = answer;
    trouble = (struct trouble){ 0 };
    old_age_s = 0;
    reopen(true, false, 1);
    return 0;
}

static int teardown_two(void **state) {
    fake_stop_chain(&second);
    return teardown(state);
}

/* Returns the server that has responded, 1 or 2, or 0 if the read has failed. */
static uint64_t responder(void) {
    fake_lock(second);
    fake_unlock(second);
    const struct rc rc = SYNC(registry_members(registry, members, &why));
    fake_lock(second);
    fake_unlock(second);
    assert_int_equal(members->count, rc.err == E_OK ? 1 : 0);
    return rc.err == E_OK ? members->at[0].id : 0;
}

static struct failure_row {
    const char *name;
    struct fake_lie lie;
    struct trouble trouble;
    int age_s;
} failure_rows[] = {
    { "limited", .trouble = { "eth_call", 99, 429, NULL } },
    { "unauthorized", .trouble = { "eth_", 99, 401, NULL } },
    { "hangs", .trouble = { "eth_call", 99, 0, NULL } },
    { "call_fails", .lie = { "eth_call", NULL, ERROR("over rate limit") } },
    { "no_state", .lie = { "eth_call", NULL, ERROR("header not found") } },
    { "no_contract", .lie = { "eth_call", "\"0x\"", NULL } },
    { "no_backend", .lie = { "eth_getBlockByNumber", NULL, ERROR("no backend") } },
    { "other_chain", .lie = { "eth_chainId", "\"0x1\"", NULL } },
    { "syncing", .lie = { "eth_syncing", "{}", NULL } },
    { "behind", .age_s = 7200 },
    { "ahead", .age_s = -7200 },
};

static void test_failure(void **state) {
    const struct failure_row *row = *state;
    (void)setup_two(NULL);
    reopen(true, true, 1);
    fake->lie = row->lie;
    fake->head.timestamp_unix_s = (uint64_t)((int64_t)WALL_S - row->age_s);
    trouble = row->trouble;
    assert_int_equal(responder(), 2);
    assert_int_equal(old_age_s, 0);
    (void)teardown_two(NULL);
}

static void test_each_server_has_its_chain_checked(void **state) {
    (void)state;
    second->chain_id = 1;
    assert_int_equal(responder(), 1);
    fake_tell(fake, "eth_call", NULL, ERROR("over rate limit"));
    assert_int_equal(responder(), 0);
    assert_says("over rate limit");
    assert_says("the chain id is 1, must be 84532");
}

static void test_wrong_head_does_not_disqualify_the_next_server(void **state) {
    (void)state;
    fake->head.number = 9000000; /* With the hash of the second server's block 1000. */
    fake_tell(fake, "eth_call", NULL, ERROR("no"));
    assert_int_equal(responder(), 2);
}

static void test_next_server_cannot_turn_back_time(void **state) {
    (void)state;
    assert_int_equal(responder(), 1);
    fake_tell(fake, "eth_call", NULL, ERROR("no"));
    second->head.timestamp_unix_s -= 3600;
    unix_ms -= 3600000;
    assert_int_equal(responder(), 0);
    assert_says("3600 s old");
}

static void test_slow_server_gets_another_try(void **state) {
    (void)state;
    trouble = (struct trouble){ "eth_call", 1, 0, NULL };
    fake_tell(second, "eth_call", NULL, ERROR("no"));
    assert_int_equal(responder(), 1);
}

static void test_syncing_is_optional(void **state) {
    (void)state;
    reopen(false, false, 1);
    fake_tell(fake, "eth_syncing", NULL, ERROR("unsupported method"));
    assert_int_equal(responder(), 1);
    pass(CHAIN_HEAD_REUSE_MS);
    trouble = (struct trouble){ "eth_syncing", 1, 403, NULL };
    assert_int_equal(responder(), 1);
    assert_int_equal(trouble.count, 0);
}

static void test_late_state_is_awaited_at_the_same_block(void **state) {
    (void)state;
    reopen(false, false, 600000);
    trouble = (struct trouble){ "eth_call", 3, 0, ERROR("Unknown block") };
    assert_int_equal(responder(), 1);
    assert_int_equal(fake->head_count, 1);
    assert_int_equal(fake->block_max, 1000);
    trouble = (struct trouble){ "eth_call", 3, 0, ERROR("exceeds block gas limit") };
    assert_int_equal(responder(), 0);
}

static void test_light_client_without_a_block(void **state) {
    (void)state;
    reopen(false, false, 1);
    fake_tell(fake, "eth_getBlockByNumber", NULL, ERROR("out of sync: 1798584156 seconds behind"));
    assert_int_equal(responder(), 0);
    assert_says("the light client has no block yet");
    fake_tell(fake, "eth_getBlockByNumber", NULL, ERROR("out of sync: 61 seconds behind"));
    assert_int_equal(responder(), 0);
    assert_says("61 seconds behind");
}

static void test_halt(void **state) {
    (void)state;
    fake->head.timestamp_unix_s -= 100;
    pass(1800000);
    assert_int_equal(responder(), 0);
    assert_says("1800 s old");
    reopen(true, true, 1);
    assert_int_equal(responder(), 2);
    assert_int_equal(old_age_s, 1800);
    /* The chain resumes, but only the first server notices. */
    pass(CHAIN_HEAD_STALL_MS);
    fake_mine(fake, 1930);
    assert_int_equal(responder(), 1);
}

static void test_fresh_head_disproves_a_halt(void **state) {
    (void)state;
    reopen(true, true, 1);
    fake->head.timestamp_unix_s -= 7200;
    fake_tell(second, "eth_call", NULL, ERROR("over rate limit"));
    assert_int_equal(responder(), 0);
    assert_int_equal(old_age_s, 0);
}

static struct list_row {
    const char *name;
    const char *text;
    size_t count; /* 0: refused. */
} list_rows[] = {
    { "commas", "http://a/KEY,HTTPS://b/KEY ,\thttp://c,", 3 },
    { "comma_in_url", "http://a/?x=1,2,http://b", 2 },
    { "encoded", "http://a/?to=http%3A//b", 1 },
    { "parameter", "http://a/?to=https://b.example/", 1 },
    { "no_scheme", "http://a/KEY,b.example/KEY", 0 },
    { "semicolon", "http://a/KEY;http://b/KEY", 0 },
    { "one_slash", "http:/a/KEY;http://b/KEY", 0 },
    { "websocket", "http://a/KEY,wss://b/KEY", 0 },
    { "inner_quotes", "http://a/KEY,\"http://b/KEY\"", 0 },
    { "only_commas", " , ", 0 },
};

static void test_list(void **state) {
    const struct list_row *row = *state;
    size_t count = 0;
    const struct rc rc = rpc_urls_check(span_str(row->text), &count, &why);
    assert_int_equal(rc.err == E_OK ? count : 0, row->count);
    assert_null(strstr(why.text, "KEY"));
}

static void test_list_limit(void **state) {
    (void)state;
    uint8_t text[(RPC_URLS_COUNT_MAX + 1) * 9];
    struct writer list = { text, 0, sizeof(text) };
    for (size_t i = 0; i <= RPC_URLS_COUNT_MAX; i++) {
        size_t count = 0;
        assert_ok(write_span(&list, SPAN_LIT("http://a,")));
        assert_err_equal(rpc_urls_check(writer_span(&list), &count, &why),
                         i < RPC_URLS_COUNT_MAX ? E_OK : E_BAD_CONFIG);
    }
}

#define TWO_TEST(f) cmocka_unit_test_setup_teardown(f, setup_two, teardown_two)

int main(void) {
    static struct CMUnitTest tests[40] = {
        TWO_TEST(test_each_server_has_its_chain_checked),
        TWO_TEST(test_wrong_head_does_not_disqualify_the_next_server),
        TWO_TEST(test_next_server_cannot_turn_back_time),
        TWO_TEST(test_slow_server_gets_another_try),
        TWO_TEST(test_syncing_is_optional),
        TWO_TEST(test_late_state_is_awaited_at_the_same_block),
        TWO_TEST(test_light_client_without_a_block),
        TWO_TEST(test_halt),
        TWO_TEST(test_fresh_head_disproves_a_halt),
        cmocka_unit_test(test_list_limit),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_failure, failure_rows);
    TEST_ADD_ROWS(tests, count, test_list, list_rows);
    ASSERT(count <= TEST_ROWS(tests));
    return _cmocka_run_group_tests("registry_chain_servers", tests, count, NULL, NULL);
}
