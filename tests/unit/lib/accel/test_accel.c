/* SPDX-License-Identifier: Apache-2.0 */
/* What takes mbedTLS's calls, against public vectors and against mbedTLS's own code. */
#define MBEDTLS_ALLOW_PRIVATE_ACCESS
#include "accel/accel.h"
#include "crypto/x25519.h"
#include "seeded.h"
#include "vectors.h"

#define TEXT_BYTES_MAX 17000
#define FIELD(name) AUTO(bytes_close) struct bytes name = vectors_hex(row, #name)
#define PAIR(name, curve)                                    \
    AUTO(mbedtls_ecp_keypair_free) mbedtls_ecp_keypair name; \
    mbedtls_ecp_keypair_init(&(name));                       \
    assert_false(mbedtls_ecp_group_load(&(name).grp, curve))
#if MBEDTLS_VERSION_MAJOR >= 3
#define ROOM(buffer) buffer, sizeof(buffer)
#else
#define ROOM(buffer) buffer
#endif

static void bytes_close(struct bytes *b) {
    free(b->ptr);
}

static bool is_good(const json_t *row) {
    return json_is_true(json_object_get(row, "good"));
}

static int draw(void *ctx, unsigned char *out, size_t len) {
    (void)ctx;
    for (size_t i = 0; i < len; i++) {
        out[i] = (uint8_t)next_random();
    }
    return 0;
}

static void check_gcm(const json_t *row) {
    FIELD(key);
    FIELD(iv);
    FIELD(aad);
    FIELD(sealed);
    FIELD(tag);
    FIELD(plain);
    AUTO(mbedtls_gcm_free) mbedtls_gcm_context gcm;
    mbedtls_gcm_init(&gcm);
    assert_false(mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_AES, key.ptr, (unsigned)key.len * 8));
    int ret = mbedtls_gcm_auth_decrypt(&gcm, sealed.len, iv.ptr, iv.len, aad.ptr, aad.len, tag.ptr,
                                       tag.len, sealed.ptr, sealed.ptr);
    assert_int_equal(ret, is_good(row) ? 0 : MBEDTLS_ERR_GCM_AUTH_FAILED);
    assert_memory_equal(sealed.ptr, plain.ptr, plain.len);
}

static void check_ecdsa(const json_t *row) {
    FIELD(point);
    FIELD(hash);
    FIELD(signature);
    PAIR(peer, MBEDTLS_ECP_DP_SECP256R1);
    assert_false(mbedtls_ecp_point_read_binary(&peer.grp, &peer.Q, point.ptr, point.len));
    int ret = mbedtls_ecdsa_read_signature(&peer, hash.ptr, hash.len, signature.ptr, signature.len);
    assert_int_equal(ret, is_good(row) ? 0 : MBEDTLS_ERR_ECP_VERIFY_FAILED);
}

static void check_ecdh(const json_t *row) {
    FIELD(key);
    FIELD(point);
    FIELD(shared);
    PAIR(p, MBEDTLS_ECP_DP_SECP256R1);
    assert_false(mbedtls_mpi_read_binary(&p.d, key.ptr, key.len));
    assert_false(mbedtls_ecp_point_read_binary(&p.grp, &p.Q, point.ptr, point.len));
    assert_int_equal(mbedtls_ecp_mul(&p.grp, &p.Q, &p.d, &p.Q, draw, NULL),
                     is_good(row) ? 0 : MBEDTLS_ERR_ECP_INVALID_KEY);
    assert_false(mbedtls_mpi_write_binary(&p.Q.X, point.ptr, shared.len));
    assert_int_equal(memcmp(point.ptr, shared.ptr, shared.len) == 0, is_good(row));
}

static void check_x25519(const json_t *row) {
    FIELD(key);
    FIELD(point);
    FIELD(shared);
    assert_ok(x25519_shared(key.ptr, point.ptr, point.ptr));
    assert_memory_equal(point.ptr, shared.ptr, shared.len);
}

static void test_public_vectors(void **state) {
    (void)state;
    vectors_each("aes-gcm.json", check_gcm);
    vectors_each("p256-ecdsa.json", check_ecdsa);
    vectors_each("p256-ecdh.json", check_ecdh);
    vectors_each("x25519.json", check_x25519);
}

