/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"
#include "base/secret_json.h"
#include "test.h"

/* ---- One value: the member "a" of each text, and the bytes left after the value ---- */

struct json_row {
    const char *name;
    const char *text;
    enum err want;
    enum secret_json_kind kind;
    const char *value;
    size_t left;
};

#define GOOD(name, text, kind, value) \
    { name, text, E_OK, SECRET_JSON_##kind, value, 0 }
#define BAD(name, text) \
    { name, text, E_MALFORMED, SECRET_JSON_ABSENT, NULL, 0 }
#define CUT(name, text) \
    { name, text, E_TRUNCATED, SECRET_JSON_ABSENT, NULL, 0 }

static struct json_row json_rows[] = {
    GOOD("string", "{\"a\":\"b\"}", STRING, "b"),
    GOOD("blanks", " \r\n\t{ \"a\" : \"b\" } \n", STRING, "b"),
    GOOD("empty_string", "{\"a\":\"\"}", STRING, ""),
    GOOD("number", "{\"a\":-12.5e+3}", NUMBER, "-12.5e+3"),
    GOOD("zero", "{\"a\":0}", NUMBER, "0"),
    GOOD("null", "{\"a\":null}", OTHER, NULL),
    GOOD("true_and_false", "{\"b\":true,\"a\":false}", OTHER, NULL),
    GOOD("nested", "{\"a\":{\"a\":[1,{},[],{\"x\":[{}]}]},\"b\":[]}", OTHER, NULL),
    GOOD("escapes", "{\"a\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u0041\"}", STRING, "\"\\/\b\f\n\r\tA"),
    GOOD("surrogates", "{\"a\":\"\\ud83d\\uDE00\\u00e9\\u20ac\"}", STRING,
         "\xf0\x9f\x98\x80\xc3\xa9\xe2\x82\xac"),
    GOOD("escaped_name", "{\"\\u0061\":\"b\"}", STRING, "b"),
    GOOD("absent", "{\"A\":\"b\"}", ABSENT, NULL),
    GOOD("empty_object", "{}", ABSENT, NULL),
    GOOD("array", "[\"a\",\"b\"]", ABSENT, NULL),
    GOOD("string_alone", "\"a\"", ABSENT, NULL),
    GOOD("long_name", "{\"0123456789012345678901234567890123456789\":1,\"a\":2}", NUMBER, "2"),
    GOOD("others_may_repeat", "{\"b\":1,\"b\":2,\"a\":3}", NUMBER, "3"),
    { "more_behind_it", "{\"a\":1} x", E_OK, SECRET_JSON_NUMBER, "1", 1 },
    BAD("twice", "{\"a\":1,\"a\":1}"),
    BAD("twice_in_other_spelling", "{\"a\":1,\"\\u0061\":1}"),
    BAD("leading_zero", "{\"a\":01}"),
    BAD("no_fraction", "{\"a\":1.}"),
    BAD("no_exponent", "{\"a\":1e}"),
    BAD("plus", "{\"a\":+1}"),
    BAD("minus_alone", "{\"a\":-}"),
    BAD("not_a_word", "{\"a\":nul}"),
    BAD("control_character", "{\"a\":\"\n\"}"),
    BAD("unknown_escape", "{\"a\":\"\\x\"}"),
    BAD("lone_low_surrogate", "{\"a\":\"\\udc00\"}"),
    BAD("lone_high_surrogate", "{\"a\":\"\\ud800\\u0041\"}"),
    BAD("high_surrogate_and_text", "{\"a\":\"\\ud800abcdef\"}"),
    BAD("no_colon", "{\"a\" 1}"),
    BAD("comma_at_the_end", "{\"a\":1,}"),
    BAD("wrong_bracket", "{\"a\":[1}"),
    BAD("bracket_of_another", "{\"a\":{\"b\":1]}"),
    BAD("name_without_quotes", "{a:1}"),
    BAD("number_as_name", "{\"b\":{1:1}}"),
    CUT("nothing", ""),
    CUT("open", "{"),
    CUT("open_string", "{\"a\":\"b"),
    CUT("open_escape", "{\"a\":\"\\"),
    CUT("open_unit", "{\"a\":\"\\u00"),
    CUT("open_value", "{\"a\":"),
    CUT("open_array", "{\"a\":[1"),
};

static void test_json(void **state) {
    const struct json_row *row = *state;
    size_t len = strlen(row->text);
    uint8_t *text = test_dup(row->text, len);
    struct secret_json_member member = { .name = "a" };
    struct secret_json_object object = { .members = &member, .member_count = 1 };
    struct reader r = { text, len };
    assert_err_equal(secret_json_read(&r, &object), row->want);
    if (row->want == E_OK) {
        assert_int_equal(member.kind, row->kind);
        assert_int_equal(r.len, row->left);
    }
    if (row->value != NULL) {
        size_t value_len = secret_json_text(&member, text); /* In place. */
        assert_int_equal(value_len, strlen(row->value));
        assert_memory_equal(text, row->value, value_len);
    }
    free(text);
}

static void test_json_depth(void **state) {
    (void)state;
    for (size_t depth = SECRET_JSON_DEPTH_MAX - 1; depth <= SECRET_JSON_DEPTH_MAX; depth++) {
        char text[128] = "{\"b\":";
        size_t len = strlen(text);
        memset(text + len, '[', depth);
        memset(text + len + depth, ']', depth);
        text[len + 2 * depth] = '}';
        struct secret_json_object object = { 0 };
        struct reader r = { (const uint8_t *)text, len + 2 * depth + 1 };
        /* The object counts too. */
        assert_err_equal(secret_json_read(&r, &object),
                         depth < SECRET_JSON_DEPTH_MAX ? E_OK : E_TOO_BIG);
        assert_true(object.has_others);
    }
}

/* ---- A whole text that must be one object ---- */

static struct rc take(uint8_t *in, size_t len, struct span *out) {
    struct secret_json_member member = { .name = "a" };
    TRY(secret_json_read_object((struct span){ in, len }, &member, 1));
    ENSURE(member.kind != SECRET_JSON_ABSENT, NOT_FOUND);
    ENSURE(member.kind == SECRET_JSON_STRING, INVALID);
    *out = (struct span){ in, secret_json_text(&member, in) };
    return OK;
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
    { "nested_deep", "{\"x\":[[[[[[[[[[[[[[[]]]]]]]]]]]]]]],\"a\":\"b\"}", E_OK, "b" },
    { "nested_deeper", "{\"x\":[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]],\"a\":\"b\"}", E_MALFORMED, "" },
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
    assert_ok(secret_json_write_string(&w, span_str(row->in)));
    assert_true(span_equal(writer_span(&w), span_str(row->out)));
    assert_int_equal(secret_json_string_bytes(span_str(row->in)), len);
    for (size_t room = 0; room < len; room++) {
        w = (struct writer){ out, 0, room };
        assert_err(secret_json_write_string(&w, span_str(row->in)), TOO_BIG);
        assert_int_equal(w.len, 0);
    }
    free(out);
    uint8_t text[128];
    w = (struct writer){ text, 0, sizeof(text) };
    assert_ok(write_span(&w, SPAN_LIT("{\"a\":")));
    assert_ok(secret_json_write_string(&w, span_str(row->in)));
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
    struct secret_json_member fields[] = {
        { .name = "m" }, { .name = "a" }, { .name = "z" }, { .name = "q" }, { .name = "n" }
    };
    assert_ok(secret_json_read_object(writer_span(&w), fields, TEST_ROWS(fields)));
    assert_true(fields[0].kind == SECRET_JSON_STRING && fields[0].text.len == 0);
    assert_int_equal(fields[2].kind, SECRET_JSON_OTHER);
    assert_int_equal(fields[3].kind, SECRET_JSON_ABSENT);
    assert_true(span_equal(fields[4].text, SPAN_LIT("00")));
    assert_int_equal(secret_json_text(&fields[1], text), 2 * half + 1);
    assert_int_equal(text[half], '\n');
    assert_int_equal(text[half + 1], 'x');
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
    assert_int_equal(hex_check_prefixed(&text), row->is_hex);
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
            assert_int_equal(secret_json_string_bytes((struct span){ text, sizeof(text) }), want);
            memset(text, 0x20, at);
            assert_int_equal(secret_json_string_bytes((struct span){ text, sizeof(text) }), want);
        }
    }
}

int main(void) {
    struct CMUnitTest tests[3 + TEST_ROWS(json_rows) + TEST_ROWS(take_rows) +
                            TEST_ROWS(write_rows) + TEST_ROWS(hex_rows)] = {
        cmocka_unit_test(test_long), cmocka_unit_test(test_json_depth),
        cmocka_unit_test(test_every_byte)
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_json, json_rows);
    TEST_ADD_ROWS(tests, count, test_hex, hex_rows);
    TEST_ADD_ROWS(tests, count, test_take, take_rows);
    TEST_ADD_ROWS(tests, count, test_write, write_rows);
    return cmocka_run_group_tests_name("secret_json", tests, NULL, NULL);
}
