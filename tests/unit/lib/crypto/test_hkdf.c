/* SPDX-License-Identifier: Apache-2.0 */
/* HKDF and HMAC against RFC 5869 and RFC 4231, and against nettle's own HMAC and HKDF. */
#include <nettle/hkdf.h>
#include <nettle/hmac.h>

#include "base/hex.h"
#include "crypto/hkdf.h"
#include "vectors.h"

#define OUT_BYTES_MAX ((size_t)255 * SHA256_BYTES)

static uint8_t bytes[256];

static int fill(void **state) {
    (void)state;
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)i;
    }
    return 0;
}

/* Test case 2, whose salt is longer than a block. */
static void test_rfc_5869(void **state) {
    (void)state;
    const struct hkdf in = { { bytes + 0x60, 80 }, { bytes, 80 }, { bytes + 0xb0, 80 } };
    uint8_t out[82];
    char text[HEX_TEXT_BYTES(sizeof(out))];
    assert_ok(hkdf(&in, out, sizeof(out)));
    hex_encode((struct span){ out, sizeof(out) }, text);
    assert_string_equal(text, "b11e398dc80327a1c8e7f78c596a49344f012eda2d4efad8a050cc4c19afa97c"
                              "59045a99cac7827271cb41c65e590e09da3275600c2f09b8367793a9aca3db71"
                              "cc30c58179ec3e87c14c01d5c1f3434f1d87");
}

static void check_hmac(const json_t *row) {
    struct bytes key = vectors_hex(row, "key");
    struct bytes message = vectors_hex(row, "message");
    struct bytes want = vectors_hex(row, "mac");
    uint8_t got[SHA256_BYTES];
    hmac_once((struct span){ key.ptr, key.len }, (struct span){ message.ptr, message.len }, got);
    assert_in_range(want.len, 16, sizeof(got));
    assert_memory_equal(got, want.ptr, want.len);
    free(key.ptr);
    free(message.ptr);
    free(want.ptr);
}

static void test_rfc_4231(void **state) {
    (void)state;
    vectors_each("hmac-sha256.json", check_hmac);
}

static void test_hmac_with_keys_of_every_length(void **state) {
    (void)state;
    for (size_t len = 0; len <= sizeof(bytes); len++) {
        struct hmac_sha256_ctx reference;
        uint8_t want[SHA256_BYTES];
        uint8_t got[SHA256_BYTES];
        hmac_sha256_set_key(&reference, len, bytes);
        hmac_sha256_update(&reference, sizeof(bytes), bytes);
        hmac_sha256_digest(&reference, sizeof(want), want);
        hmac_once((struct span){ bytes, len }, (struct span){ bytes, sizeof(bytes) }, got);
        assert_memory_equal(got, want, sizeof(want));

        struct hmac mac;
        hmac_start(&mac, (struct span){ bytes, len });
        hmac_add(&mac, (struct span){ bytes, len });
        hmac_add(&mac, SPAN_EMPTY);
        hmac_add(&mac, (struct span){ bytes + len, sizeof(bytes) - len });
        hmac_finish(&mac, got);
        assert_memory_equal(got, want, sizeof(want));
    }
}

static void update_cb(void *ctx, size_t len, const uint8_t *data) {
    hmac_sha256_update(ctx, len, data);
}

static void digest_cb(void *ctx, size_t len, uint8_t *out) {
    hmac_sha256_digest(ctx, len, out);
}

static void test_longest_output_without_salt_and_info(void **state) {
    (void)state;
    static uint8_t want[OUT_BYTES_MAX];
    static uint8_t got[OUT_BYTES_MAX + 1];
    static const uint8_t zeros[SHA256_BYTES];
    struct hmac_sha256_ctx reference;
    uint8_t prk[SHA256_BYTES];
    hmac_sha256_set_key(&reference, sizeof(zeros), zeros);
    hkdf_extract(&reference, update_cb, digest_cb, SHA256_BYTES, 22, bytes, prk);
    hmac_sha256_set_key(&reference, sizeof(prk), prk);
    hkdf_expand(&reference, update_cb, digest_cb, SHA256_BYTES, 0, bytes, sizeof(want), want);
    const struct hkdf in = { .secret = { bytes, 22 } };
    assert_ok(hkdf(&in, got, OUT_BYTES_MAX));
    assert_memory_equal(got, want, sizeof(want));
    assert_err(hkdf(&in, got, OUT_BYTES_MAX + 1), CRYPTO);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rfc_5869),
        cmocka_unit_test(test_rfc_4231),
        cmocka_unit_test(test_hmac_with_keys_of_every_length),
        cmocka_unit_test(test_longest_output_without_salt_and_info),
    };
    return cmocka_run_group_tests(tests, fill, NULL);
}