/* A record is nonce, tag, aad and text in a row, so that any of their bits can be turned. */
static void compare_message(mbedtls_gcm_context *ours, mbedtls_gcm_context *stock, size_t len) {
    static const uint8_t zeros[TEXT_BYTES_MAX];
    static uint8_t plain[TEXT_BYTES_MAX];
    static uint8_t out[TEXT_BYTES_MAX];
    static uint8_t iv[TEXT_BYTES_MAX + 64];
    uint8_t our_tag[16];
    const size_t iv_len = 12;
    const size_t tag_len = 16;
    const size_t add_len = below(20);
    uint8_t *tag = iv + iv_len;
    uint8_t *aad = tag + tag_len;
    uint8_t *text = aad + add_len;
    const size_t head_len = (size_t)(text - iv);
    (void)draw(NULL, iv, head_len);
    (void)draw(NULL, plain, len);
    CHECK(stock_gcm_crypt_and_tag(stock, MBEDTLS_GCM_ENCRYPT, len, iv, iv_len, aad, add_len, plain,
                                  text, tag_len, tag) == 0);
    CHECK(mbedtls_gcm_crypt_and_tag(ours, MBEDTLS_GCM_ENCRYPT, len, iv, iv_len, aad, add_len, plain,
                                    out, tag_len, our_tag) == 0);
    CHECK(memcmp(out, text, len) == 0 && memcmp(our_tag, tag, tag_len) == 0);
    const bool is_forged = below(2) == 0;
    if (is_forged) {
        size_t at = below(head_len + below(2) * len);
        iv[at] ^= (uint8_t)(1u << below(8));
    }
    int ret =
        mbedtls_gcm_auth_decrypt(ours, len, iv, iv_len, aad, add_len, tag, tag_len, text, out);
    CHECK(ret == (is_forged ? MBEDTLS_ERR_GCM_AUTH_FAILED : 0));
    CHECK(memcmp(out, is_forged ? zeros : plain, len) == 0);
}

/* Short and long messages in turns, and a new key in a context that has one. */
static void compare_gcm(void) {
    AUTO(mbedtls_gcm_free) mbedtls_gcm_context ours;
    AUTO(stock_gcm_free) mbedtls_gcm_context stock;
    mbedtls_gcm_init(&ours);
    stock_gcm_init(&stock);
    for (unsigned bits = 128; bits <= 256; bits += 128) {
        uint8_t key[32];
        (void)draw(NULL, key, sizeof(key));
        CHECK(mbedtls_gcm_setkey(&ours, MBEDTLS_CIPHER_ID_AES, key, bits) == 0);
        CHECK(stock_gcm_setkey(&stock, MBEDTLS_CIPHER_ID_AES, key, bits) == 0);
        compare_message(&ours, &stock, below(TEXT_BYTES_MAX));
        compare_message(&ours, &stock, below(40));
        compare_message(&ours, &stock, below(300));
    }
}

static void compare_signatures(mbedtls_ecp_keypair *p) {
    uint8_t hash[64];
    uint8_t der[MBEDTLS_ECDSA_MAX_LEN] = { 0 };
    const size_t hash_len = 20 + below(45);
    size_t len = 0;
    (void)draw(NULL, hash, sizeof(hash));
    CHECK(mbedtls_ecdsa_write_signature(p, MBEDTLS_MD_SHA256, hash, hash_len, ROOM(der), &len, draw,
                                        NULL) == 0);
    CHECK(stock_ecdsa_read_signature(p, hash, hash_len, der, len) == 0);
    CHECK(mbedtls_ecdsa_read_signature(p, hash, hash_len, der, len) == 0);
    CHECK(mbedtls_ecdsa_read_signature(p, hash, hash_len, der, len + 1) != 0);
    CHECK(mbedtls_ecdsa_read_signature(p, hash, hash_len, der, below(len)) != 0);
    der[below(len)] ^= 1;
    CHECK(mbedtls_ecdsa_read_signature(p, hash, hash_len, der, len) != 0);
}

static void compare_curve(void) {
    static const mbedtls_ecp_group_id curves[] = { MBEDTLS_ECP_DP_CURVE25519,
                                                   MBEDTLS_ECP_DP_SECP256R1,
                                                   MBEDTLS_ECP_DP_SECP256K1 };
    const mbedtls_ecp_group_id curve = curves[seed % TEST_ROWS(curves)];
    PAIR(a, curve);
    PAIR(b, curve);
    CHECK(mbedtls_ecp_gen_privkey(&a.grp, &a.d, draw, NULL) == 0);
    CHECK(mbedtls_ecp_gen_privkey(&b.grp, &b.d, draw, NULL) == 0);
    CHECK(mbedtls_ecp_mul(&a.grp, &a.Q, &a.d, &a.grp.G, draw, NULL) == 0);
    CHECK(stock_ecp_mul(&b.grp, &b.Q, &b.d, &b.grp.G, draw, NULL) == 0);
    if (curve != MBEDTLS_ECP_DP_CURVE25519) {
        compare_signatures(&a);
    }
    CHECK(mbedtls_ecp_mul(&a.grp, &b.Q, &a.d, &b.Q, draw, NULL) == 0);
    CHECK(stock_ecp_mul(&b.grp, &a.Q, &b.d, &a.Q, draw, NULL) == 0);
    CHECK(mbedtls_ecp_point_cmp(&a.Q, &b.Q) == 0);
    CHECK(mbedtls_mpi_lset(&b.d, 0) == 0);
    CHECK(mbedtls_ecp_mul(&a.grp, &a.Q, &b.d, &b.Q, draw, NULL) == MBEDTLS_ERR_ECP_INVALID_KEY);
    CHECK(mbedtls_mpi_lset(&b.Q.X, 1) == 0); /* Of small order, or off the curve. */
    CHECK(mbedtls_ecp_mul(&a.grp, &a.Q, &a.d, &b.Q, draw, NULL) == MBEDTLS_ERR_ECP_INVALID_KEY);
}

