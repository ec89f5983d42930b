/* SPDX-License-Identifier: Apache-2.0 */
/* The parsers for what unauthenticated clients send: URLs and nonces. */
#include "http_api/form.h"
#include "http_api/nonce.h"
#include "http_api/seen.h"
#include "vectors.h"

/* ---- URLs ---- */

static void check_key_in_path(const json_t *row) {
    struct span key = vectors_text(row, "key");
    struct span path = vectors_text(row, "path");
    size_t prefix_len = strlen("/kms/data/");
    uint8_t out[64];
    size_t len =
        http_api_form_decode((struct span){ path.ptr + prefix_len, path.len - prefix_len }, out);
    assert_true(span_equal((struct span){ out, len }, key));
}

static void test_form_vectors(void **state) {
    (void)state;
    /* One of the file's numbers is over 2^63. */
    json_t *root = vectors_load_file("nova-http-api.json", JSON_DECODE_INT_AS_REAL);
    const json_t *rows = json_object_get(root, "key_in_path");
    size_t i = 0;
    json_t *row = NULL;
    json_array_foreach(rows, i, row) {
        check_key_in_path(row);
    }
    assert_int_equal(i, 11);
    vectors_close(root);
}

struct query_row {
    const char *name;
    const char *query;
    const char *value; /* NULL: there is none. */
};

static struct query_row query_rows[] = {
    { "query_simple", "key=a", "a" },
    { "query_slash", "key=a/b%2Fc", "a/b/c" },
    { "query_spaces", "key=a+b%20c%2B", "a b c+" },
    { "query_last_counts", "key=a&x=1&key=b", "b" },
    { "query_empty", "key=", "" },
    { "query_without_equals", "key", "" },
    { "query_equals_inside", "key=a=b", "a=b" },
    { "query_escaped_name", "%6bey=a", "a" },
    { "query_other_name", "keys=a&ke=b", NULL },
    { "query_nothing", "", NULL },
    { "query_ampersands", "&&key=a&&", "a" },
    { "query_broken_percents", "key=%&x=%4&key=%zz%4", "%zz%4" },
    { "query_not_utf8", "key=a%FF%C3%28%E2%82%AC%E2%82",
      "a\xef\xbf\xbd\xef\xbf\xbd("
      "\xe2\x82\xac\xef\xbf\xbd\xef\xbf\xbd" },
};

static void test_query(void **state) {
    const struct query_row *row = *state;
    size_t len = strlen(row->query);
    uint8_t *query = test_dup(row->query, len);
    struct span raw = SPAN_EMPTY;
    bool is_found = http_api_form_field((struct span){ query, len }, "key", &raw);
    assert_int_equal(is_found, row->value != NULL);
    if (row->value != NULL) {
        uint8_t *plain = malloc(raw.len + 1);
        uint8_t *repaired = malloc(HTTP_API_FORM_REPAIRED_BYTES(raw.len) + 1);
        assert_true(plain != NULL && repaired != NULL);
        size_t plain_len = http_api_form_decode(raw, plain);
        size_t out_len = http_api_form_repair((struct span){ plain, plain_len }, repaired);
        assert_int_equal(out_len, strlen(row->value));
        assert_memory_equal(repaired, row->value, out_len);
        free(plain);
        free(repaired);
    }
    free(query);
}

/* ---- Nonces ---- */

static const uint8_t random_bytes_8[HTTP_API_NONCE_RANDOM_BYTES] = { 1, 2, 3, 4, 5, 6, 7, 8 };

static void test_nonce(void **state) {
    (void)state;
    struct secret key = { 0 };
    struct secret other = { 0 };
    char text[HTTP_API_NONCE_TEXT_BYTES];
    uint64_t id = 0;
    assert_ok(secret_init(&key, HTTP_API_NONCE_KEY_BYTES));
    assert_ok(secret_init(&other, HTTP_API_NONCE_KEY_BYTES));
    other.ptr[HTTP_API_NONCE_KEY_BYTES - 1] = 1;
    struct http_api_nonce_cfg cfg = { &key, UINT64_C(0x123456789a) };
    const struct http_api_nonce_cfg of_other = { &other, cfg.now_ms };
    assert_ok(http_api_nonce_make(&cfg, random_bytes_8, text));
    assert_int_equal(strlen(text), HTTP_API_NONCE_TEXT_BYTES - 1);
    assert_ok(http_api_nonce_check(&cfg, span_str(text), &id));
    assert_memory_equal(&id, random_bytes_8, sizeof(id));
    assert_err(http_api_nonce_check(&of_other, span_str(text), &id), BAD_AUTH);
    cfg.now_ms += HTTP_API_NONCE_LIFE_MS;
    assert_ok(http_api_nonce_check(&cfg, span_str(text), &id));
    cfg.now_ms++;
    assert_err(http_api_nonce_check(&cfg, span_str(text), &id), EXPIRED);
    cfg.now_ms = 0;
    assert_err(http_api_nonce_check(&cfg, span_str(text), &id), EXPIRED);
    for (size_t i = 0; i < strlen(text); i++) {
        char changed[HTTP_API_NONCE_TEXT_BYTES];
        memcpy(changed, text, sizeof(changed));
        changed[i] = changed[i] == 'A' ? 'B' : 'A';
        assert_err(http_api_nonce_check(&cfg, span_str(changed), &id), BAD_AUTH);
    }
    assert_err(http_api_nonce_check(&cfg, SPAN_LIT("ctR2u58fxp39cU52vCOHTw=="), &id), BAD_AUTH);
    assert_err(http_api_nonce_check(&cfg, SPAN_LIT("not base64"), &id), MALFORMED);
    assert_err(http_api_nonce_check(&cfg, SPAN_EMPTY, &id), MALFORMED);
    secret_close(&key);
    secret_close(&other);
}

/* ---- What was used ---- */

static uint64_t number(uint64_t i) {
    return i * UINT64_C(0x9e3779b97f4a7c15);
}

static void test_seen(void **state) {
    (void)state;
    struct http_api_seen seen = { 0 };
    assert_false(http_api_seen_has(&seen, 7));
    for (uint64_t i = 0; i < 5000; i++) { /* 0 too. */
        size_t bytes = http_api_seen_bytes(&seen);
        size_t growth = http_api_seen_growth(&seen);
        assert_false(http_api_seen_has(&seen, number(i)));
        assert_ok(http_api_seen_add(&seen, number(i)));
        assert_ok(http_api_seen_add(&seen, number(i)));
        assert_true(http_api_seen_bytes(&seen) >= bytes + growth);
    }
    assert_int_equal(seen.now.count, 5000);
    http_api_seen_turn(&seen);
    for (uint64_t i = 0; i < 5000; i++) {
        assert_true(http_api_seen_has(&seen, number(i)));
    }
    assert_ok(http_api_seen_add(&seen, number(5000)));
    http_api_seen_turn(&seen);
    assert_false(http_api_seen_has(&seen, number(4999)));
    assert_true(http_api_seen_has(&seen, number(5000)));
    http_api_seen_turn(&seen);
    assert_int_equal(http_api_seen_bytes(&seen), 0);
    http_api_seen_close(&seen);
    http_api_seen_close(&seen);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(query_rows) + 3];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_query, query_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_form_vectors);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_nonce);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_seen);
    return cmocka_run_group_tests_name("http_api_text", tests, NULL, NULL);
}
