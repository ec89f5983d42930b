/* SPDX-License-Identifier: Apache-2.0 */
/* Which node may get a custodian's share: one that two servers of the chain call an active, verified instance
 * of an enrolled version, whatever one of them says alone. */
#define _GNU_SOURCE
#include "base/clock.h"
#include "fake_chain.h"
#include "novakmsctl/commands/recovery/witness.h"
#include "test.h"

#define REGISTRY "0x0101010101010101010101010101010101010101"
#define NODE 7

/* What a server says of the node. */
struct said {
    bool is_unknown;
    bool is_unverified;
    enum auth_instance_status status;
    enum auth_version_status version_status;
    uint64_t app_id; /* 0: the KMS's. */
};

static struct witness_row {
    const char *name;
    struct said said[CTL_CHAIN_RPC_COUNT];
    enum ctl_exit exit;
} rows[] = {
    { "a_node", { { 0 }, { 0 } }, CTL_DONE },
    { "not_listed", { { .is_unknown = true }, { .is_unknown = true } }, CTL_PERMISSION },
    { "a_lie_of_the_first", { { 0 }, { .is_unknown = true } }, CTL_PERMISSION },
    { "a_lie_of_the_second", { { .is_unknown = true }, { 0 } }, CTL_PERMISSION },
    { "stopped",
      { { .status = AUTH_INSTANCE_STOPPED }, { .status = AUTH_INSTANCE_STOPPED } },
      CTL_PERMISSION },
    { "stopped_and_a_lie", { { 0 }, { .status = AUTH_INSTANCE_STOPPED } }, CTL_PERMISSION },
    { "not_verified", { { .is_unverified = true }, { .is_unverified = true } }, CTL_PERMISSION },
    { "not_verified_and_a_lie", { { .is_unverified = true }, { 0 } }, CTL_PERMISSION },
    { "an_old_version",
      { { .version_status = AUTH_VERSION_DEPRECATED },
        { .version_status = AUTH_VERSION_DEPRECATED } },
      CTL_PERMISSION },
    { "an_old_version_and_a_lie",
      { { 0 }, { .version_status = AUTH_VERSION_DEPRECATED } },
      CTL_PERMISSION },
    { "of_another_app", { { .app_id = 100 }, { .app_id = 100 } }, CTL_PERMISSION },
};

static struct fake_chain *start_server(const struct said *said) {
    struct fake_chain *chain = fake_start_chain(clock_unix_ms() / 1000);
    fake_lock(chain);
    (void)fake_add(chain, NODE + 1, FAKE_KMS_APP);
    if (!said->is_unknown) {
        uint64_t app_id = said->app_id == 0 ? FAKE_KMS_APP : said->app_id;
        struct fake_instance *node = fake_add(chain, NODE, app_id);
        node->facts.zk_verified = !said->is_unverified;
        node->facts.status = said->status;
        node->facts.version_id = 2;
        chain->versions[chain->version_count++] =
            (struct fake_version){ app_id, 2, said->version_status };
    }
    fake_unlock(chain);
    return chain;
}

static void test_collector_is_checked_on_chain(void **state) {
    const struct witness_row *row = *state;
    struct fake_chain *servers[CTL_CHAIN_RPC_COUNT];
    struct ctl_options o = {
        .where = { .registry = REGISTRY, .kms_app_id = FAKE_KMS_APP, .timeout_ms = 1 }
    };
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        servers[i] = start_server(&row->said[i]);
        o.recovery.chain_rpc[i] = servers[i]->server->url;
    }
    struct ctl_witnesses witnesses = { 0 };
    struct ctl_testimony testimony = { 0 };
    const struct wallet wallet = fake_wallet(NODE);
    enum ctl_exit exit = ctl_witnesses_init(&witnesses, &o);
    exit = exit == CTL_DONE ? ctl_witnesses_ask(&witnesses, &wallet, &testimony) : exit;
    assert_int_equal(exit, row->exit);
    assert_int_equal(testimony.version_id, exit == CTL_DONE ? 2 : 0);
    assert_int_equal(testimony.measurement[CHAIN_MEASUREMENT_BYTES - 1],
                     exit == CTL_DONE ? FAKE_MEASUREMENT : 0);
    ctl_witnesses_close(&witnesses);
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        fake_stop_chain(&servers[i]);
    }
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows)];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_collector_is_checked_on_chain, rows);
    return cmocka_run_group_tests_name("ctl_witness", tests, NULL, NULL);
}
