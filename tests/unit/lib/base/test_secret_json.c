/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn_json.h"
#include "test.h"

static struct rc take(uint8_t *in, size_t len, struct span *out) {
    struct odyn_json_field field = { .name = "a" };
    struct rc rc = odyn_json_take(in, len, &field, 1);
    if (rc.err == E_OK && field.value.ptr == NULL) {
        return field.is_found ? ERR(INVALID) : ERR(NOT_FOUND);
    }
    *out = rc.err == E_OK ? field.value : SPAN_EMPTY;
    return rc;
}

struct take_row {
    const char *name;
    const char *in;
    enum err want;
    const char *out;
};

static struct take_row take_rows[] = {
    { "plain", "{\"a\":\"b\"}", E_OK, "b" },
    { "blanks", " \t\r\n{ \"a\" : \"b\" } \n", E_OK, "b" },
    { "empty", "{\"a\":\"\"}", E_OK, "" },
    { "among_others", "{\"x\":\"y\",\"n\":-1.5E+3,\"a\":\"b\",\"t\":true,\"z\":null}", E_OK, "b" },
    { "escapes", "{\"a\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\"}", E_OK, "\"\\/\b\f\n\r\t" },
    { "unit", "{\"a\":\"\\u0041\\u00fc\\u20ac\"}", E_OK, "A\xc3\xbc\xe2\x82\xac" },
    { "pair", "{\"a\":\"\\uD83D\\ude00\"}", E_OK, "\xf0\x9f\x98\x80" },
    { "utf8", "{\"a\":\"\xc3\xbc\"}", E_OK, "\xc3\xbc" },
    { "value_like_name", "{\"b\":\"a\",\"a\":\"c\"}", E_OK, "c" },
    { "name_escaped", "{\"\\u0061\":\"b\"}", E_OK, "b" },
    { "missing", "{}", E_NOT_FOUND, "" },
    { "other_name", "{\"aa\":\"b\"}", E_NOT_FOUND, "" },
    { "number", "{\"a\":1}", E_INVALID, "" },
    { "null", "{\"a\":null}", E_INVALID, "" },
    { "nothing", "", E_MALFORMED, "" },
    { "open", "{", E_MALFORMED, "" },
    { "no_colon", "{\"a\" \"b\"}", E_MALFORMED, "" },
    { "no_value", "{\"a\":}", E_MALFORMED, "" },
    { "comma_at_end", "{\"a\":\"b\",}", E_MALFORMED, "" },
    { "no_comma", "{\"a\":\"b\" \"c\":\"d\"}", E_MALFORMED, "" },
    { "twice", "{\"a\":\"b\",\"a\":\"c\"}", E_MALFORMED, "" },
    { "twice_second_null", "{\"a\":\"b\",\"a\":null}", E_MALFORMED, "" },
    { "array", "[\"a\"]", E_MALFORMED, "" },
    { "nested_object", "{\"a\":{\"a\":\"b\"}}", E_INVALID, "" },
    { "nested_array", "{\"x\":[],\"a\":\"b\"}", E_OK, "b" },
    { "nested_twice", "{\"x\":[{\"a\":[1,\"]}\\\"\"]}, 2 ] ,\"a\":\"b\"}", E_OK, "b" },
    { "nested_open", "{\"x\":[{},\"a\":\"b\"", E_MALFORMED, "" },
    { "nested_string_open", "{\"x\":[\"],\"a\":1}", E_MALFORMED, "" },
    { "nested_deep", "{\"x\":[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]],\"a\":\"b\"}", E_OK, "b" },
    { "nested_deeper", "{\"x\":[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]],\"a\":\"b\"}", E_MALFORMED, "" },
    { "after_the_end", "{\"a\":\"b\"}x", E_MALFORMED, "" },
    { "two_objects", "{\"a\":\"b\"}{}", E_MALFORMED, "" },
    { "unquoted_name", "{a:\"b\"}", E_MALFORMED, "" },
    { "string_open", "{\"a\":\"b", E_MALFORMED, "" },
    { "string_open_escape", "{\"a\":\"b\\", E_MALFORMED, "" },
    { "unit_cut", "{\"a\":\"\\u00", E_MALFORMED, "" },
    { "unit_not_hex", "{\"a\":\"\\u00g0\"}", E_MALFORMED, "" },
    { "unit_0x", "{\"a\":\"\\u0x12\"}", E_MALFORMED, "" },
    { "escape_unknown", "{\"a\":\"\\x\"}", E_MALFORMED, "" },
    { "lone_high", "{\"a\":\"\\ud83d\"}", E_MALFORMED, "" },
    { "lone_low", "{\"a\":\"\\ude00\"}", E_MALFORMED, "" },
    { "high_and_unit", "{\"a\":\"\\ud83d\\u0041\"}", E_MALFORMED, "" },
    { "high_cut", "{\"a\":\"\\ud83d\\u", E_MALFORMED, "" },
    { "control", "{\"a\":\"\n\"}", E_MALFORMED, "" },
    { "not_utf8", "{\"a\":\"\xff\"}", E_MALFORMED, "" },
    { "surrogate_in_utf8", "{\"a\":\"\xed\xa0\x80\"}", E_MALFORMED, "" },
    { "quote_in_number", "{\"a\":1\"2\"}", E_MALFORMED, "" },
};

