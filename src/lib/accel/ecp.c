/* SPDX-License-Identifier: Apache-2.0 */
/* The wrappers for mbedTLS's curve functions (accel.h). They convert between mbedTLS's numbers and
 * points and the byte strings of crypto/curves.h. */
#include "accel/accel.h"
#include "base/secret.h"
#include "crypto/curves.h"
#include "crypto/mbed.h"
#include "crypto/x25519.h"

/* Like TRY, for mbedTLS's error codes. */
#define PASS(expr)         \
    do {                   \
        int ret_ = (expr); \
        if (ret_ != 0) {   \
            return ret_;   \
        }                  \
    } while (0)

typedef int (*random_fn)(void *ctx, unsigned char *out, size_t len);

struct operands {
    uint8_t key[CURVES_P384_KEY_BYTES];
    uint8_t point[CURVES_P384_POINT_BYTES];
    size_t point_len;
};

static void operands_close(struct operands *o) {
    secret_wipe(o, sizeof(*o));
}

static bool is_p256(const mbedtls_ecp_group *group) {
    return group->id == MBEDTLS_ECP_DP_SECP256R1;
}

static bool is_p384(const mbedtls_ecp_group *group) {
    return group->id == MBEDTLS_ECP_DP_SECP384R1;
}

static int take_key(struct operands *o, const mbedtls_ecp_group *group, const mbedtls_mpi *key) {
    PASS(mbedtls_ecp_check_privkey(group, key));
    if (is_p384(group)) {
        return mbedtls_mpi_write_binary(key, o->key, CURVES_P384_KEY_BYTES);
    }
    return is_p256(group) ? mbedtls_mpi_write_binary(key, o->key, CURVES_KEY_BYTES)
                          : mbedtls_mpi_write_binary_le(key, o->key, CURVES_KEY_BYTES);
}

static int take_point(struct operands *o, const mbedtls_ecp_group *group,
                      const mbedtls_ecp_point *point) {
    PASS(mbedtls_ecp_check_pubkey(group, point));
    return mbedtls_ecp_point_write_binary(group, point, MBEDTLS_ECP_PF_UNCOMPRESSED, &o->point_len,
                                          o->point, sizeof(o->point));
}

static int code_of(struct rc rc) {
    if (rc.err == E_OK) {
        return 0;
    }
    return rc.err == E_BAD_AUTH ? MBEDTLS_ERR_ECP_VERIFY_FAILED : MBEDTLS_ERR_ECP_ALLOC_FAILED;
}

static RC multiply(const mbedtls_ecp_group *group, struct operands *o, const uint8_t *peer) {
    if (is_p384(group)) {
        return curves_p384_multiply(o->key, peer, o->point);
    }
    if (is_p256(group)) {
        return curves_p256_multiply(o->key, peer, o->point);
    }
    return peer == NULL ? x25519_public(o->key, o->point) : x25519_shared(o->key, peer, o->point);
}

/* NOLINTBEGIN(readability-function-size): mbedTLS's parameters. */

int accel_ecp_mul(mbedtls_ecp_group *group, mbedtls_ecp_point *out, const mbedtls_mpi *key,
                  const mbedtls_ecp_point *point, random_fn rng, void *rng_ctx) {
    if (!is_p256(group) && !is_p384(group) && group->id != MBEDTLS_ECP_DP_CURVE25519) {
        return stock_ecp_mul(group, out, key, point, rng, rng_ctx);
    }
    AUTO(operands_close) struct operands o = { 0 };
    PASS(take_key(&o, group, key));
    PASS(take_point(&o, group, point));
    const uint8_t *peer = point == &group->G ? NULL : o.point;
    PASS(code_of(multiply(group, &o, peer)));
    return mbedtls_ecp_point_read_binary(group, out, o.point, o.point_len);
}

int accel_ecp_mul_restartable(mbedtls_ecp_group *group, mbedtls_ecp_point *out,
                              const mbedtls_mpi *key, const mbedtls_ecp_point *point, random_fn rng,
                              void *rng_ctx, mbedtls_ecp_restart_ctx *restart) {
    (void)restart; /* Unused without MBEDTLS_ECP_RESTARTABLE. */
    return accel_ecp_mul(group, out, key, point, rng, rng_ctx);
}

static int sign(const mbedtls_ecp_group *group, const mbedtls_mpi *key, struct span hash,
                uint8_t *der, size_t *len) {
    AUTO(operands_close) struct operands o = { 0 };
    PASS(take_key(&o, group, key));
    return code_of(curves_p256_sign(o.key, hash, der, len));
}

