/* SPDX-License-Identifier: Apache-2.0 */
#include "crypto/shamir.h"
#include "tool.h"
#include "vectors.h"

#define SHARE_COUNT_MAX 16
#define LEN_MAX 256

struct given {
    struct shamir_share shares[SHARE_COUNT_MAX];
    struct bytes bytes[SHARE_COUNT_MAX];
    size_t count;
};

static void read_shares(const json_t *row, struct given *out) {
    const json_t *list = json_object_get(row, "shares");
    out->count = json_array_size(list);
    assert_in_range(out->count, 1, SHARE_COUNT_MAX);
    for (size_t i = 0; i < out->count; i++) {
        const json_t *share = json_array_get(list, i);
        out->bytes[i] = vectors_hex(share, "share");
        out->shares[i] =
            (struct shamir_share){ (uint8_t)json_integer_value(json_object_get(share, "number")),
                                   out->bytes[i].ptr };
    }
}

/* Any that are enough give the secret, in any order, and more than enough do too; one less gives
 * something else. */
static void check_gfsplit(const json_t *row) {
    struct bytes secret = vectors_hex(row, "secret");
    size_t needed = (size_t)json_integer_value(json_object_get(row, "needed"));
    struct given given;
    read_shares(row, &given);
    uint8_t got[LEN_MAX];
    for (size_t first = 0; first + needed <= given.count; first++) {
        for (size_t count = needed; first + count <= given.count; count++) {
            shamir_join(given.shares + first, count, secret.len, got);
            assert_memory_equal(got, secret.ptr, secret.len);
        }
        shamir_join(given.shares + first, needed - 1, secret.len, got);
        assert_memory_not_equal(got, secret.ptr, secret.len);
    }
    for (size_t i = 0; i < given.count; i++) {
        free(given.bytes[i].ptr);
    }
    free(secret.ptr);
}

static void test_joins_shares_of_gfsplit(void **state) {
    (void)state;
    vectors_each("gfshare.json", check_gfsplit);
}

/* 3 are needed, of which gfcombine gets the last ones. */
static void test_gfcombine_joins_ours(void **state) {
    (void)state;
    static const char *const names[] = { "s.001", "s.002", "s.003", "s.004", "s.255" };
    static const uint8_t numbers[] = { 1, 2, 3, 4, 255 };
    uint8_t secret[LEN_MAX];
    uint8_t coefficients[2 * LEN_MAX];
    uint8_t share[LEN_MAX];
    for (size_t i = 0; i < sizeof(coefficients); i++) {
        secret[i % LEN_MAX] = (uint8_t)i;
        coefficients[i] = (uint8_t)(i * 151 + i / 256);
    }
    const struct shamir_polynomials of = { secret, coefficients, 3, LEN_MAX };
    struct tool_place place;
    tool_open(&place);
    for (size_t i = 0; i < sizeof(numbers); i++) {
        shamir_split(&of, numbers[i], share);
        tool_write(&place, names[i], (struct span){ share, LEN_MAX });
    }
    assert_int_equal(TOOL_RUN(&place, "gfcombine", "-o", "all", names[4], names[2], names[3]), 0);
    assert_int_equal(tool_read(&place, "all", share, sizeof(share)), LEN_MAX);
    assert_memory_equal(share, secret, LEN_MAX);
    tool_close(&place);
}

/* Whatever the secret is, the missing coefficients make each share as likely as any other: who has too few
 * knows nothing. */
static void test_too_few_shares_reveal_nothing(void **state) {
    (void)state;
    for (uint32_t secret = 0; secret < 256; secret += 85) {
        bool is_seen[256] = { false };
        for (uint32_t coefficient = 0; coefficient < 256; coefficient++) {
            const uint8_t terms[] = { (uint8_t)secret, (uint8_t)coefficient };
            const struct shamir_polynomials of = { terms, terms + 1, 2, 1 };
            uint8_t share = 0;
            shamir_split(&of, 7, &share);
            assert_false(is_seen[share]);
            is_seen[share] = true;
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_joins_shares_of_gfsplit),
        cmocka_unit_test(test_gfcombine_joins_ours),
        cmocka_unit_test(test_too_few_shares_reveal_nothing),
    };
    return cmocka_run_group_tests_name("shamir", tests, NULL, NULL);
}