static void test_take(void **state) {
    const struct take_row *row = *state;
    size_t len = strlen(row->in);
    uint8_t *in = test_dup(row->in, len);
    struct span out = SPAN_EMPTY;
    assert_err_equal(take(in, len, &out), row->want);
    assert_true(span_equal(out, span_str(row->out)));
    free(in);
}

struct write_row {
    const char *name;
    const char *in;
    const char *out;
};

static struct write_row write_rows[] = {
    { "write_empty", "", "\"\"" },
    { "write_plain", "hello \xc3\xbc/", "\"hello \xc3\xbc/\"" },
    { "write_quotes", "\"\\", "\"\\\"\\\\\"" },
    { "write_each_place", "\"1234567\\abcdefgh\x1f", "\"\\\"1234567\\\\abcdefgh\\u001f\"" },
    { "write_after_a_word", "12345678\xc3\xbc\xc3\xbc\xc3\xbc\xc3\xbc ~}|\n",
      "\"12345678\xc3\xbc\xc3\xbc\xc3\xbc\xc3\xbc ~}|\\u000a\"" },
    { "write_control", "\x01\n\x1f\x7f", "\"\\u0001\\u000a\\u001f\x7f\"" },
};

/* Into exactly the room it takes, and into one byte less; what was written is read again. */
static void test_write(void **state) {
    const struct write_row *row = *state;
    size_t len = strlen(row->out);
    uint8_t *out = malloc(len);
    assert_non_null(out);
    struct writer w = { out, 0, len };
    assert_ok(odyn_json_write_string(&w, span_str(row->in)));
    assert_true(span_equal(writer_span(&w), span_str(row->out)));
    assert_int_equal(odyn_json_string_bytes(span_str(row->in)), len);
    for (size_t room = 0; room < len; room++) {
        w = (struct writer){ out, 0, room };
        assert_err(odyn_json_write_string(&w, span_str(row->in)), TOO_BIG);
        assert_int_equal(w.len, 0);
    }
    free(out);
    uint8_t text[128];
    w = (struct writer){ text, 0, sizeof(text) };
    assert_ok(write_span(&w, SPAN_LIT("{\"a\":")));
    assert_ok(odyn_json_write_string(&w, span_str(row->in)));
    assert_ok(write_span(&w, SPAN_LIT("}")));
    struct span back = SPAN_EMPTY;
    assert_ok(take(text, w.len, &back));
    assert_true(span_equal(back, span_str(row->in)));
}

