/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "keys/custodians.h"
#include "test.h"

#define ALICE "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5"
#define BOB "age1t3jexs6ex2umkucncqsev8xqcresx4x3qs4mk35vn7ncp8xnnu5stghtfv"
#define CAROL "age1gs56r05ykgv0c59k6cvmlgvm5k7m63rxjcm5fh6wzpxeqmyx9els89ffz7"
#define NAME_OF_63 "123456789012345678901234567890123456789012345678901234567890123"
#define IN_COMMENT                                                                             \
    "is a comment with a recipient that is not on the list; write it as \"age1... NAME\", or " \
    "delete it"
#define ONLY_X25519 "shares are encrypted only to X25519 keys, as age-keygen makes them"
#define STRICT "needed 2\n" ALICE " Alice Example\n" BOB "\napproval on\nStrict ON\n"
#define DETACHED "detached 0x11111111111111111111111111111111111111111111111111111111111111"

static struct row {
    const char *name;
    const char *text;
    uint32_t needed;
    uint32_t count;
    const char *why; /* NULL: it is right. */
} rows[] = {
    { "empty", "", 0, 0, NULL },
    { "strict", STRICT "reviewed 0", 2, 2, NULL },
    { "strict_twice", STRICT "strict off", 0, 0, "line 6 repeats the \"strict\" line" },
    { "strict_mistyped", "strict yes", 0, 0, "line 1 must be \"strict on\" or \"strict off\"" },
    { "strict_alone", "strict on", 0, 0, "line 1 needs the line \"approval on\"" },
    { "reviewed_alone", "reviewed 1", 0, 0, "line 1 needs the line \"strict on\"" },
    { "reviewed_twice", STRICT "reviewed 0\nreviewed 1", 0, 0,
      "line 7 repeats the \"reviewed\" line" },
    { "reviewed_too_high", STRICT "reviewed 129", 0, 0,
      "line 6 must be \"reviewed N\", with N from 0 to 128" },
    { "detached_short", STRICT DETACHED, 0, 0,
      "line 6 must be \"detached 0xHASH\", with 64 hex digits" },
    { "detached_twice", STRICT DETACHED "aa\n" DETACHED "AA", 0, 0,
      "line 7 repeats the hash of an earlier line" },
    { "comments", "# Nobody yet.\n\n  # needed 2\n", 0, 0, NULL },
    { "two", "needed 2\n" ALICE " Alice Example\n" BOB, 2, 2, NULL },
    { "from_windows",
      "\xef\xbb\xbfneeded 2\r\n\r\n" ALICE "\tAlice Example \r\n" BOB "\r\n# End\r\n", 2, 2, NULL },
    { "needed_last", ALICE " Alice Example\n" BOB " Bob\n" CAROL "\nNeeded  3 \n", 3, 3, NULL },
    { "long_name", "needed 2\n" ALICE " Alice Example\n" BOB " " NAME_OF_63, 2, 2, NULL },
    { "too_long_name", "needed 2\n" ALICE " " NAME_OF_63 "4\n" BOB, 0, 0,
      "line 2 must have a name of at most 63 bytes of UTF-8" },
    { "name_not_utf8", "needed 2\n" ALICE " Al\xffice\n" BOB, 0, 0,
      "line 2 must have a name of at most 63 bytes of UTF-8" },
    { "name_with_control", "needed 2\n" ALICE " Al\x1b[1mice\n" BOB, 0, 0,
      "line 2 must have a name of at most 63 bytes of UTF-8" },
    { "mistyped", "needed 2\n" ALICE "\n\nage1" BOB "\n", 0, 0,
      "line 4 must begin with \"needed\" or an age recipient, \"age1...\" as age-keygen prints "
      "it" },
    { "approval_mistyped", "approval yes\n", 0, 0,
      "line 1 must be \"approval on\" or \"approval off\"" },
    { "approval_without_custodians", "approval on\n", 0, 0,
      "\"approval on\" needs custodians, but none is listed" },
    { "approval_on_and_off", "approval on\nneeded 2\n" ALICE "\n" BOB "\napproval off", 0, 0,
      "line 1 contradicts a later \"approval\" line" },
    { "twice", "needed 2\n" ALICE " Alice\n" ALICE " Bob\n", 0, 0,
      "line 3 repeats the recipient of an earlier line" },
    { "one_needed", "needed 1\n" ALICE "\n" BOB, 0, 0,
      "line 1 must be \"needed N\", with N from 2 to 16" },
    { "too_many_needed", "needed 17\n", 0, 0, "line 1 must be \"needed N\", with N from 2 to 16" },
    { "needed_no_number", "needed two\n", 0, 0,
      "line 1 must be \"needed N\", with N from 2 to 16" },
    { "needed_twice", "needed 2\nneeded 2\n", 0, 0, "line 2 repeats the \"needed\" line" },
    { "cr_line_ends", "# List\rneeded 2\r" ALICE " Alice Example\r" BOB "\r", 2, 2, NULL },
    { "line_numbers_with_cr", "needed 2\r\n\r" ALICE "\r" ALICE, 0, 0,
      "line 4 repeats the recipient of an earlier line" },
    { "as_age_keygen_writes_it", "needed 2\n" ALICE "\n" BOB "\n# public key: " CAROL "\n", 0, 0,
      "line 4 " IN_COMMENT },
    { "only_comments", "# public key: " ALICE "\n# public key: " BOB, 0, 0, "line 1 " IN_COMMENT },
    { "mistyped_in_comment", "needed 2\n" ALICE "\n" BOB "\n#" CAROL "x Carol", 0, 0,
      "line 4 " IN_COMMENT },
    { "comment_repeats_a_key",
      "needed 2\n# public key: " ALICE "\n" ALICE " Alice Example\n" BOB "\n# age1... page1", 2, 2,
      NULL },
    { "two_on_a_line", "needed 2\n" ALICE " " CAROL "\n" BOB, 0, 0,
      "line 2 has two recipients; put each custodian on a separate line" },
    { "private_key", "needed 2\n# AGE-SECRET-KEY-1QQQ\n", 0, 0,
      "line 2 has a private key; its owner must make a new key, and send only the public key" },
    { "ssh_key", "ssh-ed25519 AAAA alice\n", 0, 0, "line 1 has an SSH key; " ONLY_X25519 },
    { "plugin", "age1yubikey1qre47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5\n", 0, 0,
      "line 1 has the recipient of an age plugin; " ONLY_X25519 },
    { "post_quantum_private_key", "# AGE-SECRET-KEY-PQ-1QQQ\n", 0, 0,
      "line 1 has a private key; its owner must make a new key, and send only the public key" },
    { "fewer_than_needed", "needed 3\n" ALICE "\n" BOB, 0, 0,
      "the threshold is 3, but only 2 custodians are listed" },
    { "nobody_needed", ALICE "\n" BOB, 0, 0,
      "the line \"needed N\" with the threshold is missing" },
};

