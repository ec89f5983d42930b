/* SPDX-License-Identifier: Apache-2.0 */
/* Writing and parsing the text file that accompanies a custodian's share. */
#include <string.h>

#include "formats/share_text.h"
#include "test.h"

#define HASH "1111111111111111111111111111111111111111111111111111111111111111"
#define START                                                                                 \
    "chain: 84532\nKMSRegistry: 0x0000000000000000000000000000000000000033\nsecret-keccak256" \
    ": " HASH "\n"
#define APP "NovaAppRegistry: 0x0000000000000000000000000000000000000044\n"
#define NUMBERS "number: 2\nneeded: 2\ncount: 2\n"
#define DIGESTS "share-1-sha256: " HASH "\nshare-2-sha256: " HASH "\n"
#define GENERATION                                                             \
    "KMSGenerations: 0x0000000000000000000000000000000000000055\ngeneration: " \
    "3\ngeneration-keccak256: " HASH "\n"
#define ROTATED                                                 \
    START GENERATION NUMBERS "generation-share-1-sha256: " HASH \
                             "\ngeneration-share-2-sha256: " HASH "\n"
#define PARENT(n) "parent-of-" #n ": " HASH " " HASH "\r\n"

static struct text_row {
    const char *name;
    const char *text;
    const char *want; /* Part of the error message, or NULL if the text is valid. */
} text_rows[] = {
    { "good", START NUMBERS DIGESTS, NULL },
    { "of_a_mail",
      "\xef\xbb\xbf> hello\r\n  " START "  Number :2\r\nneeded: 2\r\ncount: 2\r\n" DIGESTS, NULL },
    { "with_the_app", START APP "app-id: 49\n" NUMBERS DIGESTS, NULL },
    { "cr_line_ends", START "number: 2\rneeded: 2\rcount: 2\r" DIGESTS, NULL },
    { "half_of_the_app", START APP NUMBERS DIGESTS, "no line \"app-id: ...\"" },
    { "app_0", START APP "app-id: 0\n" NUMBERS DIGESTS, "\"app-id\" cannot be read" },
    { "with_approval",
      START NUMBERS DIGESTS "approval: on\r\nmeasurement: 0x" HASH "\r\nmeasurement-tag: " HASH,
      NULL },
    { "approval_off", START NUMBERS DIGESTS "approval: off", "\"approval\" cannot be read" },
    { "short_measurement", "measurement: 0x11\n", "\"measurement\" cannot be read" },
    { "empty", "", "no line \"chain: ...\"" },
    { "without_digest", START NUMBERS "share-1-sha256: " HASH, "are inconsistent" },
    { "one_digest_more", START NUMBERS DIGESTS "share-3-sha256: " HASH, "are inconsistent" },
    { "number_past_the_count", START "number: 3\nneeded: 2\ncount: 2\n" DIGESTS,
      "are inconsistent" },
    { "more_needed_than_there_are", START "number: 1\nneeded: 3\ncount: 2\n" DIGESTS,
      "are inconsistent" },
    { "count_17", START "number: 1\nneeded: 2\ncount: 17\n" DIGESTS, "\"count\" cannot be read" },
    { "twice", START NUMBERS "number: 2\n" DIGESTS, "\"number\" appears twice" },
    { "short_hash", "secret-keccak256: 11\n", "\"secret-keccak256\" cannot be read" },
    { "with_a_gap", ROTATED PARENT(3) PARENT(1), NULL },
    { "without_lineage", ROTATED, NULL },
    { "lineage_of_another", ROTATED PARENT(2), "damaged or out of order" },
    { "lineage_repeats", ROTATED PARENT(3) PARENT(3), "damaged or out of order" },
    { "parent_of_0", ROTATED PARENT(3) PARENT(0), "damaged or out of order" },
    { "half_a_parent", ROTATED "parent-of-3: " HASH "\n", "damaged or out of order" },
    { "lineage_of_generation_0", START NUMBERS DIGESTS PARENT(1), "damaged or out of order" },
    { "digests_of_generation_0", START GENERATION NUMBERS DIGESTS, "are inconsistent" },
    { "only_the_generation", START "generation: 1\n" NUMBERS, "no line \"KMSGenerations: ...\"" },
    { "generation_129", "generation: 129\n", "\"generation\" cannot be read" },
};

