/* SPDX-License-Identifier: Apache-2.0 */
/* The wrappers for mbedTLS's curve functions (accel.h). They convert between mbedTLS's numbers and
 * points and the byte strings of curves.h. */
#include "accel/accel.h"
#include "accel/curves.h"
#include "base/secret.h"

/* mbedTLS 3 exposes the parts of a key only as copies, so this reads its private fields. */
#if MBEDTLS_VERSION_MAJOR >= 3
#define PART(pair, name) (&(pair)->MBEDTLS_PRIVATE(name))
#else
#define PART(pair, name) (&(pair)->name)
#endif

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
    uint8_t key[ACCEL_P384_KEY_BYTES];
    uint8_t point[ACCEL_P384_POINT_BYTES];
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
        return mbedtls_mpi_write_binary(key, o->key, ACCEL_P384_KEY_BYTES);
    }
    return is_p256(group) ? mbedtls_mpi_write_binary(key, o->key, ACCEL_KEY_BYTES)
                          : mbedtls_mpi_write_binary_le(key, o->key, ACCEL_KEY_BYTES);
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
        return accel_p384_multiply(o->key, peer, o->point);
    }
    return is_p256(group) ? accel_p256_multiply(o->key, peer, o->point)
                          : accel_x25519_multiply(o->key, peer, o->point);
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

static int sign(const mbedtls_ecdsa_context *pair, struct span hash, uint8_t *out, size_t *len) {
    AUTO(operands_close) struct operands o = { 0 };
    PASS(take_key(&o, PART(pair, grp), PART(pair, d)));
    return code_of(accel_p256_sign(o.key, hash, out, len));
}

#if MBEDTLS_VERSION_MAJOR >= 3
int accel_ecdsa_write_signature(mbedtls_ecdsa_context *pair, mbedtls_md_type_t md,
                                const unsigned char *hash, size_t hash_len, unsigned char *out,
                                size_t bytes, size_t *len, random_fn rng, void *rng_ctx) {
    if (!is_p256(PART(pair, grp)) || bytes < ACCEL_P256_SIGNATURE_BYTES_MAX) {
        return stock_ecdsa_write_signature(pair, md, hash, hash_len, out, bytes, len, rng, rng_ctx);
    }
    return sign(pair, (struct span){ hash, hash_len }, out, len);
}
#else
int accel_ecdsa_write_signature(mbedtls_ecdsa_context *pair, mbedtls_md_type_t md,
                                const unsigned char *hash, size_t hash_len, unsigned char *out,
                                size_t *len, random_fn rng, void *rng_ctx) {
    if (!is_p256(PART(pair, grp))) {
        return stock_ecdsa_write_signature(pair, md, hash, hash_len, out, len, rng, rng_ctx);
    }
    return sign(pair, (struct span){ hash, hash_len }, out, len);
}
#endif

/* NOLINTEND(readability-function-size) */

int accel_ecdsa_read_signature(mbedtls_ecdsa_context *pair, const unsigned char *hash,
                               size_t hash_len, const unsigned char *signature, size_t len) {
    if (!is_p256(PART(pair, grp)) && !is_p384(PART(pair, grp))) {
        return stock_ecdsa_read_signature(pair, hash, hash_len, signature, len);
    }
    struct operands o = { 0 };
    PASS(take_point(&o, PART(pair, grp), PART(pair, Q)));
    const struct span point = { o.point, o.point_len };
    const struct span digest = { hash, hash_len };
    const struct span der = { signature, len };
    return code_of(is_p384(PART(pair, grp)) ? accel_p384_verify(point, digest, der)
                                            : accel_p256_verify(point, digest, der));
}
