/* SPDX-License-Identifier: Apache-2.0 */
/* Data of former master secrets: back as it was when the secret is, within the memory there is. */
#include <stdio.h>

#include "cluster/shelf.h"
#include "store_fixture.h"

static const uint8_t hashes[SHELF_COUNT_MAX + 1][KEYS_HASH_BYTES] = { { 1 }, { 2 }, { 3 } };

static struct store *filled(uint8_t writer, const char *value) {
    struct store *s = fixture_open(writer);
    (void)fixture_put(s, "a", value, 0, NOW);
    return s;
}

static void assert_holds(const struct store *s, const char *key, const char *want) {
    struct store_record record;
    struct rc rc = store_get(s, 1, span_str(key), NOW, &record);
    if (want == NULL) {
        assert_err_equal(rc, E_NOT_FOUND);
        return;
    }
    assert_ok(rc);
    assert_span(record.ciphertext, want);
}

/* Values, deletes and what is known: nothing of other members comes back over it. */
static void test_data_is_what_it_was(void **state) {
    (void)state;
    struct shelf shelf = { 0 };
    struct store *former = filled(1, "first");
    struct store_written gone = fixture_put(former, "b", "x", 0, NOW);
    struct store_written last = fixture_delete(former, "b", NOW + 1);
    for (unsigned i = 0; i < 300; i++) {
        char key[8];
        (void)snprintf(key, sizeof(key), "k%u", i);
        (void)fixture_put(former, key, "many", 0, NOW);
    }
    struct store_digest digest = store_digest_all(former);
    shelf_put(&shelf, hashes[0], &former, 1000);
    assert_null(former);
    assert_int_equal(shelf_age_ms(&shelf, hashes[0], 1005), 5);
    assert_int_equal(shelf_age_ms(&shelf, hashes[1], 1005), 0);
    struct store *s = fixture_open(2);
    assert_ok(shelf_restore(&shelf, hashes[1], s, NOW + 2)); /* Of another secret: nothing. */
    assert_holds(s, "a", NULL);
    assert_ok(shelf_restore(&shelf, hashes[0], s, NOW + 2));
    assert_holds(s, "a", "first");
    assert_holds(s, "b", NULL);
    assert_holds(s, "k299", "many");
    assert_true(store_covers(s, &gone.stamp) && store_covers(s, &last.stamp));
    const struct store_digest now = store_digest_all(s);
    assert_true(now.low == digest.low && now.high == digest.high);
    store_check(s);
    assert_int_equal(shelf.count, 0);
    store_close(&s);
    shelf_close(&shelf);
}

/* The node was fetching its first data: no vector says how old they are, and what of them the others have
 * deleted and forgotten by the time the secret is back. They have the rest. */
static void test_half_a_pass_does_not_come_back(void **state) {
    (void)state;
    struct shelf shelf = { 0 };
    struct store *former = fixture_open(1);
    const struct store_remote record = { .app_id = 1,
                                         .key = SPAN_LIT("a"),
                                         .ciphertext = SPAN_LIT("deleted since"),
                                         .stamp = fixture_stamp(NOW, 0, 9) };
    struct store_merged merged;
    assert_ok(store_merge(former, &record, NOW, &merged));
    shelf_put(&shelf, hashes[0], &former, 1000);
    assert_null(former);
    struct store *s = fixture_open(2);
    assert_ok(shelf_restore(&shelf, hashes[0], s, NOW + RETENTION_MS));
    assert_holds(s, "a", NULL);
    store_close(&s);
    shelf_close(&shelf);
}

static void test_the_oldest_is_evicted(void **state) {
    (void)state;
    struct shelf shelf = { 0 };
    for (size_t i = 0; i < 2; i++) {
        struct store *store = filled((uint8_t)(1 + i), "value");
        shelf_put(&shelf, hashes[i], &store, 1000);
    }
    struct store *empty = fixture_open(9);
    shelf_put(&shelf, hashes[2], &empty, 1000);
    assert_null(empty);
    assert_int_equal(shelf.count, 2);
    uint64_t bytes = shelf.at[0].bytes;
    assert_int_equal(shelf_trim(&shelf, 2 * bytes), 0);
    assert_int_equal(shelf_trim(&shelf, 2 * bytes - 1), bytes);
    assert_int_equal(shelf.count, 1);
    assert_int_equal(shelf.at[0].hash[0], 2);
    assert_int_equal(shelf_trim(&shelf, 0), bytes);
    for (size_t i = 0; i <= SHELF_COUNT_MAX; i++) {
        struct store *store = filled((uint8_t)(1 + i), "value");
        shelf_put(&shelf, hashes[i], &store, 1000);
    }
    assert_int_equal(shelf.count, SHELF_COUNT_MAX);
    assert_int_equal(shelf.at[0].hash[0], 2);
    shelf_close(&shelf);
    shelf_close(&shelf);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_data_is_what_it_was),
        cmocka_unit_test(test_half_a_pass_does_not_come_back),
        cmocka_unit_test(test_the_oldest_is_evicted),
    };
    return cmocka_run_group_tests_name("shelf", tests, NULL, NULL);
}
