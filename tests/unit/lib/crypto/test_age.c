/* SPDX-License-Identifier: Apache-2.0 */
#include "crypto/age.h"
#include "crypto/sha256.h"
#include "tool.h"
#include "vectors.h"

/* Known to the whole world. */
#define IDENTITY "AGE-SECRET-KEY-1EGTZVFFV20835NWYV6270LXYVK2VKNX2MMDKWYKLMGR48UAWX40Q2P2LM0"

static void read_key(uint8_t *identity, struct age_recipient *recipient) {
    assert_ok(age_identity_read(SPAN_LIT(IDENTITY), identity));
    assert_ok(age_identity_recipient(identity, recipient));
}

/* Opens an exact-size copy. Gives the content (free), or NULL after checking that nothing of it is left. */
static uint8_t *open_file(const uint8_t *identity, struct span file, struct rc *rc, size_t *len) {
    uint8_t *in = test_dup(file.ptr, file.len);
    uint8_t *out = malloc(file.len + 1);
    assert_non_null(out);
    memset(out, 0xaa, file.len + 1);
    *rc = age_open(identity, (struct span){ in, file.len }, out, len);
    free(in);
    assert_int_equal(out[file.len], 0xaa);
    if (rc->err == E_OK) {
        return out;
    }
    assert_int_equal(*len, 0);
    for (size_t i = 0; i < file.len; i++) {
        assert_int_equal(out[i], 0);
    }
    free(out);
    return NULL;
}

/* ---- Other programs ---- */

static void check_vector(const json_t *row) {
    const struct span expect = vectors_text(row, "expect");
    const struct span text = vectors_text(row, "file");
    uint8_t identity[AGE_KEY_BYTES];
    assert_ok(age_identity_read(vectors_text(row, "identity"), identity));
    uint8_t *file = malloc(BASE64_BYTES_MAX(text.len));
    assert_non_null(file);
    size_t file_len = 0;
    assert_ok(base64_decode(text, file, &file_len));
    struct rc rc = OK;
    size_t len = 0;
    uint8_t *out = open_file(identity, (struct span){ file, file_len }, &rc, &len);
    enum err want = span_equal(expect, SPAN_LIT("success"))    ? E_OK
                    : span_equal(expect, SPAN_LIT("no match")) ? E_BAD_AUTH
                                                               : E_MALFORMED;
    if (rc.err != want) {
        fail_msg("%s: %s", (const char *)vectors_text(row, "name").ptr, err_name(rc.err));
    }
    if (out != NULL) {
        uint8_t hash[SHA256_BYTES];
        assert_ok(sha256((struct span){ out, len }, hash));
        struct bytes payload = vectors_hex(row, "payload_sha256");
        assert_memory_equal(hash, payload.ptr, sizeof(hash));
        free(payload.ptr);
    }
    free(out);
    free(file);
}

static void test_vectors(void **state) {
    (void)state;
    vectors_each("age.json", check_vector);
}

static const size_t lens[] = { 0, 1, 32, 65535, AGE_PLAIN_BYTES_MAX };
static uint8_t plain[AGE_OPEN_BYTES_MAX + 1];
static uint8_t file[AGE_FILE_BYTES_MAX + 1];

static void test_age_opens_ours(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    read_key(identity, &recipient);
    struct tool_place place;
    tool_open(&place);
    tool_write(&place, "key", SPAN_LIT(IDENTITY "\n"));
    for (size_t i = 0; i < TEST_ROWS(lens); i++) {
        memset(plain, (int)i + 1, lens[i]);
        size_t len = 0;
        assert_ok(age_seal(&recipient, (struct span){ plain, lens[i] }, file, &len));
        assert_in_range(len, lens[i], lens[i] + AGE_OVERHEAD_BYTES_MAX);
        tool_write(&place, "sealed", (struct span){ file, len });
        tool_write(&place, "opened", SPAN_LIT("")); /* age makes no file that stays empty. */
        assert_int_equal(TOOL_RUN(&place, "age", "-d", "-i", "key", "-o", "opened", "sealed"), 0);
        assert_int_equal(tool_read(&place, "opened", file, sizeof(file)), lens[i]);
        assert_memory_equal(file, plain, lens[i]);
    }
    tool_close(&place);
}

/* Seals with the program age, for another recipient too. */
static size_t seal_outside(const struct tool_place *place, const char *form, const char *own) {
    static const char other[] = "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5";
    assert_int_equal(TOOL_RUN(place, "age", form, "-r", other, "-r", own, "-o", "sealed", "plain"),
                     0);
    return tool_read(place, "sealed", file, sizeof(file));
}

