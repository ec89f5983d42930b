/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of named keys that a client cannot drive: the stored record, the lease, the queues of slow
 * calls, and a change of the master secret. tests/integration/test_keys.py tests the methods. */
#include "dispatch/records.h"
#include "features/named_keys/named_keys.h"
#include "formats/key_record.h"
#include "kms_fixture.h"

/* ---- The record ---- */

/* A public secp256k1 key with versions 2 to 5 enabled. Versions 4 and 5 have generation 9. Backups contain
 * these bytes, so they must keep parsing. */
/* clang-format off */
static const uint8_t stored[] = { 1, 2, 1,  0, 0, 0, 5,  0, 0, 0, 2,
                                  0, 0, 0, 0, 0, 0, 0, 7,  0, 0, 0, 0, 0, 0, 0, 8,
                                  0, 0, 0, 0, 0, 0, 0, 3,  0, 0, 0, 0, 0, 0, 0, 4,
                                  2,  0, 0, 0, 1,  0, 0, 0, 0,  0, 0, 0, 4,  0, 0, 0, 9 };
/* clang-format on */

static void test_the_stored_format(void **state) {
    (void)state;
    struct key_record record;
    uint8_t bytes[KEY_RECORD_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    assert_ok(key_record_read((struct span){ stored, sizeof(stored) }, &record));
    assert_true(record.type == NAMED_KEY_SECP256K1 && record.is_public);
    assert_true(record.newest_version == 5 && record.lowest_enabled_version == 2);
    assert_true(record.created_unix_ms == 7 && record.changed_unix_ms == 8);
    assert_true(record.disabled_unix_ms == 3 && record.enabled_unix_ms == 4);
    for (uint32_t version = 1; version <= 6; version++) {
        assert_int_equal(key_record_generation(&record, version), version < 4 ? 0 : 9);
    }
    assert_ok(key_record_write(&record, &w));
    assert_true(span_equal(writer_span(&w), (struct span){ stored, sizeof(stored) }));
    assert_err(key_record_read((struct span){ bytes, sizeof(stored) + 1 }, &record), MALFORMED);
    for (size_t len = 0; len < sizeof(stored); len++) {
        assert_err(key_record_read((struct span){ stored, len }, &record), TRUNCATED);
    }
    static const struct {
        size_t at;
        uint8_t byte;
        enum err want;
    } rows[] = { { 0, 2, E_FUTURE },       { 1, 6, E_OK },           { 1, 7, E_FUTURE },
                 { 2, 2, E_MALFORMED },    { 4, 1, E_MALFORMED },    { 10, 0, E_MALFORMED },
                 { 10, 6, E_OK },          { 10, 7, E_MALFORMED },   { 43, 0, E_MALFORMED },
                 { 43, 130, E_MALFORMED }, { 47, 2, E_MALFORMED },   { 55, 1, E_MALFORMED },
                 { 55, 6, E_MALFORMED },   { 43, 129, E_TRUNCATED }, { 59, 0, E_MALFORMED },
                 { 59, 128, E_OK },        { 59, 129, E_FUTURE } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        memcpy(bytes, stored, sizeof(stored));
        bytes[rows[i].at] = rows[i].byte;
        assert_int_equal(key_record_read((struct span){ bytes, sizeof(stored) }, &record).err,
                         rows[i].want);
    }
}

static char name[] = "k";

/* Stores a record as if it had come from another node. */
static void put_record(struct fixture *f, const uint8_t *bytes) {
    uint8_t ciphertext[STATE_SEAL_BYTES + sizeof(stored)] = { 0 };
    const struct store_write write = { .app_id = record_internal_id(f->caller.app_id),
                                       .key = SPAN_LIT("kk"),
                                       .ciphertext = { ciphertext, sizeof(ciphertext) },
                                       .now_unix_ms = FIXTURE_NOW_MS };
    const struct keys_app *keys = NULL;
    struct store_written written;
    assert_ok(keys_apps_get(f->worker.keys, write.app_id, &keys));
    assert_ok(stored_value_encrypt(&(struct stored_value){ &keys->seal, write.app_id, write.key },
                                   (struct span){ bytes, sizeof(stored) }, ciphertext));
    assert_ok(state_store_put(f->shared.kv, &write, &written));
}

static enum dispatch_outcome get_public_key(struct fixture *f, uint32_t version,
                                            Novakms__V1__GetPublicKeyResponse *out) {
    Novakms__V1__GetPublicKeyRequest in;
    novakms__v1__get_public_key_request__init(&in);
    in.name = name;
    in.version = version;
    return CALL(f, named_keys_get_public_key, get_public_key_response, &in, out);
}

static void open_with_keys(struct fixture *f) {
    struct store_cfg cfg = fixture_store_cfg();
    store_writer_tag(cfg.writer); /* For conditional writes. */
    fixture_open_with(f, (const uint8_t[KDF_MASTER_BYTES]){ 1 }, &cfg);
    assert_ok(keys_named_init(&f->worker.named, f->worker.keys, 4));
}

static void close_with_keys(struct fixture *f) {
    store_check(state_store_lock(f->shared.kv));
    state_store_unlock(f->shared.kv, false);
    keys_named_close(&f->worker.named);
    fixture_close(f);
}

static void test_records_of_a_later_release_give_no_other_key(void **state) {
    (void)state;
    struct fixture f;
    Novakms__V1__GetPublicKeyResponse out;
    uint8_t bytes[sizeof(stored)];
    open_with_keys(&f);
    put_record(&f, stored);
    assert_int_equal(get_public_key(&f, 3, &out), DISPATCH_ANSWERED);
    assert_failed(&f, get_public_key(&f, 4, &out), UNAVAILABLE);
    assert_non_null(strstr(f.call.why.text, "generation 9"));
    memcpy(bytes, stored, sizeof(bytes));
    bytes[0] = 2;
    put_record(&f, bytes);
    assert_failed(&f, get_public_key(&f, 3, &out), UNAVAILABLE);
    close_with_keys(&f);
}

/* If set, another node's record arrives there just before the next fresh read. */
static struct fixture *racing;

/* NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming): the linker's names. */
__typeof__(dispatch_record_read) __real_dispatch_record_read;
__typeof__(dispatch_record_read) __wrap_dispatch_record_read;
enum dispatch_outcome __wrap_dispatch_record_read(struct dispatch_worker *worker,
                                                  struct dispatch_call *call,
                                                  const struct dispatch_record_id *id,
                                                  bool is_fresh, struct dispatch_value *out) {
    if (is_fresh && racing != NULL) {
        put_record(racing, stored);
        racing = NULL;
    }
    return __real_dispatch_record_read(worker, call, id, is_fresh, out);
}
/* NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming) */

static void test_a_key_that_changes_its_type_during_a_call_computes_no_mac(void **state) {
    (void)state;
    struct fixture f;
    Novakms__V1__ComputeMacRequest in;
    Novakms__V1__ComputeMacResponse out;
    uint8_t bytes[sizeof(stored)];
    memcpy(bytes, stored, sizeof(bytes));
    bytes[1] = NAMED_KEY_HMAC_SHA256;
    bytes[2] = 0;
    bytes[10] = 3; /* Version 2 is disabled, so the call reads the record again. */
    open_with_keys(&f);
    put_record(&f, bytes);
    novakms__v1__compute_mac_request__init(&in);
    in.name = name;
    in.version = 2;
    racing = &f;
    assert_failed(&f, CALL(&f, named_keys_compute_mac, compute_mac_response, &in, &out),
                  FAILED_PRECONDITION);
    assert_non_null(strstr(f.call.why.text, "secp256k1 cannot compute or verify"));
    close_with_keys(&f);
}

static void test_the_last_version(void **state) {
    (void)state;
    struct fixture f;
    uint8_t bytes[sizeof(stored)];
    Novakms__V1__RotateKeyRequest in;
    Novakms__V1__RotateKeyResponse out;
    open_with_keys(&f);
    memcpy(bytes, stored, sizeof(bytes));
    bytes[5] = 0xff;
    bytes[6] = 0xfe;
    put_record(&f, bytes);
    novakms__v1__rotate_key_request__init(&in);
    in.name = name;
    assert_int_equal(CALL(&f, named_keys_rotate_key, rotate_key_response, &in, &out),
                     DISPATCH_ANSWERED);
    assert_int_equal(out.key->newest_version, KEY_RECORD_VERSION_MAX);
    assert_failed(&f, CALL(&f, named_keys_rotate_key, rotate_key_response, &in, &out),
                  FAILED_PRECONDITION);
    close_with_keys(&f);
}

static void test_an_old_enable_does_not_undo_a_later_disable(void **state) {
    (void)state;
    struct fixture f;
    Novakms__V1__KeyInfo *key = NULL;
    Novakms__V1__DisableKeyRequest in;
    Novakms__V1__DisableKeyResponse out;
    const struct named_keys_key_switch enable = { name, 1, true, 8 };
    open_with_keys(&f);
    put_record(&f, stored);
    for (int i = 0; i < 2; i++) { /* A retry succeeds. */
        assert_int_equal(named_keys_switch_key(&f.worker, fixture_call(&f), &enable, &key),
                         DISPATCH_ANSWERED);
        assert_int_equal(key->lowest_enabled_version, 1);
    }
    novakms__v1__disable_key_request__init(&in);
    in.name = name;
    in.version = 1;
    assert_int_equal(CALL(&f, named_keys_disable_key, disable_key_response, &in, &out),
                     DISPATCH_ANSWERED);
    assert_int_equal(out.key->changed_unix_ms, FIXTURE_NOW_MS + 1); /* The clock stands still. */
    assert_failed(&f, named_keys_switch_key(&f.worker, fixture_call(&f), &enable, &key),
                  FAILED_PRECONDITION);
    close_with_keys(&f);
}

/* ---- The lease ---- */

static void answer_pulls(struct fixture *f) {
    fixture_answer_pulls(f, state_store_lock(f->shared.kv));
    state_store_unlock(f->shared.kv, true);
}

static void test_a_lease_counts_from_the_request_of_its_proof(void **state) {
    (void)state;
    struct fixture f;
    const uint64_t asked_ms = 50000;
    const uint64_t renewed_ms = asked_ms + DISPATCH_LEASE_RENEW_MS;
    fixture_open(&f);
    fixture_set_members(&f, 2);
    assert_false(dispatch_lease_holds(&f.worker, asked_ms));
    const struct dispatch_proof proof = dispatch_lease_ask(&f.worker, asked_ms);
    assert_false(dispatch_lease_extend(&f.worker, &proof));
    answer_pulls(&f);
    assert_true(dispatch_lease_extend(&f.worker, &proof));
    assert_true(dispatch_lease_holds(&f.worker, renewed_ms)); /* This asks for the next proof. */
    answer_pulls(&f);
    assert_true(dispatch_lease_holds(&f.worker, renewed_ms + DISPATCH_LEASE_MS - 1));
    /* No member responds any more. */
    assert_false(dispatch_lease_holds(&f.worker, renewed_ms + DISPATCH_LEASE_MS));
    fixture_close(&f);
}

static void test_a_lease_ends_with_its_store(void **state) {
    (void)state;
    struct fixture f;
    fixture_open(&f);
    const struct dispatch_proof proof = dispatch_lease_ask(&f.worker, 1);
    assert_true(dispatch_lease_extend(&f.worker, &proof));
    assert_true(dispatch_lease_holds(&f.worker, 2));
    store_reset(state_store_lock(f.shared.kv), stranger);
    state_store_unlock(f.shared.kv, false);
    assert_false(dispatch_lease_holds(&f.worker, 2));
    fixture_close(&f);
}

/* ---- Turns ---- */

static struct {
    uv_loop_t loop;
    struct dispatch_turns turns;
    uint64_t now_us;
    char order[32]; /* The apps of the calls that have run. */
} rig;

struct slow_call {
    struct rpc_call call;
    struct dispatch_turn turn;
    char app;
};

static uint64_t now_us_cb(void) {
    return rig.now_us;
}

/* Takes half a slice. */
static void work_cb(void *ctx) {
    const struct slow_call *slow = ctx;
    assert_true(dispatch_turns_begin(&rig.turns));
    rig.now_us += DISPATCH_SLICE_US / 2;
    rig.order[strlen(rig.order)] = slow->app;
    dispatch_turns_end(&rig.turns);
}

static RC add(struct slow_call *slow, char app, size_t held_bytes) {
    *slow = (struct slow_call){ .call.held_bytes = held_bytes, .app = app };
    slow->turn = (struct dispatch_turn){ .call = &slow->call, .resume = work_cb, .ctx = slow };
    return dispatch_turns_add(&rig.turns, (uint64_t)app, &slow->turn);
}

static void expect_after_one_iteration(const char *order) {
    (void)uv_run(&rig.loop, UV_RUN_NOWAIT);
    assert_string_equal(rig.order, order);
}

static void open_rig(void) {
    memset(&rig, 0, sizeof(rig));
    rig.now_us = 1;
    assert_int_equal(uv_loop_init(&rig.loop), 0);
    dispatch_turns_init(&rig.turns, &rig.loop, now_us_cb);
}

static void close_rig(void) {
    assert_false(uv_loop_alive(&rig.loop));
    dispatch_turns_stop(&rig.turns);
    (void)uv_run(&rig.loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&rig.loop), 0);
}