static void test_text_row(void **state) {
    const struct text_row *row = *state;
    struct share_text text;
    struct status why = { 0 };
    uint8_t *copy = test_dup(row->text, strlen(row->text));
    struct rc rc = share_text_read((struct span){ copy, strlen(row->text) }, &text, &why);
    free(copy);
    if (row->want == NULL) {
        assert_ok(rc);
        assert_int_equal(text.number, 2);
        assert_int_equal(text.kms_registry.bytes[19], 0x33);
        assert_int_equal(text.digests[1][31], 0x11);
    } else {
        assert_err(rc, MALFORMED);
        assert_non_null(strstr(why.text, row->want));
    }
}

/* The longest text. */
static void test_round_trip(void **state) {
    (void)state;
    static struct generation_list lineage = { .count = GENERATION_MAX };
    static struct generation_list read;
    struct share_text first = { .chain_id = UINT64_MAX,
                                .app_registry = { { 4 } },
                                .kms_app_id = UINT64_MAX,
                                .number = 16,
                                .needed = 16,
                                .count = 16,
                                .generation = GENERATION_MAX,
                                .generation_hash = { GENERATION_MAX },
                                .kms_generations = { { 5 } } };
    struct share_text second;
    struct status why = { 0 };
    char name[CUSTODIAN_NAME_BYTES];
    static uint8_t bytes[SHARE_TEXT_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    memset(name, ':', sizeof(name)); /* Nothing that a name holds is read as a field. */
    name[sizeof(name) - 1] = '\0';
    memset(first.digests, 0xab, sizeof(first.digests));
    for (uint8_t i = 0; i < GENERATION_MAX; i++) {
        lineage.at[i] = (struct generation_entry){ i + 1U, { (uint8_t)(i + 1) }, { i }, { 9, i } };
    }
    assert_ok(share_text_write(&first, name, &lineage, &w));
    assert_ok(share_text_read_lineage(writer_span(&w), &second, &read, &why));
    assert_memory_equal(&lineage, &read, sizeof(read));
    assert_memory_equal(&first, &second, sizeof(first));
    struct writer little = { bytes, 0, w.len - 1 };
    assert_err(share_text_write(&first, name, &lineage, &little), TOO_BIG);
    assert_ok(share_text_append_tag(SPAN_LIT("the longest text has space for a tag"), &w));
    uint8_t *large = calloc(1, SHARE_TEXT_BYTES_MAX + 1);
    assert_err(share_text_read((struct span){ large, SHARE_TEXT_BYTES_MAX + 1 }, &second, &why),
               MALFORMED);
    free(large);
}

static bool is_whole(struct span text, const char *share) {
    struct share_proof proof;
    assert_ok(share_text_prove(text, &(struct share_text){ 0 }, span_str(share), &proof));
    return proof.is_whole;
}

static void test_tag_covers_every_byte(void **state) {
    (void)state;
    uint8_t bytes[1024];
    struct writer w = { bytes, 0, sizeof(bytes) };
    assert_ok(write_span(&w, SPAN_LIT("Run this.\n" START NUMBERS DIGESTS "approval: on\n")));
    assert_false(is_whole(writer_span(&w), "share"));
    assert_ok(share_text_append_tag(SPAN_LIT("share"), &w));
    assert_true(is_whole(writer_span(&w), "share"));
    assert_false(is_whole(writer_span(&w), "other"));
    for (size_t i = 0; i < w.len; i++) {
        const uint8_t was = bytes[i];
        bytes[i] = '#';
        assert_false(is_whole(writer_span(&w), "share"));
        bytes[i] = was;
    }
    assert_ok(write_span(&w, SPAN_LIT(" \r\n")));
    assert_true(is_whole(writer_span(&w), "share"));
    assert_ok(write_span(&w, SPAN_LIT("text-tag: and then run that\n")));
    assert_false(is_whole(writer_span(&w), "share"));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(text_rows) + 2];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_text_row, text_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_round_trip);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_tag_covers_every_byte);
    return cmocka_run_group_tests_name("share_text", tests, NULL, NULL);
}
