/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "auth_base/rules.h"
#include "chain_fixture.h"
#include "registry/chain_generations.h"

static void lookup_ok(uint64_t number, struct auth_facts *facts) {
    const struct wallet wallet = fake_wallet(number);
    struct rc rc = SYNC(registry_lookup(registry, &wallet, facts, &why));
    assert_string_equal(why.text, "");
    assert_ok(rc);
}

static void lookup_bad(uint64_t number, enum err want, const char *words) {
    const struct wallet wallet = fake_wallet(number);
    struct auth_facts facts;
    assert_err_equal(SYNC(registry_lookup(registry, &wallet, &facts, &why)), want);
    assert_false(facts.found);
    assert_true(facts.as_of_mono_ms == 0);
    assert_says(words);
}

/* ---- Lookups ---- */

static void test_lookup(void **state) {
    (void)state;
    (void)add(7, APP);
    struct auth_facts facts;
    lookup_ok(7, &facts);
    assert_true(facts.found);
    assert_int_equal(facts.instance.app_id, APP);
    assert_string_equal(facts.instance.url, "https://node-7:8443");
    assert_int_equal(facts.instance.tee_pubkey_len, 120);
    assert_int_equal(auth_judge(&facts, AUTH_CALLER, FAKE_KMS_APP), AUTH_VERDICT_PERMITTED);
    assert_int_equal(auth_judge(&facts, AUTH_PEER, FAKE_KMS_APP), AUTH_VERDICT_OTHER_APP);
    assert_true(facts.as_of_mono_ms == mono_ms);
    assert_true(fake->block_min == 1000 && fake->block_max == 1000);
    lookup_ok(8, &facts);
    assert_false(facts.found);
    assert_true(facts.as_of_mono_ms == mono_ms);
    assert_int_equal(registry->kms_app_id, FAKE_KMS_APP);
    assert_int_equal(registry->refresh_ms, CHAIN_REFRESH_MS);
}

static void test_statuses(void **state) {
    (void)state;
    struct fake_instance *instance = add(7, APP);
    struct auth_facts facts;
    instance->facts.status = AUTH_INSTANCE_STOPPED;
    lookup_ok(7, &facts);
    assert_int_equal(auth_judge(&facts, AUTH_CALLER, 49), AUTH_VERDICT_INSTANCE_STOPPED);
    instance->facts.status = AUTH_INSTANCE_ACTIVE;
    instance->facts.zk_verified = false;
    lookup_ok(7, &facts);
    assert_int_equal(auth_judge(&facts, AUTH_CALLER, 49), AUTH_VERDICT_NOT_ZK_VERIFIED);
    instance->facts.zk_verified = true;
    fake->apps[1].status = AUTH_APP_INACTIVE;
    lookup_ok(7, &facts);
    assert_int_equal(auth_judge(&facts, AUTH_CALLER, 49), AUTH_VERDICT_APP_INACTIVE);
    fake->apps[1].status = AUTH_APP_ACTIVE;
    fake->versions[1].status = AUTH_VERSION_REVOKED;
    lookup_ok(7, &facts);
    assert_int_equal(auth_judge(&facts, AUTH_CALLER, 49), AUTH_VERDICT_VERSION_REVOKED);
}

static void test_lying_records(void **state) {
    (void)state;
    struct fake_instance *instance = add(7, APP);
    instance->is_other_wallet = true;
    lookup_bad(7, E_MALFORMED,
               "getInstanceByWallet returned invalid data: the instance has a different wallet");
    instance->is_other_wallet = false;
    instance->app_id_top = 1; /* 2^64 + 100 is not 100. */
    lookup_bad(7, E_TOO_BIG, "cannot be used: appId: must be at most 2^64-1");
    assert_says("the instance of 0xaa000000");
    instance->app_id_top = 0;
    instance->url_len = AUTH_URL_BYTES_MAX + 1;
    lookup_bad(7, E_TOO_BIG, "cannot be used: instanceUrl: must have at most 256 bytes");
    instance->url_len = 0;
    instance->facts.status = AUTH_INSTANCE_STATUS_COUNT;
    lookup_bad(7, E_MALFORMED, "cannot be used: status: is a status unknown to this node");
    instance->facts.status = AUTH_INSTANCE_ACTIVE;
    fake->apps[1].id = 101; /* Unknown: the fake reverts. */
    lookup_bad(7, E_MALFORMED, "getApp reverted: no reason given");
    fake->apps[1].id = APP;
    struct auth_facts facts;
    lookup_ok(7, &facts);
}

