/* SPDX-License-Identifier: Apache-2.0 */
#include "base/text.h"
#include "test.h"

#define BOM "\xef\xbb\xbf"
#define NO_BREAK "\xc2\xa0"

/* ---- Settings ---- */

struct setting_row {
    const char *name;
    const char *text;
    const char *want;
};

static struct setting_row setting_rows[] = {
    { "setting_as_it_is", "https://a:1", "https://a:1" },
    { "setting_windows_line_end", "INFO\r", "INFO" },
    { "setting_byte_order_mark", BOM "INFO\n", "INFO" },
    { "setting_blanks", " \t4096 \n", "4096" },
    { "setting_no_break_space", NO_BREAK "4096" NO_BREAK, "4096" },
    { "setting_quotes_of_an_env_file", "\"INFO\"\r", "INFO" },
    { "setting_single_quotes", "'INFO '", "INFO" },
    { "setting_one_quote_stays", "\"INFO", "\"INFO" },
    { "setting_a_line_end_is_none", "\r\n", "" },
    { "setting_nothing", "", "" },
};

static void test_setting(void **state) {
    const struct setting_row *row = *state;
    assert_true(span_equal(text_setting(row->text), span_str(row->want)));
}

static struct setting_row path_rows[] = {
    { "path_windows_line_end", "/run/app.key\r\n", "/run/app.key" },
    { "path_blanks_and_quotes_are_names", " \"a b\" ", " \"a b\" " },
};

static void test_path(void **state) {
    const struct setting_row *row = *state;
    assert_true(span_equal(text_path(row->text), span_str(row->want)));
}

static void test_words_in_any_case(void **state) {
    (void)state;
    assert_true(text_is(SPAN_LIT("Warning"), "WARNING"));
    assert_true(text_is(SPAN_LIT("TRUE"), "true"));
    assert_false(text_is(SPAN_LIT("warn"), "warning"));
    assert_false(text_is(SPAN_LIT("warnings"), "warning"));
    assert_false(text_is(SPAN_LIT("\x01"), "!")); /* Only letters have a case. */
}

static void test_list_items(void **state) {
    static const char *const lists[] = { "a,b:1", " a , b:1 ", "a\r\nb:1\r\n", ",a,,b:1,",
                                         "\xef\xbb\xbf a b:1" };
    (void)state;
    for (size_t i = 0; i < TEST_ROWS(lists); i++) {
        struct span left = span_str(lists[i]);
        struct span item = SPAN_EMPTY;
        assert_true(text_next(&left, &item));
        assert_true(span_equal(item, SPAN_LIT("a")));
        assert_true(text_next(&left, &item));
        assert_true(span_equal(item, SPAN_LIT("b:1")));
        assert_false(text_next(&left, &item));
        assert_false(text_next(&left, &item));
        uint8_t text[32] = { 0 };
        struct writer out = { text, 0, strlen(lists[i]) };
        assert_ok(text_write_list(lists[i], &out));
        assert_true(span_equal(writer_span(&out), SPAN_LIT("a,b:1")));
    }
}

static void test_variable(void **state) {
    (void)state;
    assert_int_equal(setenv("NOVA_TEST_BLANK", " \r", 1), 0);
    assert_null(text_variable("NOVA_TEST_BLANK"));
    assert_null(text_variable("NOVA_TEST_MARKED"));
    assert_int_equal(setenv(BOM "NOVA_TEST_MARKED", "1", 1),
                     0); /* The first line of a list with a mark. */
    assert_string_equal(text_variable("NOVA_TEST_MARKED"), "1");
}

static void test_document(void **state) {
    (void)state;
    struct span text = SPAN_EMPTY;
    const char *why = "";
    assert_ok(text_read_document(SPAN_LIT(BOM "\n{}\r\n"), &text, &why));
    assert_true(span_equal(text, SPAN_LIT("\n{}\r\n"))); /* With its lines, which messages count. */
    assert_err(text_read_document(SPAN_LIT("\0{\0}"), &text, &why), MALFORMED);
    assert_string_equal(why, "is UTF-16; save it as UTF-8");
}

struct wallet_row {
    const char *name;
    const char *text;
    enum err want;
};

static struct wallet_row wallet_rows[] = {
    { "wallet_mixed_case", "0x00112233445566778899aAbBcCdDeEfF00112233", E_OK },
    { "wallet_capitals_and_blanks", " 0X00112233445566778899AABBCCDDEEFF00112233\r\n", E_OK },
    { "wallet_without_0x", "00112233445566778899aabbccddeeff00112233", E_MALFORMED },
    { "wallet_short", "0x00112233445566778899aabbccddeeff001122", E_MALFORMED },
    { "wallet_0x_twice", "0x0x112233445566778899aabbccddeeff00112233", E_MALFORMED },
};

