/* SPDX-License-Identifier: Apache-2.0 */
/* Every allocation under the accelerated functions fails once: ours and mbedTLS's (linked statically,
 * so --wrap reaches it). Each call must either report that memory ran out or return the right result.
 * GMP cannot report a failure, so it must not use the heap at all. libsodium does not allocate. */
#define MBEDTLS_ALLOW_PRIVATE_ACCESS
#include <gmp.h>

#include "accel/accel.h"
#include "crypto/curves.h"
#include "crypto/mbed.h"
#include "ecdsa_der.h"
#include "fault.h"
#include "test.h"

static const uint8_t hash[32] = { 1, 2, 3 };

struct world {
    mbedtls_ecp_keypair pair;
    mbedtls_ecp_point product;
    mbedtls_ecp_point want;
    uint8_t der[MBEDTLS_ECDSA_MAX_LEN];
    size_t der_len;
};

struct row {
    const char *name;
    mbedtls_ecp_group_id curve;
    int want; /* With enough memory. */
    int (*run)(struct world *w);
    void (*check)(struct world *w); /* Of a result; NULL if the code is all there is. */
};

static unsigned gmp_heap_count;

static void *allocate_cb(size_t bytes) {
    gmp_heap_count++;
    return malloc(bytes);
}

/* Runs before the constructor of crypto/scratch.c, which then takes allocate_cb for GMP's own. */
__attribute__((constructor(101))) static void count_gmp_heap(void) {
    mp_set_memory_functions(allocate_cb, NULL, NULL);
}

static int draw(void *ctx, unsigned char *out, size_t len) {
    (void)ctx;
    memset(out, 0x42, len);
    return 0;
}

static int sign(struct world *w) {
    w->der_len = 0;
    return ecdsa_der_sign(&w->pair, (struct span){ hash, sizeof(hash) }, w->der, &w->der_len, draw);
}

static void check_signature(struct world *w) {
    assert_in_range(w->der_len, 1, CURVES_P256_SIGNATURE_BYTES_MAX);
    assert_false(stock_ecdsa_read_signature(&w->pair, hash, sizeof(hash), w->der, w->der_len));
}

static int verify(struct world *w) {
    return ecdsa_der_verify(&w->pair, hash, sizeof(hash), w->der, w->der_len);
}

static int verify_other_hash(struct world *w) {
    static const uint8_t other[32] = { 4 };
    return ecdsa_der_verify(&w->pair, other, sizeof(other), w->der, w->der_len);
}

static int verify_truncated(struct world *w) {
    return ecdsa_der_verify(&w->pair, hash, sizeof(hash), w->der, w->der_len - 1);
}

static int multiply_base(struct world *w) {
    return mbedtls_ecp_mul(&w->pair.grp, &w->product, &w->pair.d, &w->pair.grp.G, draw, NULL);
}

static void check_public_key(struct world *w) {
    assert_false(mbedtls_ecp_point_cmp(&w->product, &w->pair.Q));
}

static int multiply_peer(struct world *w) {
    return mbedtls_ecp_mul(&w->pair.grp, &w->product, &w->pair.d, &w->pair.Q, draw, NULL);
}

static void check_shared_point(struct world *w) {
    assert_false(mbedtls_ecp_point_cmp(&w->product, &w->want));
}

static int set_gcm_key(struct world *w) {
    (void)w;
    AUTO(mbedtls_gcm_free) mbedtls_gcm_context gcm;
    mbedtls_gcm_init(&gcm);
    return mbedtls_gcm_setkey(&gcm, MBEDTLS_CIPHER_ID_AES, hash, 256);
}

#define P256 MBEDTLS_ECP_DP_SECP256R1
#define X25519 MBEDTLS_ECP_DP_CURVE25519

static struct row rows[] = {
    { "sign", P256, 0, sign, check_signature },
    { "verify", P256, 0, verify, NULL },
    { "verify_other_hash", P256, MBEDTLS_ERR_ECP_VERIFY_FAILED, verify_other_hash, NULL },
    { "verify_truncated", P256, MBEDTLS_ERR_ECP_VERIFY_FAILED, verify_truncated, NULL },
    { "p256_base", P256, 0, multiply_base, check_public_key },
    { "p256_peer", P256, 0, multiply_peer, check_shared_point },
    { "x25519_base", X25519, 0, multiply_base, check_public_key },
    { "x25519_peer", X25519, 0, multiply_peer, check_shared_point },
    { "gcm_key", X25519, 0, set_gcm_key, NULL },
};

static void world_init(struct world *w, mbedtls_ecp_group_id curve) {
    mbedtls_ecp_keypair *p = &w->pair;
    mbedtls_ecp_keypair_init(p);
    mbedtls_ecp_point_init(&w->product);
    mbedtls_ecp_point_init(&w->want);
    assert_false(mbedtls_ecp_group_load(&p->grp, curve));
    assert_false(mbedtls_ecp_gen_privkey(&p->grp, &p->d, draw, NULL));
    assert_false(stock_ecp_mul(&p->grp, &p->Q, &p->d, &p->grp.G, draw, NULL));
    assert_false(stock_ecp_mul(&p->grp, &w->want, &p->d, &p->Q, draw, NULL));
    assert_true(curve != P256 || sign(w) == 0);
}

static void world_close(struct world *w) {
    mbedtls_ecp_keypair_free(&w->pair);
    mbedtls_ecp_point_free(&w->product);
    mbedtls_ecp_point_free(&w->want);
}

static bool is_out_of_memory(int code) {
    return mbed_is_out_of_memory(code) || code == MBEDTLS_ERR_CIPHER_ALLOC_FAILED;
}

static void test_each_allocation(void **state) {
    const struct row *row = *state;
    struct world w = { 0 };
    unsigned failure_count = 0;
    gmp_heap_count = 0;
    world_init(&w, row->curve);
    FAULT_EACH(nth) {
        mbedtls_ecp_point_free(&w.product);
        fault_arm(nth);
        int code = row->run(&w);
        bool has_failed = fault_disarm();
        if (code != row->want) {
            if (!has_failed || !is_out_of_memory(code)) {
                fail_msg("allocation %u: code %d", nth, code);
            }
            failure_count++;
            assert_int_equal(row->run(&w), row->want);
        }
        if (row->check != NULL) {
            row->check(&w);
        }
    }
    /* One operation allocates nothing. mbedTLS 4 passes signatures as numbers on the heap. */
    assert_int_equal(failure_count > 0,
                     row->run != (MBEDTLS_VERSION_MAJOR >= 4 ? verify_truncated : sign));
    assert_int_equal(gmp_heap_count, 0);
    world_close(&w);
}

static void test_other_users_of_gmp_keep_their_allocator(void **state) {
    (void)state;
    mpz_t number = { 0 };
    gmp_heap_count = 0;
    mpz_init_set_ui(number, 1);
    mpz_mul_2exp(number, number, 100000);
    assert_int_equal(mpz_sizeinbase(number, 2), 100001);
    mpz_clear(number);
    assert_true(gmp_heap_count > 0);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 1] = {
        cmocka_unit_test(test_other_users_of_gmp_keep_their_allocator),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_each_allocation, rows);
    return _cmocka_run_group_tests("fault_accel", tests, count, NULL, NULL);
}