static struct lie_row {
    const char *name;
    const char *method;
    const char *result;
    const char *error;
    enum err want;
    const char *words;
} lie_rows[] = {
    { "chain_id_other", "eth_chainId", "\"0x1\"", NULL, E_MALFORMED,
      "the chain id is 1, must be 84532" },
    { "chain_id_huge", "eth_chainId", "\"0x10000000000014a34\"", NULL, E_MALFORMED,
      "the chain id is 18446744073709551615, must be 84532" },
    { "chain_id_number", "eth_chainId", "84532", NULL, E_MALFORMED,
      "eth_chainId must return a quantity" },
    { "chain_id_error", "eth_chainId", NULL, "{\"code\":-32601,\"message\":\"no\"}", E_UNAVAILABLE,
      "eth_chainId failed with error -32601 (no)" },
    { "syncing", "eth_syncing", "{\"currentBlock\":\"0x1\"}", NULL, E_UNAVAILABLE,
      "it is still syncing" },
    { "syncing_true", "eth_syncing", "true", NULL, E_MALFORMED,
      "eth_syncing must return false or an object" },
    { "syncing_null", "eth_syncing", "null", NULL, E_MALFORMED, "eth_syncing must return" },
    { "no_block", "eth_getBlockByNumber", "null", NULL, E_UNAVAILABLE, "it has no block yet" },
    { "block_text", "eth_getBlockByNumber", "\"0x1\"", NULL, E_MALFORMED, "the block's number" },
    { "block_empty", "eth_getBlockByNumber", "{}", NULL, E_MALFORMED, "the block's number" },
    { "block_number_huge", "eth_getBlockByNumber", "{\"number\":\"0x10000000000000000\"}", NULL,
      E_MALFORMED, "the block's number must be a quantity up to 2^64-1" },
    { "block_without_time", "eth_getBlockByNumber", "{\"number\":\"0x1\"}", NULL, E_MALFORMED,
      "the block's timestamp" },
    { "block_without_hash", "eth_getBlockByNumber",
      "{\"number\":\"0x1\",\"timestamp\":\"0x1\",\"hash\":\"0x01\"}", NULL, E_MALFORMED,
      "the block's hash must be 32 bytes" },
    { "block_fee_huge", "eth_getBlockByNumber",
      "{\"number\":\"0x1\",\"timestamp\":\"0x1\",\"baseFeePerGas\":\"0x10000000000000000\","
      "\"hash\":\"0x0000000000000000000000000000000000000000000000000000000000000000\"}",
      NULL, E_MALFORMED, "the block's baseFeePerGas" },
    { "call_fails", "eth_call", NULL, "{\"code\":-32000,\"message\":\"header not found\"}",
      E_UNAVAILABLE, "eth_call failed with error -32000 (header not found)" },
    { "call_reverts", "eth_call", NULL, "{\"code\":3,\"message\":\"execution reverted\"}",
      E_MALFORMED, "reverted: execution reverted" },
    { "call_empty", "eth_call", "\"0x\"", NULL, E_MALFORMED,
      "getInstanceByWallet returned invalid data: there is no contract at its address" },
    { "call_odd", "eth_call", "\"0x0\"", NULL, E_MALFORMED,
      "eth_call must return 0x and pairs of hex digits" },
    { "call_null", "eth_call", "null", NULL, E_MALFORMED, "eth_call must return 0x and pairs" },
    { "call_short", "eth_call", "\"0x00\"", NULL, E_MALFORMED,
      "getInstanceByWallet returned invalid data: data: the data ends before it" },
};

static void test_lie(void **state) {
    const struct lie_row *row = *state;
    (void)setup(NULL);
    (void)add(7, APP);
    fake_tell(fake, row->method, row->result, row->error);
    lookup_bad(7, row->want, row->words);
    assert_err_equal(SYNC(registry_members(registry, members, &why)), row->want);
    assert_int_equal(members->count, 0);
    fake_tell(fake, NULL, NULL, NULL);
    struct auth_facts facts;
    lookup_ok(7, &facts); /* The head is read anew, and all is well. */
    assert_true(facts.found);
    (void)teardown(NULL);
}

/* ---- The head ---- */