static void test_as_mbedtls(void **state) {
    (void)state;
    run_seeds("ACCEL_SEED", 100, compare_gcm);
    run_seeds("ACCEL_SEED", 18, compare_curve);
}

static void test_a_signature_of_zeros(void **state) {
    (void)state;
    static const uint8_t der[] = { 0x30, 6, 2, 1, 0, 2, 1, 0 };
    static const uint8_t hash[32];
    PAIR(p, MBEDTLS_ECP_DP_SECP256R1);
    assert_false(mbedtls_ecp_copy(&p.Q, &p.grp.G));
    assert_int_equal(mbedtls_ecdsa_read_signature(&p, hash, sizeof(hash), der, sizeof(der)),
                     MBEDTLS_ERR_ECP_VERIFY_FAILED);
}

static void test_gcm_empty_message_needs_no_buffers(void **state) {
    (void)state;
    static const uint8_t b[32];
    for (unsigned bits = 128; bits <= 256; bits += 128) {
        AUTO(mbedtls_gcm_free) mbedtls_gcm_context ours;
        AUTO(stock_gcm_free) mbedtls_gcm_context stock;
        uint8_t tag[16];
        uint8_t want[16];
        mbedtls_gcm_init(&ours);
        stock_gcm_init(&stock);
        assert_false(mbedtls_gcm_setkey(&ours, MBEDTLS_CIPHER_ID_AES, b, bits));
        assert_false(stock_gcm_setkey(&stock, MBEDTLS_CIPHER_ID_AES, b, bits));
        assert_false(stock_gcm_crypt_and_tag(&stock, MBEDTLS_GCM_ENCRYPT, 0, b, 12, NULL, 0, NULL,
                                             NULL, 16, want));
        assert_false(mbedtls_gcm_crypt_and_tag(&ours, MBEDTLS_GCM_ENCRYPT, 0, b, 12, NULL, 0, NULL,
                                               NULL, 16, tag));
        assert_memory_equal(tag, want, sizeof(tag));
        assert_false(mbedtls_gcm_auth_decrypt(&ours, 0, b, 12, NULL, 0, tag, 16, NULL, NULL));
        assert_int_equal(mbedtls_gcm_auth_decrypt(&ours, 0, b, 12, NULL, 0, b, 16, NULL, NULL),
                         MBEDTLS_ERR_GCM_AUTH_FAILED);
    }
}

static void test_gcm_refuses(void **state) {
    (void)state;
    const int bad = MBEDTLS_ERR_GCM_BAD_INPUT;
    uint8_t b[32] = { 0 };
    AUTO(mbedtls_gcm_free) mbedtls_gcm_context gcm;
    mbedtls_gcm_init(&gcm);
    assert_int_equal(mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_CAMELLIA, b, 256), bad);
    assert_int_equal(mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_AES, b, 64), bad);
    assert_int_equal(mbedtls_gcm_auth_decrypt(&gcm, 1, b, 12, b, 0, b, 16, b, b), bad);
    assert_false(mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_AES, b, 256));
    assert_int_equal(mbedtls_gcm_auth_decrypt(&gcm, 1, b, 0, b, 0, b, 16, b, b), bad);
    assert_int_equal(mbedtls_gcm_auth_decrypt(&gcm, 1, b, 12, b, 0, b, 15, b, b), bad);
    assert_int_equal(mbedtls_gcm_auth_decrypt(&gcm, 1, b, 12, b, 0, b, 17, b, b), bad);
    assert_int_equal(
        mbedtls_gcm_crypt_and_tag(&gcm, MBEDTLS_GCM_DECRYPT, 1, b, 12, b, 0, b, b, 16, b), bad);

    AUTO(mbedtls_cipher_free) mbedtls_cipher_context_t pieces;
    size_t len = 0;
    mbedtls_cipher_init(&pieces);
    assert_false(
        mbedtls_cipher_setup(&pieces, mbedtls_cipher_info_from_type(MBEDTLS_CIPHER_AES_256_GCM)));
    assert_false(mbedtls_cipher_setkey(&pieces, b, 256, MBEDTLS_ENCRYPT));
    assert_int_equal(mbedtls_cipher_update_ad(&pieces, b, 1), bad);
    assert_int_equal(mbedtls_cipher_update(&pieces, b, 16, b, &len), bad);
    assert_int_equal(mbedtls_cipher_write_tag(&pieces, b, 16), bad);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_public_vectors),
        cmocka_unit_test(test_as_mbedtls),
        cmocka_unit_test(test_a_signature_of_zeros),
        cmocka_unit_test(test_gcm_empty_message_needs_no_buffers),
        cmocka_unit_test(test_gcm_refuses),
    };
    return cmocka_run_group_tests_name("accel", tests, NULL, NULL);
}
