/* SPDX-License-Identifier: Apache-2.0 */
#include "crypto/aes_schedule.h"
#include "test.h"

/* Each key is a ciphertext under the one before. The first is all zeros, and none is aligned. */
static void test_equals_nettle(void **state) {
    (void)state;
    _Alignas(16) uint8_t bytes[1 + AES256_KEY_SIZE] = { 0 };
    uint8_t *key = bytes + 1;
    for (size_t i = 0; i < 1000; i++) {
        struct aes128_ctx small[2] = { 0 };
        struct aes256_ctx large[2] = { 0 };
        aes_schedule_128(&small[0], key);
        aes128_set_encrypt_key(&small[1], key);
        assert_memory_equal(&small[0], &small[1], sizeof(small[0]));
        aes_schedule_256(&large[0], key);
        aes256_set_encrypt_key(&large[1], key);
        assert_memory_equal(&large[0], &large[1], sizeof(large[0]));
        key[0]++; /* Otherwise the two halves would stay equal. */
        aes256_encrypt(&large[1], AES256_KEY_SIZE, key, key);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_equals_nettle) };
    return cmocka_run_group_tests_name("aes_schedule", tests, NULL, NULL);
}