static void test_head_reuse(void **state) {
    (void)state;
    (void)add(7, APP);
    struct auth_facts facts;
    lookup_ok(7, &facts);
    uint64_t first_ms = mono_ms;
    fake_mine(fake, 1);
    pass(CHAIN_HEAD_REUSE_MS - 1);
    lookup_ok(7, &facts);
    assert_int_equal(fake->head_count, 1);
    assert_true(facts.as_of_mono_ms == first_ms); /* Of the block, not of the question. */
    pass(1);
    lookup_ok(7, &facts);
    assert_int_equal(fake->head_count, 2);
    assert_true(facts.as_of_mono_ms == first_ms + 1000);
}

static void test_frozen_head(void **state) {
    (void)state;
    (void)add(7, APP);
    struct auth_facts facts;
    lookup_ok(7, &facts);
    uint64_t first_ms = mono_ms;
    pass(CHAIN_HEAD_STALL_MS);
    lookup_ok(7, &facts);
    assert_true(facts.as_of_mono_ms == first_ms);
    mono_ms += 1; /* The wall clock may stand still, or go back. */
    unix_ms = WALL_S * 1000 - 1000;
    pass(CHAIN_HEAD_REUSE_MS);
    lookup_bad(7, E_UNAVAILABLE, "the head has stalled: its newest block 1000 is 31 s old");
    assert_err(SYNC(registry_members(registry, members, &why)), UNAVAILABLE);
    assert_says("the head has stalled");
}

static void test_head_back(void **state) {
    (void)state;
    (void)add(7, APP);
    struct auth_facts facts;
    lookup_ok(7, &facts);
    fake->head.number = 900;
    fake->head.hash[31] = 1;
    fake->head.timestamp_unix_s -= 200;
    pass(CHAIN_HEAD_REUSE_MS);
    lookup_bad(7, E_MALFORMED, "the head went back from block 1000 to 900");
    fake->head.number = 1001;
    fake->head.timestamp_unix_s = WALL_S + 60;
    lookup_bad(7, E_MALFORMED, "block 1001 is dated in the future");
}

/* ---- Members ---- */

static void test_members(void **state) {
    (void)state;
    (void)add(9, FAKE_KMS_APP);
    (void)add(3, FAKE_KMS_APP);
    add(5, FAKE_KMS_APP)->facts.zk_verified = false;
    add(6, FAKE_KMS_APP)->facts.status = AUTH_INSTANCE_STOPPED;
    (void)add(7, APP);
    struct fake_instance *old = add(8, FAKE_KMS_APP);
    old->facts.version_id = 2;
    fake->versions[fake->version_count++] =
        (struct fake_version){ FAKE_KMS_APP, 2, AUTH_VERSION_DEPRECATED };
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 3);
    assert_int_equal(members->at[0].id, 3);
    assert_int_equal(members->at[1].id, 8);
    assert_int_equal(members->at[2].id, 9);
    assert_true(members->as_of_mono_ms == mono_ms);
    fake->versions[2].status = AUTH_VERSION_REVOKED;
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 2);
    fake->apps[0].status = AUTH_APP_INACTIVE;
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 0);
}

static void set_url(struct fake_instance *instance, const char *url) {
    (void)snprintf(instance->facts.url, sizeof(instance->facts.url), "%s", url);
}

static void test_members_share_url(void **state) {
    (void)state;
    set_url(add(3, FAKE_KMS_APP), "https://Node-A.example");
    struct fake_instance *early = add(4, FAKE_KMS_APP);
    set_url(early, "https://node-a.example:443/"); /* The greater id, registered before. */
    early->facts.registered_unix_s = 1;
    set_url(add(5, FAKE_KMS_APP), "https://node-a.example:8443");
    set_url(add(6, FAKE_KMS_APP), "");
    set_url(add(7, FAKE_KMS_APP), "");
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 4);
    assert_int_equal(members->at[0].id, 3);
    assert_int_equal(members->at[1].id, 5);
    registry_close(&registry);
    early->facts.registered_unix_s = 1003; /* As 3: the greater id is the later one. */
    const struct registry_chain_cfg cfg = cfg_of(fake->server->url);
    assert_ok(registry_chain_init(&registry, &cfg, &why));
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->at[0].id, 4);
}