static void test_opens_those_of_age(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    char text[AGE_RECIPIENT_TEXT_BYTES];
    read_key(identity, &recipient);
    age_recipient_write(&recipient, text);
    struct tool_place place;
    tool_open(&place);
    for (size_t i = 0; i < 2 * TEST_ROWS(lens); i++) {
        size_t plain_len = lens[i / 2];
        memset(plain, (int)i + 1, plain_len);
        tool_write(&place, "plain", (struct span){ plain, plain_len });
        size_t file_len = seal_outside(&place, i % 2 == 0 ? "-e" : "-a", text);
        size_t len = 0;
        struct rc rc = OK;
        uint8_t *out = open_file(identity, (struct span){ file, file_len }, &rc, &len);
        assert_ok(rc);
        assert_int_equal(len, plain_len);
        assert_memory_equal(out, plain, len);
        free(out);
    }
    tool_close(&place);
}

static void test_several_chunks(void **state) {
    (void)state;
    static const size_t long_lens[] = { AGE_PLAIN_BYTES_MAX + 1, AGE_OPEN_BYTES_MAX };
    const size_t chunk_len = AGE_PLAIN_BYTES_MAX + 16;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    char text[AGE_RECIPIENT_TEXT_BYTES];
    read_key(identity, &recipient);
    age_recipient_write(&recipient, text);
    struct tool_place place;
    tool_open(&place);
    for (size_t i = 0; i < sizeof(plain); i++) {
        plain[i] = (uint8_t)(i % 251);
    }
    size_t file_len = 0;
    size_t len = 0;
    struct rc rc = OK;
    for (size_t i = 0; i < 2 * TEST_ROWS(long_lens); i++) {
        tool_write(&place, "plain", (struct span){ plain, long_lens[i / 2] });
        file_len = seal_outside(&place, i % 2 == 0 ? "-a" : "-e", text);
        uint8_t *out = open_file(identity, (struct span){ file, file_len }, &rc, &len);
        assert_ok(rc);
        assert_int_equal(len, long_lens[i / 2]);
        assert_memory_equal(out, plain, len);
        free(out);
    }
    /* The last file is binary. Cut it after a whole chunk, then repeat a chunk. */
    assert_null(open_file(identity, (struct span){ file, file_len - chunk_len }, &rc, &len));
    assert_err(rc, MALFORMED);
    memcpy(file + file_len - 2 * chunk_len, file + file_len - 3 * chunk_len, chunk_len);
    assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
    assert_err(rc, MALFORMED);
    tool_write(&place, "plain", (struct span){ plain, AGE_OPEN_BYTES_MAX + 1 });
    file_len = seal_outside(&place, "-e", text);
    assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
    assert_err(rc, TOO_BIG);
    tool_close(&place);
}

/* ---- Keys as text ---- */

static void test_recipient_of_age_keygen(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    char text[AGE_RECIPIENT_TEXT_BYTES];
    read_key(identity, &recipient);
    age_recipient_write(&recipient, text);
    struct tool_place place;
    tool_open(&place);
    tool_write(&place, "key", SPAN_LIT(IDENTITY "\n"));
    assert_int_equal(TOOL_RUN(&place, "age-keygen", "-y", "-o", "recipient", "key"), 0);
    char want[AGE_RECIPIENT_TEXT_BYTES + 1] = { 0 };
    assert_int_equal(tool_read(&place, "recipient", want, sizeof(want)), sizeof(text));
    want[sizeof(text) - 1] = '\0'; /* Its line end. */
    assert_string_equal(text, want);
    tool_close(&place);
}

#define RECIPIENT "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5"

static struct text_row {
    const char *name;
    const char *text;
    enum err want;
} text_rows[] = {
    { "recipient", RECIPIENT, E_OK },
    { "recipient_with_blanks", " " RECIPIENT "\r\n", E_OK },
    { "recipient_in_upper_case", "AGE1RE47YJ6D3QEDTKZPH2Z0HLA2N5J766297CR0QHNP2UTG4KH4A5EQDJL8D5",
      E_OK },
    { "recipient_in_both_cases", "age1RE47YJ6D3QEDTKZPH2Z0HLA2N5J766297CR0QHNP2UTG4KH4A5EQDJL8D5",
      E_MALFORMED },
    { "prefix_in_both_cases", "Age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5",
      E_MALFORMED },
    { "wrong_digit", "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d4",
      E_MALFORMED },
    { "no_digit", "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8db", E_MALFORMED },
    { "digit_missing", "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d",
      E_MALFORMED },
    { "digit_too_many", RECIPIENT "q", E_MALFORMED },
    { "identity_for_a_recipient", IDENTITY, E_MALFORMED },
    { "empty", "", E_MALFORMED },
};

static void test_recipient_text(void **state) {
    const struct text_row *row = *state;
    struct age_recipient recipient;
    uint8_t *text = test_dup(row->text, strlen(row->text));
    assert_err_equal(age_recipient_read((struct span){ text, strlen(row->text) }, &recipient),
                     row->want);
    free(text);
    if (row->want == E_OK) {
        char again[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&recipient, again);
        assert_string_equal(again, RECIPIENT);
    }
}