/* A value of 2 MiB between others, with an escape in its midst; all fields in one pass. */
static void test_long(void **state) {
    (void)state;
    const size_t half = (size_t)1024 * 1024;
    const size_t room = 2 * half + 100;
    uint8_t *text = malloc(room);
    assert_non_null(text);
    struct writer w = { text, 0, room };
    assert_ok(write_span(&w, SPAN_LIT("{\"n\":\"00\",\"a\":\"")));
    memset(w.ptr + w.len, 'x', 2 * half + 2);
    memcpy(w.ptr + w.len + half, "\\n", 2);
    w.len += 2 * half + 2;
    assert_ok(write_span(&w, SPAN_LIT("\",\"z\":null,\"m\":\"\"}")));
    struct odyn_json_field fields[] = {
        { .name = "m" }, { .name = "a" }, { .name = "z" }, { .name = "q" }, { .name = "n" }
    };
    assert_ok(odyn_json_take(text, w.len, fields, TEST_ROWS(fields)));
    assert_true(fields[0].value.ptr != NULL && fields[0].value.len == 0);
    assert_int_equal(fields[1].value.len, 2 * half + 1);
    assert_int_equal(fields[1].value.ptr[half], '\n');
    assert_int_equal(fields[1].value.ptr[half + 1], 'x');
    assert_true(fields[2].is_found && fields[2].value.ptr == NULL);
    assert_false(fields[3].is_found);
    assert_true(span_equal(fields[4].value, SPAN_LIT("00")));
    free(text);
}

struct hex_row {
    const char *name;
    const char *in;
    bool is_hex;
};

static struct hex_row hex_rows[] = {
    { "hex_empty", "", true },
    { "hex_prefix", "0x", true },
    { "hex_both_cases", "0x09afAF", true },
    { "hex_odd", "0x123", false },
    { "hex_slash", "0/", false },
    { "hex_colon", "0:", false },
    { "hex_at", "0@", false },
    { "hex_g", "0G", false },
    { "hex_backtick", "0`", false },
    { "hex_small_g", "0g", false },
    { "hex_quote", "00\"00", false },
    { "hex_high", "0\xb0", false },
    { "hex_two_prefixes", "0x0x00", false },
};

static void test_hex(void **state) {
    const struct hex_row *row = *state;
    struct span text = span_str(row->in);
    assert_int_equal(odyn_hex_check(&text), row->is_hex);
    assert_false(span_has_prefix(text, SPAN_LIT("0x")) && row->is_hex);
}

/* Each byte at each place of a long enough text, against the rule itself. */
static void test_every_byte(void **state) {
    (void)state;
    uint8_t text[20];
    for (unsigned c = 0; c < 256; c++) {
        for (size_t at = 0; at < sizeof(text); at++) {
            memset(text, 0xbf, sizeof(text));
            text[at] = (uint8_t)c;
            const size_t want = 2 + sizeof(text) + (c < 0x20 ? 5 : 0) + (c == '"' || c == '\\');
            assert_int_equal(odyn_json_string_bytes((struct span){ text, sizeof(text) }), want);
            memset(text, 0x20, at);
            assert_int_equal(odyn_json_string_bytes((struct span){ text, sizeof(text) }), want);
        }
    }
}

int main(void) {
    struct CMUnitTest tests[2 + TEST_ROWS(take_rows) + TEST_ROWS(write_rows) +
                            TEST_ROWS(hex_rows)] = { cmocka_unit_test(test_long),
                                                     cmocka_unit_test(test_every_byte) };
    size_t count = 2;
    TEST_ADD_ROWS(tests, count, test_hex, hex_rows);
    TEST_ADD_ROWS(tests, count, test_take, take_rows);
    TEST_ADD_ROWS(tests, count, test_write, write_rows);
    return cmocka_run_group_tests_name("odyn_json", tests, NULL, NULL);
}
