/* SPDX-License-Identifier: Apache-2.0 */
/* aggregate3: the calldata as Solidity's encoder writes it, and answers that no contract gives. */
#include "ethereum/abi_many.h"
#include "test.h"

#define WORD ABI_WORD_BYTES
/* Offset, count, two offsets; then success, offset, length and a word; and success, offset, length. */
#define ANSWER_WORDS 11

static void put(uint8_t *bytes, size_t idx, uint64_t number) {
    const struct abi_word word = abi_word_of_number(number);
    memcpy(bytes + idx * WORD, word.bytes, WORD);
}

static uint64_t get(const uint8_t *bytes, size_t idx) {
    uint64_t number = 0;
    for (size_t i = WORD - 8; i < WORD; i++) {
        number = number << 8 | bytes[idx * WORD + i];
    }
    return number;
}

static void test_calls(void **state) {
    (void)state;
    struct abi_inner_call calls[2] = { { .contract = { { 0xaa } } }, { .contract = { { 0xbb } } } };
    const struct abi_word arg = abi_word_of_number(49);
    uint8_t *data = NULL;
    size_t len = 0;
    abi_encode("getApp(uint256)", &arg, 1, &calls[0].call);
    abi_encode("masterSecretHash()", NULL, 0, &calls[1].call);
    assert_ok(abi_encode_many(calls, 2, &data, &len));
    static const uint8_t selector[] = { 0x82, 0xad, 0x56, 0xcb };
    assert_memory_equal(data, selector, sizeof(selector));
    /* 36 bytes of data take two words, 4 bytes one. */
    assert_int_equal(len, 4 + (4 + 4 + 2 + 4 + 1) * WORD);
    const uint8_t *args = data + 4;
    assert_int_equal(get(args, 0), WORD);
    assert_int_equal(get(args, 1), 2);
    assert_int_equal(get(args, 2), 2 * WORD);
    assert_int_equal(get(args, 3), 8 * WORD);
    assert_int_equal(args[4 * WORD + 12], 0xaa);
    assert_int_equal(get(args, 5), 1);
    assert_int_equal(get(args, 6), 3 * WORD);
    assert_int_equal(get(args, 7), 36);
    assert_memory_equal(args + 8 * WORD, calls[0].call.bytes, 36);
    assert_int_equal(args[10 * WORD + 12], 0xbb);
    assert_int_equal(get(args, 13), 4);
    free(data);
}

/* A good answer to two calls: one word, and nothing. */
static void fill(uint8_t bytes[static ANSWER_WORDS * WORD]) {
    static const uint64_t words[ANSWER_WORDS] = { WORD, 2, 2 * WORD, 6 * WORD, 1, 2 * WORD,
                                                  WORD, 7, 0,        2 * WORD, 0 };
    for (size_t i = 0; i < ANSWER_WORDS; i++) {
        put(bytes, i, words[i]);
    }
}

static void test_answers(void **state) {
    (void)state;
    uint8_t bytes[ANSWER_WORDS * WORD];
    struct abi_inner_answer answers[2];
    struct status why;
    fill(bytes);
    assert_ok(abi_decode_many((struct span){ bytes, sizeof(bytes) }, answers, 2, &why));
    assert_true(answers[0].is_success && !answers[1].is_success);
    assert_int_equal(answers[0].data.len, WORD);
    assert_int_equal(get(answers[0].data.ptr, 0), 7);
    assert_int_equal(answers[1].data.len, 0);
}

static struct row {
    const char *name;
    size_t idx;
    uint64_t word;
    const char *why;
} rows[] = {
    { "offset", 0, 2 * WORD, "list: its offset is not where an encoder puts it" },
    { "fewer", 1, 1, "list: must have a result for each call" },
    { "more", 1, 3, "list: must have a result for each call" },
    { "item_offset", 3, 2 * WORD, "list: its offset" },
    { "success_2", 4, 2, "success: must be 0 or 1" },
    { "data_offset", 5, 0, "returnData: its offset" },
    { "data_too_long", 6, 5 * WORD, "returnData: its length is beyond the end of the data" },
    { "data_near_wrap", 6, UINT64_MAX, "returnData: its length is beyond the end of the data" },
    { "last_too_long", 10, 1, "returnData: its length is beyond the end of the data" },
};

static void test_refused(void **state) {
    const struct row *row = *state;
    uint8_t bytes[ANSWER_WORDS * WORD];
    struct abi_inner_answer answers[2];
    struct status why;
    fill(bytes);
    put(bytes, row->idx, row->word);
    uint8_t *copy = test_dup(bytes, sizeof(bytes));
    assert_err(abi_decode_many((struct span){ copy, sizeof(bytes) }, answers, 2, &why), MALFORMED);
    if (strstr(why.text, row->why) == NULL) {
        fail_msg("%s", why.text);
    }
    free(copy);
}

/* Every prefix, each in a copy of its own length; and one byte more. */
static void test_lengths(void **state) {
    (void)state;
    uint8_t bytes[ANSWER_WORDS * WORD + 1] = { 0 };
    struct abi_inner_answer answers[2];
    struct status why;
    fill(bytes);
    for (size_t len = 0; len <= sizeof(bytes); len++) {
        uint8_t *copy = test_dup(bytes, len);
        struct rc rc = abi_decode_many((struct span){ copy, len }, answers, 2, &why);
        assert_int_equal(rc.err == E_OK, len == sizeof(bytes) - 1);
        free(copy);
    }
}

int main(void) {
    struct CMUnitTest tests[3 + TEST_ROWS(rows)] = {
        cmocka_unit_test(test_calls),
        cmocka_unit_test(test_answers),
        cmocka_unit_test(test_lengths),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_refused, rows);
    return _cmocka_run_group_tests("ethereum_abi_many", tests, count, NULL, NULL);
}
