/* SPDX-License-Identifier: Apache-2.0 */
/* P-384 keys and key agreement for Odyn's envelope. See envelope.h. */
#include "crypto/envelope.h"

#include <mbedtls/ecdh.h>
#include <mbedtls/ecp.h>

#include "base/secret.h"
#include "crypto/random.h"

/* SEQUENCE { SEQUENCE { id-ecPublicKey, secp384r1 }, BIT STRING without unused bits { point } }. */
static const uint8_t der_head[] = { 0x30, 0x76, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86,
                                    0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x05, 0x2b,
                                    0x81, 0x04, 0x00, 0x22, 0x03, 0x62, 0x00 };

_Static_assert(sizeof(der_head) + ENVELOPE_POINT_BYTES == ENVELOPE_DER_BYTES, "one encoding");

/* Scratch space for one computation on the curve. */
struct curve {
    mbedtls_ecp_group group;
    mbedtls_ecp_point point;
    mbedtls_mpi scalar;
    mbedtls_mpi shared_x;
};

static void curve_close(struct curve *c) {
    mbedtls_ecp_group_free(&c->group);
    mbedtls_ecp_point_free(&c->point);
    mbedtls_mpi_free(&c->scalar); /* mbedtls_mpi_free wipes. */
    mbedtls_mpi_free(&c->shared_x);
}

/* Call curve_close even after an error. */
static RC curve_init(struct curve *c) {
    mbedtls_ecp_group_init(&c->group);
    mbedtls_ecp_point_init(&c->point);
    mbedtls_mpi_init(&c->scalar);
    mbedtls_mpi_init(&c->shared_x);
    ENSURE(mbedtls_ecp_group_load(&c->group, MBEDTLS_ECP_DP_SECP384R1) == 0, NOMEM);
    return OK;
}

/* Checks that the coordinates are below the prime and satisfy the curve equation. The cofactor is
 * 1, so every such point is in the group. */
static RC read_point(struct curve *c, const uint8_t sec1[static ENVELOPE_POINT_BYTES]) {
    ENSURE(sec1[0] == 0x04, MALFORMED);
    ENSURE(mbedtls_ecp_point_read_binary(&c->group, &c->point, sec1, ENVELOPE_POINT_BYTES) == 0,
           MALFORMED);
    ENSURE(mbedtls_ecp_check_pubkey(&c->group, &c->point) == 0, MALFORMED);
    return OK;
}

bool envelope_public_equal(const struct envelope_public *a, const struct envelope_public *b) {
    return span_equal(envelope_public_span(a), envelope_public_span(b));
}

RC envelope_public_from_point(struct span sec1, struct envelope_public *out) {
    ENSURE(sec1.len == ENVELOPE_POINT_BYTES, MALFORMED);
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c));
    TRY(read_point(&c, sec1.ptr));
    return span_copy(sec1, out->sec1, sizeof(out->sec1));
}

RC envelope_public_parse(struct span der, struct envelope_public *out) {
    ENSURE(der.len == ENVELOPE_DER_BYTES, MALFORMED);
    const struct span head = { der_head, sizeof(der_head) };
    ENSURE(span_has_prefix(der, head), MALFORMED);
    return envelope_public_from_point((struct span){ der.ptr + head.len, der.len - head.len }, out);
}

void envelope_public_write(const struct envelope_public *key,
                           uint8_t der[static ENVELOPE_DER_BYTES]) {
    memcpy(der, der_head, sizeof(der_head));
    memcpy(der + sizeof(der_head), key->sec1, sizeof(key->sec1));
}

/* Loads the private scalar. INVALID if it is out of range. */
static RC read_scalar(struct curve *c, const struct secret *scalar) {
    ASSERT(scalar->len == ENVELOPE_SCALAR_BYTES);
    ENSURE(mbedtls_mpi_read_binary(&c->scalar, scalar->ptr, scalar->len) == 0, NOMEM);
    ENSURE(mbedtls_ecp_check_privkey(&c->group, &c->scalar) == 0, INVALID);
    return OK;
}

/* Computes the public key for the scalar in c. */
static RC make_public(struct curve *c, struct envelope_public *out) {
    ENSURE(mbedtls_ecp_mul(&c->group, &c->point, &c->scalar, &c->group.G, random_mbedtls, NULL) ==
               0,
           CRYPTO);
    size_t len = 0;
    ENSURE(mbedtls_ecp_point_write_binary(&c->group, &c->point, MBEDTLS_ECP_PF_UNCOMPRESSED, &len,
                                          out->sec1, sizeof(out->sec1)) == 0,
           CRYPTO);
    ENSURE(len == sizeof(out->sec1), CRYPTO);
    return OK;
}

static RC generate(struct envelope_key *key) {
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c));
    ENSURE(mbedtls_ecp_gen_privkey(&c.group, &c.scalar, random_mbedtls, NULL) == 0, CRYPTO);
    ENSURE(mbedtls_mpi_write_binary(&c.scalar, key->scalar.ptr, key->scalar.len) == 0, CRYPTO);
    return make_public(&c, &key->public_key);
}

RC envelope_key_init(struct envelope_key *key) {
    *key = (struct envelope_key){ 0 };
    TRY(secret_init(&key->scalar, ENVELOPE_SCALAR_BYTES));
    struct rc rc = generate(key);
    if (rc.err != E_OK) {
        envelope_key_close(key);
    }
    return rc;
}

static RC publish(struct envelope_key *key) {
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c));
    TRY(read_scalar(&c, &key->scalar));
    return make_public(&c, &key->public_key);
}

RC envelope_key_from_scalar(struct envelope_key *key,
                            const uint8_t scalar[static ENVELOPE_SCALAR_BYTES]) {
    *key = (struct envelope_key){ 0 };
    TRY(secret_init(&key->scalar, ENVELOPE_SCALAR_BYTES));
    memcpy(key->scalar.ptr, scalar, ENVELOPE_SCALAR_BYTES);
    struct rc rc = publish(key);
    if (rc.err != E_OK) {
        envelope_key_close(key);
    }
    return rc;
}

void envelope_key_close(struct envelope_key *key) {
    secret_close(&key->scalar);
    *key = (struct envelope_key){ 0 };
}

/* The x coordinate keeps its leading zeros. */
RC envelope_agree(const struct envelope_key *own, const struct envelope_public *peer,
                  uint8_t shared[static ENVELOPE_SCALAR_BYTES]) {
    AUTO(curve_close) struct curve c;
    TRY(curve_init(&c));
    TRY(read_scalar(&c, &own->scalar));
    TRY(read_point(&c, peer->sec1));
    ENSURE(mbedtls_ecdh_compute_shared(&c.group, &c.shared_x, &c.point, &c.scalar, random_mbedtls,
                                       NULL) == 0,
           CRYPTO);
    ENSURE(mbedtls_mpi_write_binary(&c.shared_x, shared, ENVELOPE_SCALAR_BYTES) == 0, CRYPTO);
    return OK;
}