static void test_read(void **state) {
    const struct row *row = *state;
    struct custodians custodians;
    struct status why = { 0 };
    uint8_t *text = test_dup(row->text, strlen(row->text));
    struct rc rc = custodians_read((struct span){ text, strlen(row->text) }, &custodians, &why);
    free(text);
    assert_int_equal(rc.err, row->why == NULL ? E_OK : E_MALFORMED);
    assert_string_equal(why.text, row->why == NULL ? "" : row->why);
    assert_int_equal(custodians.needed, row->needed);
    assert_int_equal(custodians.count, row->count);
    if (row->count > 0) {
        char recipient[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&custodians.at[0].recipient, recipient);
        assert_string_equal(recipient, ALICE);
        assert_string_equal(custodians.at[0].name, "Alice Example");
    }
}

static void test_utf16(void **state) {
    (void)state;
    struct custodians custodians;
    struct status why = { 0 };
    assert_err(custodians_read(SPAN_LIT("#\0\n\0"), &custodians, &why), MALFORMED);
    assert_string_equal(why.text, "the text is UTF-16; save it as UTF-8");
}

static struct rc read_many(uint8_t count, struct custodians *out, struct status *why) {
    uint8_t text[2048];
    struct writer w = { text, 0, sizeof(text) };
    assert_ok(write_span(&w, SPAN_LIT("needed 16\n")));
    for (uint8_t i = 0; i < count; i++) {
        char recipient[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&(struct age_recipient){ { i } }, recipient);
        assert_ok(write_span(&w, span_str(recipient)));
        assert_ok(write_u8(&w, '\n'));
    }
    return custodians_read(writer_span(&w), out, why);
}

static void test_count_limit(void **state) {
    (void)state;
    struct custodians custodians;
    struct status why = { 0 };
    assert_ok(read_many(CUSTODIAN_COUNT_MAX, &custodians, &why));
    assert_int_equal(custodians.count, CUSTODIAN_COUNT_MAX);
    assert_int_equal(custodians.at[15].recipient.key[0], 15);
    assert_err(read_many(CUSTODIAN_COUNT_MAX + 1, &custodians, &why), MALFORMED);
    assert_string_equal(why.text, "line 18 exceeds the limit of 16 custodians");
}

/* Whoever builds for his own custodians learns here, and not when all nodes have stopped. */
static void test_built_in(void **state) {
    (void)state;
    struct custodians custodians;
    struct status why = { 0 };
    struct rc rc = custodians_read(custodians_build_text, &custodians, &why);
    assert_string_equal(why.text, "");
    assert_ok(rc);
    assert_true(custodians_build_text.len > 0);
}

static void test_approval(void **state) {
    (void)state;
    struct custodians custodians;
    struct status why = { 0 };
    assert_ok(custodians_read(SPAN_LIT("needed 2\r\nApproval  ON \r\n" ALICE "\r\n" BOB),
                              &custodians, &why));
    assert_true(custodians.requires_approval);
    assert_ok(custodians_read(SPAN_LIT("needed 2\n# approval on\napproval off\n" ALICE "\n" BOB),
                              &custodians, &why));
    assert_false(custodians.requires_approval);
}

static void test_review(void **state) {
    (void)state;
    struct custodians custodians;
    struct status why = { 0 };
    char text[2048] = STRICT "reviewed 128\n";
    for (uint32_t i = 0; i <= ROTATION_DETACHED_COUNT_MAX; i++) {
        assert_ok(custodians_read(span_str(text), &custodians, &why));
        assert_true(custodians.is_strict && custodians.review.last_entry == GENERATION_MAX);
        assert_int_equal(custodians.review.detached_count, i);
        char line[128];
        const int len = snprintf(line, sizeof(line), DETACHED "%02x\n", i);
        assert_in_range(len, 1, sizeof(text) - strlen(text) - 1);
        memcpy(text + strlen(text), line, strlen(line) + 1);
    }
    assert_int_equal(custodians.review.detached[3][GENERATION_HASH_BYTES - 1], 3);
    assert_err(custodians_read(span_str(text), &custodians, &why), MALFORMED);
}

int main(void) {
    struct CMUnitTest tests[5 + TEST_ROWS(rows)] = {
        cmocka_unit_test(test_review),      cmocka_unit_test(test_utf16),
        cmocka_unit_test(test_count_limit), cmocka_unit_test(test_approval),
        cmocka_unit_test(test_built_in),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_read, rows);
    return cmocka_run_group_tests_name("custodians", tests, NULL, NULL);
}