/* Whichever character is another one. A text that is in lower case throughout is right. */
static void test_mistyped_identity(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    const uint8_t zero[AGE_KEY_BYTES] = { 0 };
    char text[] = IDENTITY;
    for (size_t i = 0; i + 1 < sizeof(text); i++) {
        for (uint32_t bit = 0; bit < 8; bit++) {
            text[i] = (char)((uint8_t)text[i] ^ 1U << bit);
            assert_err(age_identity_read((struct span){ (const uint8_t *)text, sizeof(text) - 1 },
                                         identity),
                       MALFORMED);
            assert_memory_equal(identity, zero, sizeof(zero));
            text[i] = (char)((uint8_t)text[i] ^ 1U << bit);
        }
    }
    for (size_t i = 0; i + 1 < sizeof(text); i++) {
        text[i] = (char)(text[i] >= 'A' && text[i] <= 'Z' ? text[i] + ('a' - 'A') : text[i]);
    }
    assert_ok(age_identity_read(span_str(text), identity));
}

/* ---- Files that nobody made ---- */

static void test_changed_and_cut(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    read_key(identity, &recipient);
    size_t file_len = 0;
    assert_ok(age_seal(&recipient, SPAN_LIT("a share"), file, &file_len));
    size_t len = 0;
    struct rc rc = OK;
    for (size_t i = 0; i < file_len; i++) {
        file[i] ^= 1;
        assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
        assert_true(rc.err == E_MALFORMED || rc.err == E_BAD_AUTH);
        file[i] ^= 1;
        assert_null(open_file(identity, (struct span){ file, i }, &rc, &len));
        assert_true(rc.err == E_MALFORMED || rc.err == E_BAD_AUTH);
    }
    identity[1] ^= 1;
    assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
    assert_err(rc, BAD_AUTH);
}

/* Other kinds of recipients, and then our own. Gives the file's length. */
static size_t add_recipients(size_t file_len, uint32_t count) {
    static const char kind[] = "-> other\n\n";
    const size_t start = strlen("age-encryption.org/v1\n");
    const size_t added = count * strlen(kind);
    memmove(file + start + added, file + start, file_len - start);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(file + start + i * strlen(kind), kind, strlen(kind));
    }
    return file_len + added;
}

/* At each limit, and one over it. With other recipients the MAC is wrong, which is seen last. */
static void test_limits(void **state) {
    (void)state;
    uint8_t identity[AGE_KEY_BYTES];
    struct age_recipient recipient;
    read_key(identity, &recipient);
    size_t file_len = 0;
    size_t len = 0;
    struct rc rc = OK;
    assert_err(
        age_seal(&recipient, (struct span){ plain, AGE_PLAIN_BYTES_MAX + 1 }, file, &file_len),
        TOO_BIG);
    assert_ok(age_seal(&recipient, (struct span){ plain, AGE_PLAIN_BYTES_MAX }, file, &file_len));
    assert_null(open_file(identity, (struct span){ file, file_len + 1 }, &rc, &len));
    assert_err(rc, MALFORMED);
    assert_null(open_file(identity, (struct span){ file, AGE_FILE_BYTES_MAX + 1 }, &rc, &len));
    assert_err(rc, TOO_BIG);
    file_len = add_recipients(file_len, 15);
    assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
    assert_err(rc, MALFORMED);
    file_len = add_recipients(file_len, 1);
    assert_null(open_file(identity, (struct span){ file, file_len }, &rc, &len));
    assert_err(rc, TOO_BIG);
}

/* A point of small order shares the same with every key: the file would be open to all. */
static void test_small_order_recipient(void **state) {
    (void)state;
    size_t len = 0;
    const struct age_recipient zero = { { 0 } };
    const struct age_recipient one = { { 1 } };
    assert_err(age_seal(&zero, SPAN_LIT("a share"), file, &len), INVALID);
    assert_err(age_seal(&one, SPAN_LIT("a share"), file, &len), INVALID);
}

int main(void) {
    struct CMUnitTest tests[9 + TEST_ROWS(text_rows)] = {
        cmocka_unit_test(test_vectors),
        cmocka_unit_test(test_age_opens_ours),
        cmocka_unit_test(test_several_chunks),
        cmocka_unit_test(test_opens_those_of_age),
        cmocka_unit_test(test_recipient_of_age_keygen),
        cmocka_unit_test(test_mistyped_identity),
        cmocka_unit_test(test_changed_and_cut),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_small_order_recipient),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_recipient_text, text_rows);
    return cmocka_run_group_tests_name("age", tests, NULL, NULL);
}