/* What one registrant wrote must not spoil the list for the others. */
static void test_members_bad_record(void **state) {
    (void)state;
    (void)add(3, FAKE_KMS_APP);
    struct fake_instance *bad = add(4, FAKE_KMS_APP);
    bad->url_len = 1000;
    add(6, FAKE_KMS_APP)->facts.zk_verified = false;
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 1);
    assert_int_equal(members->at[0].id, 3);
    assert_int_equal(members->listed_count, 1);
    assert_int_equal(members->unusable_count, 2);
    bad->url_len = 0;
    pass(CHAIN_HEAD_REUSE_MS);
    fake_mine(fake, 1);
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 1); /* It is not read again at once, */
    pass(599000);
    fake_mine(fake, 599);
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 2); /* but after a while. */
}

static void test_members_twice(void **state) {
    (void)state;
    (void)add(3, FAKE_KMS_APP);
    (void)add(3, FAKE_KMS_APP);
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, 1);
}

static void test_members_limit(void **state) {
    (void)state;
    for (uint64_t i = 1; i <= REGISTRY_MEMBER_COUNT_MAX; i++) {
        add(i, FAKE_KMS_APP)->facts.version_id = i;
        fake->versions[fake->version_count++] = (struct fake_version){ FAKE_KMS_APP, i, 0 };
    }
    for (uint64_t i = 0; i < 100; i++) {
        add(1000 + i, FAKE_KMS_APP)->facts.zk_verified = false;
    }
    do {
        assert_ok(SYNC(registry_members(registry, members, &why)));
    } while (members->unread_count > 0);
    assert_int_equal(members->count, REGISTRY_MEMBER_COUNT_MAX);
    assert_int_equal(members->unusable_count, 100);
    (void)add(2000, FAKE_KMS_APP);
    assert_ok(SYNC(registry_members(registry, members, &why)));
    assert_int_equal(members->count, REGISTRY_MEMBER_COUNT_MAX);
    assert_int_equal(members->listed_count, REGISTRY_MEMBER_COUNT_MAX + 1);
    assert_int_equal(members->at[0].id, 2); /* The latest registered are followed. */
    assert_int_equal(members->at[REGISTRY_MEMBER_COUNT_MAX - 1].id, 2000);
}

/* ---- Confirmed reads ---- */

static void test_secret_hash(void **state) {
    (void)state;
    struct chain_secret_hash hash;
    memset(fake->hash, 0x5a, sizeof(fake->hash));
    fake->hash_since_block = 997;
    assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
    assert_int_equal(hash.latest[0], 0x5a);
    assert_int_equal(hash.confirmed[0], 0); /* At 996. */
    assert_true(fake->block_min == 996 && fake->block_max == 1000);
    assert_true(hash.head.number == 1000 && hash.head.timestamp_unix_s == WALL_S);
    assert_true(hash.as_of_mono_ms == mono_ms);
    fake_mine(fake, 2);
    assert_ok(
        SYNC(chain_read_secret_hash(chain, &hash, &why))); /* Without waiting for a new head. */
    assert_int_equal(hash.confirmed[0], 0x5a);
    fake_tell(fake, "eth_call", "\"0x00\"", NULL);
    assert_err(SYNC(chain_read_secret_hash(chain, &hash, &why)), MALFORMED);
    assert_int_equal(hash.confirmed[0], 0);
    assert_true(hash.as_of_mono_ms == 0);
}

static void test_owner(void **state) {
    (void)state;
    const struct wallet want = { { 0x12, [19] = 0x34 } };
    struct wallet owner;
    fake->owner = abi_word_of_wallet(&want);
    assert_ok(SYNC(chain_read_owner(chain, &owner, &why)));
    assert_true(wallet_equal(&owner, &want));
    fake->owner.bytes[0] = 1;
    assert_err(SYNC(chain_read_owner(chain, &owner, &why)), MALFORMED);
    assert_true(wallet_is_zero(&owner));
}

static void test_short_chain(void **state) {
    (void)state;
    struct chain_secret_hash hash;
    fake->head.number = 3;
    assert_err(SYNC(chain_read_secret_hash(chain, &hash, &why)), UNAVAILABLE);
    assert_says("first read at block 3, and is confirmed 3 blocks and 6 s later");
    fake->head.number = 4;
    fake->head.hash[0] = 1;
    assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
}