static int verify(const mbedtls_ecp_group *group, const mbedtls_ecp_point *key, struct span hash,
                  struct span der) {
    struct operands o = { 0 };
    PASS(take_point(&o, group, key));
    const struct span point = { o.point, o.point_len };
    return code_of(is_p384(group) ? curves_p384_verify(point, hash, der)
                                  : curves_p256_verify(point, hash, der));
}

#if MBEDTLS_VERSION_MAJOR >= 4
int accel_ecdsa_sign_det_ext(mbedtls_ecp_group *group, mbedtls_mpi *r, mbedtls_mpi *s,
                             const mbedtls_mpi *key, const unsigned char *hash, size_t hash_len,
                             mbedtls_md_type_t md, random_fn rng, void *rng_ctx) {
    if (!is_p256(group)) {
        return stock_ecdsa_sign_det_ext(group, r, s, key, hash, hash_len, md, rng, rng_ctx);
    }
    uint8_t der[CURVES_P256_SIGNATURE_BYTES_MAX];
    uint8_t raw[2 * CURVES_KEY_BYTES];
    size_t len = 0;
    PASS(sign(group, key, (struct span){ hash, hash_len }, der, &len));
    PASS(mbedtls_ecdsa_der_to_raw(group->nbits, der, len, raw, sizeof(raw), &len));
    PASS(mbedtls_mpi_read_binary(r, raw, CURVES_KEY_BYTES));
    return mbedtls_mpi_read_binary(s, raw + CURVES_KEY_BYTES, CURVES_KEY_BYTES);
}

int accel_ecdsa_verify(mbedtls_ecp_group *group, const unsigned char *hash, size_t hash_len,
                       const mbedtls_ecp_point *key, const mbedtls_mpi *r, const mbedtls_mpi *s) {
    if (!is_p256(group) && !is_p384(group)) {
        return stock_ecdsa_verify(group, hash, hash_len, key, r, s);
    }
    const size_t half = group->nbits / 8;
    uint8_t raw[2 * CURVES_P384_KEY_BYTES];
    uint8_t der[MBEDTLS_ECDSA_DER_MAX_LEN];
    size_t len = 0;
    if (mbedtls_mpi_cmp_int(r, 0) <= 0 || mbedtls_mpi_write_binary(r, raw, half) != 0 ||
        mbedtls_mpi_cmp_int(s, 0) <= 0 || mbedtls_mpi_write_binary(s, raw + half, half) != 0) {
        return MBEDTLS_ERR_ECP_VERIFY_FAILED;
    }
    PASS(mbedtls_ecdsa_raw_to_der(group->nbits, raw, 2 * half, der, sizeof(der), &len));
    return verify(group, key, (struct span){ hash, hash_len }, (struct span){ der, len });
}
#else
#if MBEDTLS_VERSION_MAJOR == 3
int accel_ecdsa_write_signature(mbedtls_ecdsa_context *pair, mbedtls_md_type_t md,
                                const unsigned char *hash, size_t hash_len, unsigned char *out,
                                size_t bytes, size_t *len, random_fn rng, void *rng_ctx) {
    const mbedtls_ecp_group *group = &MBED_FIELD(pair, grp);
    if (!is_p256(group) || bytes < CURVES_P256_SIGNATURE_BYTES_MAX) {
        return stock_ecdsa_write_signature(pair, md, hash, hash_len, out, bytes, len, rng, rng_ctx);
    }
    return sign(group, &MBED_FIELD(pair, d), (struct span){ hash, hash_len }, out, len);
}
#else
int accel_ecdsa_write_signature(mbedtls_ecdsa_context *pair, mbedtls_md_type_t md,
                                const unsigned char *hash, size_t hash_len, unsigned char *out,
                                size_t *len, random_fn rng, void *rng_ctx) {
    if (!is_p256(&pair->grp)) {
        return stock_ecdsa_write_signature(pair, md, hash, hash_len, out, len, rng, rng_ctx);
    }
    return sign(&pair->grp, &pair->d, (struct span){ hash, hash_len }, out, len);
}
#endif

int accel_ecdsa_read_signature(mbedtls_ecdsa_context *pair, const unsigned char *hash,
                               size_t hash_len, const unsigned char *signature, size_t len) {
    const mbedtls_ecp_group *group = &MBED_FIELD(pair, grp);
    if (!is_p256(group) && !is_p384(group)) {
        return stock_ecdsa_read_signature(pair, hash, hash_len, signature, len);
    }
    return verify(group, &MBED_FIELD(pair, Q), (struct span){ hash, hash_len },
                  (struct span){ signature, len });
}
#endif

/* NOLINTEND(readability-function-size) */