static void test_apps_take_turns_in_slices(void **state) {
    (void)state;
    static struct slow_call calls[9];
    open_rig();
    calls[0].app = 'a';
    work_cb(&calls[0]);
    work_cb(&calls[0]);
    assert_false(dispatch_turns_begin(&rig.turns));
    for (size_t i = 0; i < 7; i++) {
        assert_ok(add(&calls[i], 'a', 1));
    }
    expect_after_one_iteration("aaaa");
    assert_ok(add(&calls[7], 'b', 1));
    assert_ok(add(&calls[8], 'c', 1));
    expect_after_one_iteration("aaaaab");
    calls[4].call.end_cb(calls[4].call.end_ctx); /* Cancelled. */
    calls[8].call.end_cb(calls[8].call.end_ctx);
    expect_after_one_iteration("aaaaabaa");
    expect_after_one_iteration("aaaaabaaa");
    assert_null(calls[6].call.end_cb);
    work_cb(&calls[7]); /* Half of the slice is left. */
    close_rig();
}

static void test_queues_are_bounded_and_never_shut_out_an_app(void **state) {
    (void)state;
    static struct slow_call calls[6];
    const size_t most = DISPATCH_TURNS_APP_BYTES_MAX;
    open_rig();
    assert_ok(add(&calls[0], 'a', most - 1));
    assert_err(add(&calls[1], 'a', 2), QUOTA);
    assert_ok(add(&calls[1], 'a', 1));
    assert_ok(add(&calls[2], 'b', DISPATCH_TURNS_BYTES_MAX - most));
    assert_ok(add(&calls[3], 'c', 1));
    assert_err(add(&calls[4], 'c', 1), QUOTA);
    expect_after_one_iteration("ab");
    assert_ok(add(&calls[4], 'c', 1));
    expect_after_one_iteration("abca");
    expect_after_one_iteration("abcac");
    close_rig();
}