static void test_measurement(void **state) {
    (void)state;
    uint8_t got[CHAIN_MEASUREMENT_BYTES] = { 0 };
    assert_ok(SYNC(registry_chain_measurement(registry, 1, got, &why)));
    assert_int_equal(got[CHAIN_MEASUREMENT_BYTES - 1], FAKE_MEASUREMENT);
    assert_err(SYNC(registry_chain_measurement(registry, 2, got, &why)), MALFORMED);
    assert_says("getVersion");
}

static void test_read_instance(void **state) {
    (void)state;
    struct auth_facts facts = { 0 };
    bool is_confirmed = true;
    const struct wallet wallet = fake_wallet(7);
    fake->state_blocks = 1; /* Of the past there are headers only. */
    assert_ok(SYNC(chain_read_instance(chain, &wallet, &facts, &is_confirmed, &why)));
    assert_false(facts.found || is_confirmed);
    struct fake_instance *instance = add(7, FAKE_KMS_APP);
    instance->facts.registered_unix_s = fake_time_of(fake, 3);
    assert_ok(SYNC(chain_read_instance(chain, &wallet, &facts, &is_confirmed, &why)));
    assert_true(facts.found && !is_confirmed);
    assert_true(facts.as_of_mono_ms == mono_ms);
    instance->facts.registered_unix_s = fake_time_of(fake, 4);
    instance->facts.tee_pubkey[0] = 9;
    assert_ok(SYNC(chain_read_instance(chain, &wallet, &facts, &is_confirmed, &why)));
    assert_true(facts.found && is_confirmed);
    assert_int_equal(facts.instance.tee_pubkey[0], 9); /* All of it was read again. */
    fake_tell(fake, "eth_syncing", "{}", NULL);
    assert_err(SYNC(chain_read_instance(chain, &wallet, &facts, &is_confirmed, &why)), UNAVAILABLE);
    assert_false(facts.found || is_confirmed);
}

static void advance(uint64_t span_s) {
    fake_mine(fake, span_s);
    pass(span_s * 1000);
}

/* Where the state of older blocks cannot be had, what was read before tells. */
static void test_secret_hash_without_the_past(void **state) {
    (void)state;
    struct chain_secret_hash hash;
    memset(fake->hash, 0x5a, sizeof(fake->hash));
    fake->state_blocks = 1;
    assert_err(SYNC(chain_read_secret_hash(chain, &hash, &why)), UNAVAILABLE);
    assert_says("the hash was first read at block 1000, and is confirmed 3 blocks and 6 s later");
    advance(7); /* Enough time, but too few blocks. */
    advance(0);
    assert_err(SYNC(chain_read_secret_hash(chain, &hash, &why)), UNAVAILABLE);
    advance(0);
    assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
    assert_int_equal(hash.confirmed[0], 0x5a);
    memset(fake->hash, 0x6b, sizeof(fake->hash));
    for (size_t i = 0; i < 7; i++) { /* Enough blocks, but too little time. */
        advance(1);
        assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
        assert_int_equal(hash.latest[0], 0x6b);
        assert_int_equal(hash.confirmed[0], 0x5a);
    }
    advance(1);
    assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
    assert_int_equal(hash.confirmed[0], 0x6b);
}

/* A hash and a registration of one block, read by a node that has just started. */
static struct depth_row {
    const char *name;
    uint64_t blocks_per_s;
    uint32_t confirmation_count;
    uint32_t confirmation_s;
    uint64_t hash_depth; /* From this depth on, the hash is confirmed. */
    uint64_t instance_depth;
} depth_rows[] = {
    { "slow_blocks", 0, 3, 6, 4, 4 },
    { "slow_blocks_count_only", 0, 3, 0, 3, 3 },
    /* The head is the last block of its second, so 6 s have surely passed from depth 35 on. */
    { "fast_blocks", 5, 3, 6, 35, 35 },
    { "fast_blocks_count_only", 5, 3, 0, 3, 5 },
    { "fast_blocks_count_decides", 5, 52, 6, 52, 55 },
    { "fast_blocks_one_confirmation", 5, 1, 0, 1, 5 },
};

