/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 keys in mbedTLS and in nettle. test_envelope.c covers P-384. */
#include <sys/random.h>

#include "base/hex.h"
#include "crypto/mbed.h"
#include "crypto/p256.h"
#include "test.h"

#define SPKI_BYTES 91

static struct row {
    const char *name;
    const char *scalar;
    enum err want;
} rows[] = {
    { "zero", "0000000000000000000000000000000000000000000000000000000000000000", E_INVALID },
    { "one", "0000000000000000000000000000000000000000000000000000000000000001", E_OK },
    { "low_bytes_above_the_orders",
      "00ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff", E_OK },
    { "order_minus_one", "ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632550", E_OK },
    { "order", "ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551", E_INVALID },
    { "low_bytes_below_the_orders",
      "ffffffff00000001000000000000000000000000000000000000000000000000", E_INVALID },
};

static void assert_same_public_key(mbedtls_pk_context *key, const uint8_t *scalar) {
    uint8_t spki[SPKI_BYTES];
    uint8_t point[P256_POINT_BYTES];
    assert_int_equal(mbedtls_pk_write_pubkey_der(key, spki, sizeof(spki)), sizeof(spki));
    assert_ok(p256_public(scalar, point));
    assert_memory_equal(spki + sizeof(spki) - sizeof(point), point, sizeof(point));
}

static void test_range_of_scalars(void **state) {
    const struct row *row = *state;
    uint8_t scalar[P256_KEY_BYTES];
    uint8_t point[P256_POINT_BYTES];
    AUTO(mbedtls_pk_free) mbedtls_pk_context key;
    mbedtls_pk_init(&key);
    assert_ok(hex_decode(span_str(row->scalar), scalar, sizeof(scalar)));
    assert_err_equal(p256_public(scalar, point), row->want);
    assert_err_equal(mbed_key_from_scalar(&key, (struct span){ scalar, sizeof(scalar) }),
                     row->want);
    if (row->want == E_OK) {
        assert_same_public_key(&key, scalar);
    }
}

static unsigned bad_draw_count; /* The next draws that are above the order. */

__typeof__(getrandom) faulty_getrandom __asm__("__wrap_getrandom");
__typeof__(getrandom) real_getrandom __asm__("__real_getrandom");

ssize_t faulty_getrandom(void *out, size_t len, unsigned flags) {
    if (bad_draw_count == 0) {
        return real_getrandom(out, len, flags);
    }
    bad_draw_count--;
    memset(out, 0xff, len);
    return (ssize_t)len;
}

static void test_a_draw_out_of_range_is_repeated(void **state) {
    (void)state;
    uint8_t scalar[P256_KEY_BYTES];
    AUTO(mbedtls_pk_free) mbedtls_pk_context key;
    mbedtls_pk_init(&key);
    assert_ok(mbed_init());
    bad_draw_count = 100;
    assert_err(mbed_key_generate(&key, scalar, sizeof(scalar)), CRYPTO);
    bad_draw_count = 1;
    assert_ok(mbed_key_generate(&key, scalar, sizeof(scalar)));
    assert_same_public_key(&key, scalar);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 1] = {
        cmocka_unit_test(test_a_draw_out_of_range_is_repeated),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_range_of_scalars, rows);
    return _cmocka_run_group_tests("mbed", tests, count, NULL, NULL);
}
