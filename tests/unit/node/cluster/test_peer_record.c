/* SPDX-License-Identifier: Apache-2.0 */
/* A record as members send it. The bytes of one are fixed here: other versions read them. */
#include "cluster/record.h"
#include "test.h"

/* A put that replaced another, and a delete of what was not there. */
static const struct store_record put = {
    .app_id = UINT64_C(0x0102030405060708),
    .key = { (const uint8_t *)"key", 3 },
    .ciphertext = { (const uint8_t *)"sealed", 6 },
    .stamp = { .hlc = 9, .writer = { 1 } },
    .replaced = { .hlc = 8, .writer = { 2 } },
    .ttl_ms = 1000,
};
static const struct store_record removal = {
    .app_id = 7,
    .key = { (const uint8_t *)"k", 1 },
    .stamp = { .hlc = 0x10, .writer = { 3 } },
    .state = STORE_TOMBSTONE,
};
static const uint8_t put_bytes[] = {
    2,   0,   3,   0,   0,   0,   6,                                    /* Flags and lengths, */
    1,   2,   3,   4,   5,   6,   7,    8,                              /* app, */
    0,   0,   0,   0,   0,   0,   0x03, 0xe8,                           /* ttl, */
    0,   0,   0,   0,   0,   0,   0,    9,                              /* stamp, */
    1,   0,   0,   0,   0,   0,   0,    0,    0,   0, 0, 0, 0, 0, 0, 0, /* */
    0,   0,   0,   0,   0,   0,   0,    8,                              /* replaced, */
    2,   0,   0,   0,   0,   0,   0,    0,    0,   0, 0, 0, 0, 0, 0, 0, /* */
    'k', 'e', 'y', 's', 'e', 'a', 'l',  'e',  'd',
};
static const uint8_t removal_bytes[] = {
    1, 0, 1, 0, 0, 0, 0,    0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    0, 0, 0, 0, 0, 0, 0x10, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 'k',
};

static struct row {
    const char *name;
    const struct store_record *record;
    struct span bytes;
} rows[] = {
    { "put", &put, { put_bytes, sizeof(put_bytes) } },
    { "removal", &removal, { removal_bytes, sizeof(removal_bytes) } },
};

static void test_bytes(void **state) {
    const struct row *row = *state;
    uint8_t *room =
        malloc(row->bytes.len); /* Of exactly its size, so that a sanitizer sees more. */
    assert_non_null(room);
    struct writer w = { room, 0, row->bytes.len - 1 };
    assert_err(peer_record_write(&w, row->record), TOO_BIG);
    assert_int_equal(w.len, 0);
    w.bytes++;
    assert_ok(peer_record_write(&w, row->record));
    assert_int_equal(w.len, row->bytes.len);
    assert_memory_equal(room, row->bytes.ptr, row->bytes.len);
    free(room);
}

static void test_travels(void **state) {
    const struct row *row = *state;
    const struct store_record *sent = row->record;
    struct reader r = { row->bytes.ptr, row->bytes.len };
    struct store_remote got;
    assert_ok(peer_record_read(&r, &got));
    assert_int_equal(r.len, 0);
    assert_true(got.app_id == sent->app_id && got.ttl_ms == sent->ttl_ms);
    assert_int_equal(got.tombstone, sent->state == STORE_TOMBSTONE);
    assert_true(span_equal(got.key, sent->key) && span_equal(got.ciphertext, sent->ciphertext));
    assert_int_equal(store_stamp_compare(&got.stamp, &sent->stamp), 0);
    assert_int_equal(store_stamp_compare(&got.replaced, &sent->replaced), 0);
}

static void test_cut_anywhere(void **state) {
    const struct row *row = *state;
    for (size_t len = 0; len < row->bytes.len; len++) {
        uint8_t *cut = test_dup(row->bytes.ptr, len);
        struct reader r = { cut, len };
        struct store_remote got;
        assert_err(peer_record_read(&r, &got), TRUNCATED);
        free(cut);
    }
}

static void test_unknown_flags(void **state) {
    (void)state;
    uint8_t bytes[sizeof(removal_bytes)];
    memcpy(bytes, removal_bytes, sizeof(bytes));
    for (unsigned flags = 4; flags <= UINT8_MAX; flags++) {
        bytes[0] = (uint8_t)flags;
        struct reader r = { bytes, sizeof(bytes) };
        struct store_remote got;
        assert_err(peer_record_read(&r, &got), MALFORMED);
    }
}

int main(void) {
    struct CMUnitTest tests[3 * TEST_ROWS(rows) + 1];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_bytes, rows);
    TEST_ADD_ROWS(tests, count, test_travels, rows);
    TEST_ADD_ROWS(tests, count, test_cut_anywhere, rows);
    tests[count] = (struct CMUnitTest)cmocka_unit_test(test_unknown_flags);
    return cmocka_run_group_tests_name("peer_record", tests, NULL, NULL);
}
