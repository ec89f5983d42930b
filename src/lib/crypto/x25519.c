/* SPDX-License-Identifier: Apache-2.0 */
/* X25519 on top of mbedTLS. See x25519.h. */
#include "crypto/x25519.h"

#include <mbedtls/ecdh.h>
#include <mbedtls/ecp.h>

#include "base/secret.h"
#include "crypto/random.h"

struct curve {
    mbedtls_ecp_group group;
    mbedtls_ecp_point point;
    mbedtls_mpi key;
    mbedtls_mpi shared;
};

static void curve_close(struct curve *c) {
    mbedtls_ecp_group_free(&c->group);
    mbedtls_ecp_point_free(&c->point);
    mbedtls_mpi_free(&c->key); /* mbedtls_mpi_free wipes. */
    mbedtls_mpi_free(&c->shared);
}

/* Loads the private key and clamps it (RFC 7748, section 5). */
static RC read_key(struct curve *c, const uint8_t *bytes) {
    uint8_t key[X25519_BYTES];
    memcpy(key, bytes, sizeof(key));
    key[0] &= 0xf8;
    key[X25519_BYTES - 1] = (key[X25519_BYTES - 1] & 0x7f) | 0x40;
    int failed = mbedtls_mpi_read_binary_le(&c->key, key, sizeof(key));
    secret_wipe(key, sizeof(key));
    ENSURE(failed == 0, CRYPTO);
    return OK;
}

/* Call curve_close even after an error. */
static RC curve_init(struct curve *c, const uint8_t *key) {
    mbedtls_ecp_group_init(&c->group);
    mbedtls_ecp_point_init(&c->point);
    mbedtls_mpi_init(&c->key);
    mbedtls_mpi_init(&c->shared);
    ENSURE(mbedtls_ecp_group_load(&c->group, MBEDTLS_ECP_DP_CURVE25519) == 0, CRYPTO);
    return read_key(c, key);
}

RC x25519_public(const uint8_t key[static X25519_BYTES], uint8_t out[static X25519_BYTES]) {
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c, key));
    ENSURE(mbedtls_ecp_mul(&c.group, &c.point, &c.key, &c.group.G, random_mbedtls, NULL) == 0,
           CRYPTO);
    size_t len = 0;
    ENSURE(mbedtls_ecp_point_write_binary(&c.group, &c.point, MBEDTLS_ECP_PF_UNCOMPRESSED, &len,
                                          out, X25519_BYTES) == 0,
           CRYPTO);
    return OK;
}

RC x25519_shared(const uint8_t key[static X25519_BYTES], const uint8_t peer[static X25519_BYTES],
                 uint8_t out[static X25519_BYTES]) {
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c, key));
    ENSURE(mbedtls_ecp_point_read_binary(&c.group, &c.point, peer, X25519_BYTES) == 0, CRYPTO);
    ENSURE(mbedtls_ecp_check_pubkey(&c.group, &c.point) == 0, INVALID);
    ENSURE(mbedtls_ecdh_compute_shared(&c.group, &c.shared, &c.point, &c.key, random_mbedtls,
                                       NULL) == 0,
           CRYPTO);
    ENSURE(mbedtls_mpi_write_binary_le(&c.shared, out, X25519_BYTES) == 0, CRYPTO);
    return OK;
}