static void test_wallet(void **state) {
    const struct wallet_row *row = *state;
    struct wallet wallet;
    assert_err_equal(text_read_wallet(span_str(row->text), &wallet), row->want);
    if (row->want == E_OK) {
        char text[WALLET_TEXT_BYTES];
        assert_string_equal(wallet_format(&wallet, text),
                            "0x00112233445566778899aabbccddeeff00112233");
    }
}

/* ---- Bytes ---- */

#define WITH_LEN(text) text, sizeof(text) - 1

struct bytes_row {
    const char *name;
    const char *text;
    size_t text_len;
    const char *want; /* The bytes, or what is said of the text. */
    bool is_allowed;
};

static struct bytes_row hex_rows[] = {
    { "hex_plain", WITH_LEN("6b6579"), "key", true },
    { "hex_prefix_in_capitals", WITH_LEN("0X6B6579\r\n"), "key", true },
    { "hex_wrapped", WITH_LEN(BOM "6b6\r\n579\r\n"), "key", true },
    { "hex_in_groups", WITH_LEN("6b 65 79"), "key", true },
    { "hex_quoted", WITH_LEN("\"6b6579\"\n"), "key", true },
    { "hex_nothing", WITH_LEN("\n"), "", true },
    { "hex_byte_torn_apart", WITH_LEN("6b 6 579"), "two for a byte", false },
    { "hex_digit_missing", WITH_LEN("6b657"), "two for a byte", false },
    { "hex_other_text", WITH_LEN("6b65zz"), "hex digits", false },
    { "hex_utf16",
      WITH_LEN("\xff\xfe"
               "6\0b\0"),
      "UTF-16; save it as UTF-8", false },
    { "hex_utf16_without_a_mark", WITH_LEN("6\0b\0"), "UTF-16; save it as UTF-8", false },
};

static struct bytes_row base64_rows[] = {
    { "base64_plain", WITH_LEN("a2V5cw=="), "keys", true },
    { "base64_wrapped", WITH_LEN("a2V5\r\nIGFu\r\n  ZCBrZXlz\r\n"), "key and keys", true },
    { "base64_for_urls", WITH_LEN("fn5-fn9_"), "~~~~\x7f\x7f", true },
    { "base64_nothing", WITH_LEN(""), "", true },
    { "base64_cut", WITH_LEN("a2V5cw"), "padded base64", false },
    { "base64_text_behind_padding", WITH_LEN("a2V5cw==a2V5"), "padded base64", false },
    { "base64_plus_that_became_a_blank", WITH_LEN("fn5 fn9/"), "may have been a +", false },
    { "base64_utf16",
      WITH_LEN("\xff\xfe"
               "a\0"),
      "UTF-16; save it as UTF-8", false },
};

typedef struct rc (*read_fn)(struct span text, struct writer *out, const char **why);

/* Over itself, in memory of its own size. */
static void check_bytes(const struct bytes_row *row, read_fn read) {
    uint8_t *text = test_dup(row->text, row->text_len);
    struct writer out = { text, 0, row->text_len };
    const char *why = "";
    struct rc rc = read((struct span){ text, row->text_len }, &out, &why);
    if (row->is_allowed) {
        assert_ok(rc);
        assert_true(span_equal(writer_span(&out), span_str(row->want)));
    } else {
        assert_err(rc, MALFORMED);
        assert_non_null(strstr(why, row->want));
    }
    free(text);
}

static void test_hex(void **state) {
    check_bytes(*state, text_read_hex);
}

static void test_base64(void **state) {
    check_bytes(*state, text_read_base64);
}

static void test_no_room(void **state) {
    (void)state;
    uint8_t bytes[2];
    const char *why = "";
    struct writer out = { bytes, 0, sizeof(bytes) };
    assert_err(text_read_hex(SPAN_LIT("6b6579"), &out, &why), TOO_BIG);
    out.len = 0;
    assert_err(text_read_base64(SPAN_LIT("a2V5"), &out, &why), TOO_BIG);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(setting_rows) + TEST_ROWS(path_rows) +
                            TEST_ROWS(wallet_rows) + TEST_ROWS(hex_rows) + TEST_ROWS(base64_rows) +
                            5];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_setting, setting_rows);
    TEST_ADD_ROWS(tests, count, test_path, path_rows);
    TEST_ADD_ROWS(tests, count, test_wallet, wallet_rows);
    TEST_ADD_ROWS(tests, count, test_hex, hex_rows);
    TEST_ADD_ROWS(tests, count, test_base64, base64_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_words_in_any_case);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_list_items);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_variable);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_document);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_no_room);
    return cmocka_run_group_tests_name("text", tests, NULL, NULL);
}
