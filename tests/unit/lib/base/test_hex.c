/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/hex.h"
#include "base/wallet.h"
#include "test.h"

struct hex_row {
    const char *name;
    const char *text;
    size_t out_len;
    enum err want;
    const char *bytes;
};

static struct hex_row hex_rows[] = {
    { "lowercase", "00ff10", 3, E_OK, "\x00\xff\x10" },
    { "uppercase", "ABCDEF", 3, E_OK, "\xab\xcd\xef" },
    { "prefixed", "0xa0", 1, E_OK, "\xa0" },
    { "nothing", "", 0, E_OK, "" },
    { "only_the_prefix", "0x", 0, E_OK, "" },
    { "one_digit_short", "abc", 2, E_MALFORMED, "" },
    { "one_digit_more", "abcde", 2, E_MALFORMED, "" },
    { "before_0", "0/", 1, E_MALFORMED, "" },
    { "after_9", "0:", 1, E_MALFORMED, "" },
    { "before_A", "0@", 1, E_MALFORMED, "" },
    { "after_F", "0G", 1, E_MALFORMED, "" },
    { "before_a", "0`", 1, E_MALFORMED, "" },
    { "after_f", "0g", 1, E_MALFORMED, "" },
    { "control_that_a_case_bit_makes_a_digit", "\x10\x11", 1, E_MALFORMED, "" },
    { "high_bit", "\xb0\xb1", 1, E_MALFORMED, "" },
    { "prefix_twice", "0x0x", 1, E_MALFORMED, "" },
};

static void test_hex_decode(void **state) {
    const struct hex_row *row = *state;
    size_t len = strlen(row->text);
    uint8_t *text = test_dup(row->text, len);
    uint8_t *out = calloc(1, row->out_len + 1);
    assert_non_null(out);
    assert_err_equal(hex_decode((struct span){ text, len }, out, row->out_len), row->want);
    if (row->want == E_OK) {
        assert_memory_equal(out, row->bytes, row->out_len);
    }
    free(out);
    free(text);
}

static void test_hex_every_byte(void **state) {
    (void)state;
    for (unsigned i = 0; i < 256; i++) {
        uint8_t byte = (uint8_t)i;
        uint8_t back = 0;
        char text[HEX_TEXT_BYTES(1)];
        char want[HEX_TEXT_BYTES(1)];
        hex_encode((struct span){ &byte, 1 }, text);
        (void)snprintf(want, sizeof(want), "%02x", i);
        assert_string_equal(text, want);
        assert_ok(hex_decode(span_str(text), &back, 1));
        assert_int_equal(back, byte);
    }
}

/* Each character in each place of a word, and behind it. */
static void test_hex_every_character(void **state) {
    (void)state;
    static const char digits[] = "0123456789abcdefABCDEF";
    for (unsigned c = 0; c < 256; c++) {
        bool is_digit = c != 0 && strchr(digits, (int)c) != NULL;
        for (size_t place = 0; place < 10; place++) {
            uint8_t text[10];
            uint8_t out[5];
            memset(text, '0', sizeof(text));
            text[place] = (uint8_t)c;
            const struct span span = { text, sizeof(text) };
            bool is_prefix = place == 1 && c == 'x';
            enum err err = hex_decode(span, out, sizeof(out) - is_prefix).err;
            assert_int_equal(err, is_digit || is_prefix ? E_OK : E_MALFORMED);
            assert_int_equal(hex_check(span), is_digit);
            if (is_digit) {
                const char one[] = { (char)c, '\0' };
                assert_int_equal(out[place / 2], strtoul(one, NULL, 16)
                                                     << (place % 2 == 0 ? 4 : 0));
            }
        }
    }
}

/* There and back with each length around those of a word, and in place. */
static void test_lengths(void **state) {
    (void)state;
    for (size_t len = 0; len < 40; len++) {
        uint8_t *in = malloc(len + 1);
        assert_non_null(in);
        for (size_t i = 0; i < len; i++) {
            in[i] = (uint8_t)(i * 37 + len * 101);
        }
        const struct span span = { in, len };
        char *hex = malloc(HEX_TEXT_BYTES(len));
        char *base64 = malloc(BASE64_TEXT_BYTES(len));
        size_t out_len = 0;
        hex_encode(span, hex);
        base64_encode(span, base64);
        assert_int_equal(strlen(hex), 2 * len);
        assert_true(hex_check(span_str(hex)));
        assert_int_equal(hex_check((struct span){ (const uint8_t *)hex, len }), len % 2 == 0);
        assert_ok(hex_decode(span_str(hex), (uint8_t *)hex, len));
        assert_memory_equal(hex, in, len);
        assert_ok(base64_decode(span_str(base64), (uint8_t *)base64, &out_len));
        assert_int_equal(out_len, len);
        assert_memory_equal(base64, in, len);
        free(base64);
        free(hex);
        free(in);
    }
}

struct base64_row {
    const char *name;
    const char *in;
    size_t len;
    const char *want;
};

/* RFC 4648, section 10, and both ends of every range of the alphabet. */
static struct base64_row base64_rows[] = {
    { "rfc_0", "", 0, "" },
    { "rfc_1", "f", 1, "Zg==" },
    { "rfc_2", "fo", 2, "Zm8=" },
    { "rfc_3", "foo", 3, "Zm9v" },
    { "rfc_4", "foob", 4, "Zm9vYg==" },
    { "rfc_5", "fooba", 5, "Zm9vYmE=" },
    { "rfc_6", "foobar", 6, "Zm9vYmFy" },
    { "A_Z_a_z", "\x00\x06\x5a\x6b\x30", 5, "AAZaazA=" },
    { "0_9_plus_slash", "\xd3\xdf\xbf", 3, "09+/" },
};

