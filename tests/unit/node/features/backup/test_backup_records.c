/* SPDX-License-Identifier: Apache-2.0 */
/* The records that the cluster keeps about backups: when the history changes, and the last backup. */
#include "auth_base/rules.h"
#include "dispatch_fixture.h"
#include "features/backup/records.h"
#include "state/history.h"

struct history {
    uint8_t id[BACKUP_HISTORY_BYTES];
};

static struct fixture f;
static struct state_own own;

static int setup(void **state) {
    (void)state;
    const struct store_cfg cfg = fixture_store_cfg();
    fixture_open_with(&f, (const uint8_t[KDF_MASTER_BYTES]){ 1 }, &cfg);
    own = (struct state_own){ &f.shared, f.master.hash, FIXTURE_NOW_MS };
    return 0;
}

static int teardown(void **state) {
    (void)state;
    fixture_close(&f);
    return 0;
}

static struct history current(void) {
    struct history history = { 0 };
    assert_ok(state_history_read(&own, history.id));
    return history;
}

static bool is_current(const struct history *history) {
    const struct history now = current();
    return span_equal((struct span){ now.id, sizeof(now.id) },
                      (struct span){ history->id, sizeof(history->id) });
}

static void test_a_history_lasts_until_data_is_lost(void **state) {
    (void)state;
    struct history first = current();
    assert_false(backup_history_is_known(first.id));
    assert_ok(state_history_ensure(&own, first.id));
    assert_true(backup_history_is_known(first.id));
    struct history again = { 0 };
    assert_ok(state_history_ensure(&own, again.id));
    assert_ok(state_history_renew(&own)); /* Nothing is awaiting a restore. */
    assert_true(is_current(&first));

    replica_set_hold(f.replica, f.master.hash, (const uint8_t[REPLICA_HOLD_BYTES]){ [15] = 1 });
    own.now_unix_ms -= 1000; /* The next node's clock is behind. */
    assert_ok(state_history_renew(&own));
    const struct history second = current();
    assert_false(is_current(&first));
    own.now_unix_ms += 2000;
    assert_ok(state_history_renew(&own)); /* A retry. */
    assert_true(is_current(&second));

    /* A restore writes the first record again, with a later timestamp. */
    uint8_t key[sizeof("backup/history/") - 1 + BACKUP_HISTORY_BYTES];
    struct writer w = { key, 0, sizeof(key) };
    assert_ok(write_span(&w, SPAN_LIT("backup/history/")));
    assert_ok(write_span(&w, (struct span){ first.id, sizeof(first.id) }));
    assert_true(
        state_store_holds(f.shared.kv, AUTH_APP_ID_CLUSTER, writer_span(&w), FIXTURE_NOW_MS));
    assert_ok(state_own_put(&own, writer_span(&w), SPAN_LIT("1")));
    assert_true(is_current(&second));

    replica_set_hold(f.replica, f.master.hash, (const uint8_t[REPLICA_HOLD_BYTES]){ [15] = 2 });
    assert_ok(state_history_renew(&own));
    assert_false(is_current(&second));
    assert_false(is_current(&first));
}

static void test_the_last_backup_never_goes_back(void **state) {
    (void)state;
    assert_int_equal(backup_last_read(&own).unix_ms, 0);
    assert_ok(backup_last_note(&own, &(struct backup_last){ 2000, 7, 1 }));
    assert_ok(backup_last_note(&own, &(struct backup_last){ 1000, 8, 0 }));
    assert_int_equal(backup_last_read(&own).unix_ms, 2000);
    assert_int_equal(backup_last_read(&own).permission_until_unix_s, 7);
    assert_ok(backup_last_note(&own, &(struct backup_last){ 3000, 0, 2 }));
    assert_int_equal(backup_last_read(&own).unix_ms, 3000);
    assert_int_equal(backup_last_read(&own).permission_until_unix_s, 0);
    assert_int_equal(backup_last_read(&own).generation, 2);
    /* The record of 0.4.0 has no generation. */
    assert_ok(state_own_put(&own, SPAN_LIT("backup/last"), SPAN_LIT("0123456701234567")));
    assert_int_equal(backup_last_read(&own).generation, UINT32_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_history_lasts_until_data_is_lost, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_last_backup_never_goes_back, setup, teardown),
    };
    return cmocka_run_group_tests_name("backup_records", tests, NULL, NULL);
}
