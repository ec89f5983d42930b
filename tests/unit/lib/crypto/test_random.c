/* SPDX-License-Identifier: Apache-2.0 */
#include "crypto/random.h"
#include "test.h"

/* All bytes are written: 64 draws that all leave some byte as it was have probability 2^-500. */
static void test_fills_every_byte(void **state) {
    (void)state;
    uint8_t seen[300] = { 0 };
    for (size_t i = 0; i < 64; i++) {
        uint8_t out[sizeof(seen)] = { 0 };
        assert_ok(random_bytes(out, sizeof(out)));
        for (size_t at = 0; at < sizeof(out); at++) {
            seen[at] |= out[at];
        }
    }
    for (size_t at = 0; at < sizeof(seen); at++) {
        assert_true(seen[at] != 0);
    }
    assert_ok(random_bytes(seen, 0));
}

/* Of a length that leaves a rest at each filling. */
static void test_no_nonce_comes_twice(void **state) {
    (void)state;
    static struct random_nonces nonces;
    static uint8_t all[RANDOM_NONCES_BYTES / 8][25];
    for (size_t i = 0; i < TEST_ROWS(all); i++) {
        assert_ok(random_nonce(&nonces, all[i], sizeof(all[i])));
    }
    const uint8_t *bytes = (const uint8_t *)all;
    for (size_t i = 0; i < sizeof(all); i += sizeof(all[0])) {
        for (size_t at = 0; at + 12 <= sizeof(all); at++) {
            assert_true(at == i || memcmp(bytes + at, bytes + i, 12) != 0);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fills_every_byte),
        cmocka_unit_test(test_no_nonce_comes_twice),
    };
    return cmocka_run_group_tests_name("random", tests, NULL, NULL);
}