static void test_base64(void **state) {
    const struct base64_row *row = *state;
    uint8_t *in = test_dup(row->in, row->len);
    char *text = malloc(BASE64_TEXT_BYTES(row->len));
    assert_non_null(text);
    base64_encode((struct span){ in, row->len }, text);
    assert_string_equal(text, row->want);
    free(text);
    free(in);
}

/* The other way round, and in place. */
static void test_base64_back(void **state) {
    const struct base64_row *row = *state;
    size_t len = strlen(row->want);
    uint8_t *text = test_dup(row->want, len);
    size_t out_len = SIZE_MAX;
    assert_ok(base64_decode((struct span){ text, len }, text, &out_len));
    assert_int_equal(out_len, row->len);
    assert_memory_equal(text, row->in, row->len);
    free(text);
}

static struct base64_row bad_base64_rows[] = {
    { "one_character", "A", 1, "" },
    { "without_padding", "Zg", 2, "" },
    { "too_much_padding", "Z===", 4, "" },
    { "padding_only", "====", 4, "" },
    { "padding_inside", "Zg==Zg==", 8, "" },
    { "bits_left_after_one_byte", "Zh==", 4, "" },
    { "bits_left_after_two_bytes", "Zm9=", 4, "" },
    { "line_break", "Zm9v\n\n\n\n", 8, "" },
    { "url_alphabet", "09-_", 4, "" },
    { "nul", "Zm9\0", 4, "" },
    { "high_bit", "Zm9\xf6", 4, "" },
};

static void test_bad_base64(void **state) {
    const struct base64_row *row = *state;
    uint8_t *text = test_dup(row->in, row->len);
    size_t out_len = 1;
    assert_err(base64_decode((struct span){ text, row->len }, text, &out_len), MALFORMED);
    assert_int_equal(out_len, 0);
    free(text);
}

/* Each character in each place of a word, and of the groups behind it. */
static void test_base64_every_character(void **state) {
    (void)state;
    unsigned good_count = 0;
    for (unsigned i = 0; i < 256 * 16; i++) {
        char text[] = "AAAAAAAAAAAAAAAA";
        uint8_t out[12];
        char back[BASE64_TEXT_BYTES(12)];
        size_t len = 0;
        text[i % 16] = (char)(i / 16);
        const struct span span = { (const uint8_t *)text, 16 };
        if (i / 16 == '=' || base64_decode(span, out, &len).err != E_OK) {
            continue;
        }
        base64_encode((struct span){ out, len }, back);
        assert_string_equal(back, text);
        good_count++;
    }
    assert_int_equal(good_count, 64 * 16);
}

struct wallet_row {
    const char *name;
    const char *text;
    enum err want;
};

static struct wallet_row wallet_rows[] = {
    { "wallet_lowercase", "0x5aaeb6053f3e94c9b9a09f33669435e7ef1beaed", E_OK },
    { "wallet_checksummed", "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", E_OK },
    { "wallet_without_0x", "5aaeb6053f3e94c9b9a09f33669435e7ef1beaed", E_MALFORMED },
    { "wallet_39_digits", "0x5aaeb6053f3e94c9b9a09f33669435e7ef1beae", E_MALFORMED },
    { "wallet_41_digits", "0x5aaeb6053f3e94c9b9a09f33669435e7ef1beaed0", E_MALFORMED },
    { "wallet_not_hex", "0x5aaeb6053f3e94c9b9a09f33669435e7ef1beaeg", E_MALFORMED },
    { "wallet_prefix_twice", "0x0x5aaeb6053f3e94c9b9a09f33669435e7ef1bea", E_MALFORMED },
    { "wallet_upper_case_prefix", "0X5aaeb6053f3e94c9b9a09f33669435e7ef1beaed", E_MALFORMED },
    { "wallet_prefix_only", "0x", E_MALFORMED },
    { "wallet_empty", "", E_MALFORMED },
};

static void test_wallet(void **state) {
    const struct wallet_row *row = *state;
    struct wallet wallet = { 0 };
    assert_err_equal(wallet_parse(span_str(row->text), &wallet), row->want);
    if (row->want == E_OK) {
        char text[WALLET_TEXT_BYTES];
        assert_string_equal(wallet_format(&wallet, text), wallet_rows[0].text);
        assert_false(wallet_is_zero(&wallet));
    }
}

static void test_wallet_equal(void **state) {
    (void)state;
    struct wallet a = { 0 };
    struct wallet b = { 0 };
    assert_true(wallet_is_zero(&a));
    assert_true(wallet_equal(&a, &b));
    b.bytes[WALLET_BYTES - 1] = 1;
    assert_false(wallet_equal(&a, &b));
    assert_false(wallet_is_zero(&b));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(hex_rows) + 2 * TEST_ROWS(base64_rows) +
                            TEST_ROWS(bad_base64_rows) + TEST_ROWS(wallet_rows) + 5];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_hex_decode, hex_rows);
    TEST_ADD_ROWS(tests, count, test_base64, base64_rows);
    TEST_ADD_ROWS(tests, count, test_base64_back, base64_rows);
    TEST_ADD_ROWS(tests, count, test_bad_base64, bad_base64_rows);
    TEST_ADD_ROWS(tests, count, test_wallet, wallet_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_base64_every_character);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_hex_every_byte);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_hex_every_character);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_lengths);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_wallet_equal);
    return cmocka_run_group_tests_name("hex", tests, NULL, NULL);
}
