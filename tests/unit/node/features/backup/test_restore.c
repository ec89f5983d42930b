/* SPDX-License-Identifier: Apache-2.0 */
/* A restore in the service: wallets that meet live ones, and the marks that make a signature work once. */
#include "dispatch_fixture.h"
#include "features/backup/restore.h"

#define APP_ID 7
#define KEY "wallet/eth/app/main/private_key"
#define ADDRESS "wallet/eth/app/main/address"
/* The SHA-256 of "abc" begins with these bytes. */
#define CONFLICT "wallet/eth/conflict/ba7816bf8f01cfea/main/"

static struct fixture f;
static struct backup_service_cfg cfg;
static struct backup_record records[2];
static bool may_serve;
static struct status why;

static bool serve_data_cb(void *ctx, struct status *reason) {
    (void)ctx;
    status_set(reason, STATUS_UNAVAILABLE, "not yet");
    return may_serve;
}

static struct backup_record backed_up(const char *key, const char *value) {
    struct backup_record record = { .app_id = APP_ID,
                                    .key = span_str(key),
                                    .stamp = { (FIXTURE_NOW_MS - 10) << 16, { 9 } } };
    assert_ok(
        dispatch_seal_value(&f.worker, &f.call, record.key, span_str(value), &record.ciphertext));
    return record;
}

static int setup(void **state) {
    (void)state;
    const struct store_cfg limits = fixture_store_cfg();
    fixture_open_with(&f, (const uint8_t[KDF_MASTER_BYTES]){ 1 }, &limits);
    f.caller.app_id = APP_ID;
    f.call = (struct dispatch_call){ .caller = &f.caller, .arena = &f.arena };
    cfg = (struct backup_service_cfg){ .shared = &f.shared, .serve_data = serve_data_cb };
    records[0] = backed_up(ADDRESS, "address of abc");
    records[1] = backed_up(KEY, "abc");
    may_serve = true;
    return 0;
}

static int teardown(void **state) {
    (void)state;
    fixture_close(&f);
    return 0;
}

static void put(const char *key, const char *value, uint64_t unix_ms) {
    const struct kv_put write = { .key = span_str(key), .value = span_str(value) };
    struct store_stamp stamp;
    f.call.now_unix_ms = unix_ms;
    assert_true(dispatch_put_one(&f.worker, &f.call, &write, &stamp, &why));
}

/* want is NULL for an absent key. */
static void assert_holds(const char *key, const char *want) {
    const struct state_store_query query = { .app_id = APP_ID,
                                             .key = span_str(key),
                                             .ciphertext_bytes_max = SIZE_MAX };
    struct state_store_value value = { 0 };
    struct rc rc = dispatch_get_one(&f.worker, &f.call, &query, &value, &why);
    assert_int_equal(rc.err, want == NULL ? E_NOT_FOUND : E_OK);
    if (want != NULL && rc.err == E_OK) {
        const ProtobufCBinaryData plain = dispatch_plain(&value);
        assert_true(span_equal((struct span){ plain.data, plain.len }, span_str(want)));
    }
}

static const struct backup_wanted all = { .is_all = true };
static const struct backup_step step = { &all, FIXTURE_NOW_MS };

/* Returns a full restore of `records`, staged. */
static struct restore_job *stage(void) {
    static const uint8_t tag[XAES_TAG_BYTES];
    /* The file is of a later generation, whose secret does not encrypt the values. */
    const struct backup_header header = { .version = BACKUP_VERSION_2, .secret_hash = { 7 } };
    const struct backup_head end = { .number = 1, .is_end = true, .record_count = 2 };
    const struct backup_restorer_cfg restorer = { .limits = state_store_cfg(f.shared.kv),
                                                  .header = &header,
                                                  .end = &end };
    const struct backup_opened chunk = { .tag = { tag, sizeof(tag) },
                                         .records = records,
                                         .count = 2 };
    struct restore_job *job = NULL;
    assert_ok(restore_job_init(&job, &cfg, f.master.hash, &restorer));
    job->claim = (struct backup_claim){ .right = BACKUP_RESTORE_1,
                                        .terms.hold = { 1 },
                                        .until_unix_s = FIXTURE_NOW_MS / 1000 + 60 };
    assert_ok(backup_restorer_stage(job->restorer, &chunk, &step, &why));
    return job;
}

static struct backup_tally restore(void) {
    struct restore_job *job = stage();
    assert_ok(restore_job_advance(job, &step, &why));
    const struct backup_tally tally = job->tally;
    restore_job_close(&job);
    return tally;
}

/* The live wallet stays although it is older, and the backup's stays a pair. */
static void test_another_wallet_is_live(void **state) {
    (void)state;
    put(KEY, "live", FIXTURE_NOW_MS - 1000);
    for (int again = 0; again < 2; again++) {
        const struct backup_tally tally = restore();
        assert_int_equal(tally.renamed_count, 2);
        assert_int_equal(tally.restored_count, 0);
    }
    assert_holds(KEY, "live");
    assert_holds(ADDRESS, NULL);
    assert_holds(CONFLICT "private_key", "abc");
    assert_holds(CONFLICT "address", "address of abc");
}

static void test_the_same_wallet_with_another_ciphertext(void **state) {
    (void)state;
    put(KEY, "abc", FIXTURE_NOW_MS);
    assert_int_equal(restore().restored_count, 2);
    assert_holds(ADDRESS, "address of abc");
    assert_holds(CONFLICT "private_key", NULL);
}

/* A text of version 1 does not name the hold. */
static void test_a_full_restore_continues_only_in_its_hold(void **state) {
    (void)state;
    struct restore_job *job = stage();
    struct backup_claim claim = job->claim;
    may_serve = false;
    assert_err(restore_job_advance(job, &step, &why), AGAIN);
    restore_job_close(&job);
    assert_ok(restore_check_unused(&f.shared, &claim, FIXTURE_NOW_MS, &why));
    claim.terms.hold[0] = 2;
    assert_err(restore_check_unused(&f.shared, &claim, FIXTURE_NOW_MS, &why), DENIED);
}

static void test_a_restore_waits_for_a_mark_from_the_future(void **state) {
    (void)state;
    struct restore_job *job = stage();
    job->begun.hlc = (FIXTURE_NOW_MS + state_store_cfg(f.shared.kv)->clock_skew_ms + 1) << 16;
    assert_err(restore_job_advance(job, &step, &why), AGAIN);
    assert_holds(KEY, NULL);
    const struct backup_step later = { &all, FIXTURE_NOW_MS + 2 };
    assert_ok(restore_job_advance(job, &later, &why));
    assert_holds(KEY, "abc");
    restore_job_close(&job);
}

static void test_an_abandoned_restore_is_freed(void **state) {
    (void)state;
    struct backup_service service;
    backup_service_init(&service, &cfg);
    service.restore = stage();
    service.restore->called_at_ms = 5;
    backup_service_expire(&service, 5 + BACKUP_RESTORE_IDLE_MS);
    assert_non_null(service.restore);
    backup_service_expire(&service, 6 + BACKUP_RESTORE_IDLE_MS);
    assert_null(service.restore);
    backup_service_close(&service);
    assert_holds(KEY, NULL);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_another_wallet_is_live, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_same_wallet_with_another_ciphertext, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_full_restore_continues_only_in_its_hold, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_an_abandoned_restore_is_freed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_restore_waits_for_a_mark_from_the_future, setup,
                                        teardown),
    };
    return cmocka_run_group_tests_name("restore", tests, NULL, NULL);
}
