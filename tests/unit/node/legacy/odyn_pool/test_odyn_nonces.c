/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn_pool/nonces.h"
#include "test.h"

static struct odyn_nonces nonces;

static enum err use(uint8_t sender, uint32_t number) {
    const struct envelope_public key = { { 4, sender } };
    uint8_t nonce[ENVELOPE_NONCE_BYTES] = { 0 };
    memcpy(nonce + 8, &number, sizeof(number));
    return odyn_nonces_use(&nonces, &key, nonce).err;
}

/* The last 4,096 are refused, also when used in vain, and the one before them is not. */
static void test_last(void **state) {
    (void)state;
    assert_ok(odyn_nonces_init(&nonces));
    assert_int_equal(use(1, 0), E_OK);
    assert_int_equal(use(1, 0), E_EXISTS);
    assert_int_equal(use(2, 0), E_OK); /* Of another sender. */
    for (uint32_t i = 1; i < ODYN_NONCE_COUNT_MAX - 1; i++) {
        assert_int_equal(use(1, i), E_OK);
    }
    assert_int_equal(use(1, 0), E_EXISTS);
    assert_int_equal(use(1, ODYN_NONCE_COUNT_MAX), E_OK);
    assert_int_equal(use(2, 0), E_EXISTS);
    assert_int_equal(use(1, 0), E_OK);
    assert_int_equal(use(1, 2), E_EXISTS);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_last) };
    return cmocka_run_group_tests_name("odyn_nonces", tests, NULL, NULL);
}