static void test_depth(void **state) {
    const struct depth_row *row = *state;
    const struct wallet wallet = fake_wallet(7);
    assert_int_equal(setup(NULL), 0);
    struct registry_chain_cfg cfg = cfg_of(fake->server->url);
    cfg.confirmation_count = row->confirmation_count;
    cfg.confirmation_s = row->confirmation_s;
    fake->blocks_per_s = row->blocks_per_s;
    fake->head.number = 1004;
    memset(fake->hash, 0x5a, sizeof(fake->hash));
    struct fake_instance *instance = add(7, FAKE_KMS_APP);
    for (uint64_t depth = 0; depth <= row->instance_depth; depth++) {
        struct chain_secret_hash hash;
        struct auth_facts facts = { 0 };
        bool is_confirmed = false;
        chain_close(&chain);
        assert_ok(chain_init(&chain, &cfg, &why));
        fake->hash_since_block = fake->head.number - depth;
        instance->facts.registered_unix_s = fake_time_of(fake, depth);
        assert_ok(SYNC(chain_read_secret_hash(chain, &hash, &why)));
        assert_int_equal(hash.confirmed[0] != 0, depth >= row->hash_depth);
        assert_ok(SYNC(chain_read_instance(chain, &wallet, &facts, &is_confirmed, &why)));
        assert_int_equal(is_confirmed, depth >= row->instance_depth);
    }
    assert_int_equal(teardown(NULL), 0);
}

/* ---- Configuration and URLs ---- */

static void test_cfg(void **state) {
    (void)state;
    struct registry *other = NULL;
    for (int i = 0; i < 5; i++) {
        struct registry_chain_cfg cfg = cfg_of("http://127.0.0.1:1");
        cfg.chain_id = i == 0 ? 0 : cfg.chain_id;
        cfg.kms_app_id = i == 1 ? 0 : cfg.kms_app_id;
        cfg.nova_app_registry.bytes[0] = i == 2 ? 0 : 1;
        cfg.kms_registry.bytes[0] = i == 3 ? 0 : 1;
        cfg.rpc_url = i == 4 ? "ftp://x" : cfg.rpc_url;
        assert_err(registry_chain_init(&other, &cfg, &why), BAD_CONFIG);
        assert_null(other);
        assert_true(why.text[0] != '\0');
    }
    struct registry_chain_cfg cfg = cfg_of("http://127.0.0.1:1");
    cfg.kms_registry = (struct wallet){ { 0 } };
    cfg.members_only = true;
    struct chain *for_members = NULL;
    assert_ok(chain_init(&for_members, &cfg, &why));
    chain_close(&for_members);
    chain_close(&for_members);
}

static void test_generations_without_the_past(void **state) {
    (void)state;
    static struct chain_generations seen;
    assert_ok(SYNC(chain_read_generations(chain, &seen, &why)));
    assert_true(seen.is_exact);
    fake->entry_since_block = 1001;
    fake->head.number += 100;
    fake->head.hash[0]++;
    fake->head.timestamp_unix_s += 200;
    fake->state_blocks = 1;
    pass(200000);
    assert_ok(SYNC(chain_read_generations(chain, &seen, &why)));
    assert_true(seen.confirmed_count == 0 && !seen.is_exact);
    fake->state_blocks = 0;
    assert_ok(SYNC(chain_read_generations(chain, &seen, &why)));
    assert_true(seen.confirmed_count == 1 && seen.is_exact);
}

int main(void) {
    static struct CMUnitTest tests[80] = {
        CHAIN_TEST(test_lookup),
        CHAIN_TEST(test_statuses),
        CHAIN_TEST(test_lying_records),
        CHAIN_TEST(test_head_reuse),
        CHAIN_TEST(test_frozen_head),
        CHAIN_TEST(test_head_back),
        CHAIN_TEST(test_members),
        CHAIN_TEST(test_members_share_url),
        CHAIN_TEST(test_members_bad_record),
        CHAIN_TEST(test_members_twice),
        CHAIN_TEST(test_members_limit),
        CHAIN_TEST(test_secret_hash),
        CHAIN_TEST(test_owner),
        CHAIN_TEST(test_short_chain),
        CHAIN_TEST(test_measurement),
        CHAIN_TEST(test_read_instance),
        CHAIN_TEST(test_secret_hash_without_the_past),
        CHAIN_TEST(test_generations_without_the_past),
        cmocka_unit_test(test_cfg),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_lie, lie_rows);
    TEST_ADD_ROWS(tests, count, test_depth, depth_rows);
    ASSERT(count <= TEST_ROWS(tests));
    return _cmocka_run_group_tests("registry_chain", tests, count, NULL, NULL);
}