/* ---- Another master secret ---- */

static void public_key_cb(const Novakms__V1__GetPublicKeyResponse *out, void *closure_data) {
    struct rpc_call *call = closure_data;
    call->answered_count++;
    memcpy(call->value, out->public_key.data, 32);
    memcpy(call->value + 32, out->signature.data, 32);
}

/* Stores the key's record, and leaves parts of its public key and statement in call->value. */
static void create_and_read(struct worker *w, struct rpc_call *call) {
    Novakms__V1__GetPublicKeyRequest get;
    novakms__v1__get_public_key_request__init(&get);
    get.name = name;
    get.version = 2;
    put_record(&w->f, stored);
    *call = (struct rpc_call){ .f = &w->f, .loop = &w->loop, .timeout_ms = 60000 };
    START(w->kms, KeyService_GetPublicKey, get_public_key, &get, public_key_cb, call);
    (void)uv_run(&w->loop, UV_RUN_NOWAIT); /* The call may have been queued. */
    assert_int_equal(call->answered_count, 1);
}

static void test_cached_keys_go_with_the_master_secret(void **state) {
    (void)state;
    static struct worker w;
    static struct rpc_call before;
    static struct rpc_call after;
    uint8_t hash[KEYS_HASH_BYTES];
    open_worker(&w, 1000);
    create_and_read(&w, &before);
    keys_ring_add(w.f.shared.keys, (const uint8_t[KDF_MASTER_BYTES]){ 9 }, hash);
    dispatch_runner_use_secret(w.kms, hash);
    keys_apps_use(w.f.worker.keys, hash);
    create_and_read(&w, &after);
    assert_memory_not_equal(before.value, after.value, 32);
    assert_memory_not_equal(before.value + 32, after.value + 32, 32);
    close_worker(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_stored_format),
        cmocka_unit_test(test_records_of_a_later_release_give_no_other_key),
        cmocka_unit_test(test_a_key_that_changes_its_type_during_a_call_computes_no_mac),
        cmocka_unit_test(test_the_last_version),
        cmocka_unit_test(test_an_old_enable_does_not_undo_a_later_disable),
        cmocka_unit_test(test_a_lease_counts_from_the_request_of_its_proof),
        cmocka_unit_test(test_a_lease_ends_with_its_store),
        cmocka_unit_test(test_apps_take_turns_in_slices),
        cmocka_unit_test(test_queues_are_bounded_and_never_shut_out_an_app),
        cmocka_unit_test(test_cached_keys_go_with_the_master_secret),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
