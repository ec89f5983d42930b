/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 and P-384 on top of nettle's hogweed. See curves.h.
 *
 * GMP's integers (mpz_t) drop leading zeros, so their timing depends on the value. They hold only
 * public values here. Private keys and shared points are copied as arrays of limbs of fixed size. */
#include "crypto/curves.h"

#include <nettle/bignum.h>
#include <nettle/ecc-curve.h>
#include <nettle/ecdsa.h>
#include <nettle/hmac.h>

#include "base/secret.h"
#include "crypto/random.h"
#include "crypto/scratch.h"

#define SIGNATURE_BYTES_MAX(number_bytes) (2 * (number_bytes) + 8)
#define POINT_UNCOMPRESSED 0x04
#define DER_SEQUENCE 0x30
#define DER_INTEGER 0x02

_Static_assert(GMP_NAIL_BITS == 0, "every bit of a limb is used");

const uint8_t curves_p256_order[CURVES_KEY_BYTES] = {
    0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
    0xbc, 0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51,
};

static const uint8_t p384_order[CURVES_P384_KEY_BYTES] = {
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xc7, 0x63, 0x4d, 0x81, 0xf4, 0x37, 0x2d, 0xdf,
    0x58, 0x1a, 0x0d, 0xb2, 0x48, 0xb0, 0xa7, 0x7a, 0xec, 0xec, 0x19, 0x6a, 0xcc, 0xc5, 0x29, 0x73,
};

/* The key is below the order if subtracting the order borrows. */
static bool is_key(struct span key, const uint8_t *order) {
    uint32_t borrow = 0;
    for (size_t i = key.len; i > 0; i--) {
        borrow = ((uint32_t)key.ptr[i - 1] - order[i - 1] - borrow) >> 31;
    }
    return borrow == 1 && !span_is_zero(key);
}

bool curves_p256_is_key(const uint8_t key[static CURVES_KEY_BYTES]) {
    return is_key((struct span){ key, CURVES_KEY_BYTES }, curves_p256_order);
}

bool curves_p384_is_key(const uint8_t key[static CURVES_P384_KEY_BYTES]) {
    return is_key((struct span){ key, CURVES_P384_KEY_BYTES }, p384_order);
}

/* The static functions below allocate from the caller's scratch. */

static void load_key(struct ecc_scalar *out, const struct ecc_curve *curve, const uint8_t *key) {
    const size_t len = ecc_bit_size(curve) / 8;
    ecc_scalar_init(out, curve);
    memset(out->p, 0, len);
    for (size_t i = 0; i < len; i++) {
        mp_limb_t byte = key[len - 1 - i];
        out->p[i / sizeof(mp_limb_t)] |= byte << (8 * (i % sizeof(mp_limb_t)));
    }
}

static void store_coordinate(const mp_limb_t *limbs, uint8_t *out, size_t len) {
    for (size_t i = 0; i < len; i++) {
        out[len - 1 - i] = (uint8_t)(limbs[i / sizeof(mp_limb_t)] >> (8 * (i % sizeof(mp_limb_t))));
    }
}

/* Returns false unless the bytes are an uncompressed point on the curve. */
static bool load_point(struct ecc_point *out, const struct ecc_curve *curve, const uint8_t *point) {
    const size_t len = ecc_bit_size(curve) / 8;
    mpz_t x = { 0 };
    mpz_t y = { 0 };
    nettle_mpz_init_set_str_256_u(x, len, point + 1);
    nettle_mpz_init_set_str_256_u(y, len, point + 1 + len);
    ecc_point_init(out, curve);
    return point[0] == POINT_UNCOMPRESSED && ecc_point_set(out, x, y) == 1;
}

static RC multiply(const struct ecc_curve *curve, const uint8_t *key, const uint8_t *point,
                   uint8_t *out) {
    const size_t len = ecc_bit_size(curve) / 8;
    AUTO(scratch_close) struct scratch scratch = { 0 };
    struct ecc_scalar factor = { 0 };
    struct ecc_point product = { 0 };
    scratch_init(&scratch);
    load_key(&factor, curve, key);
    ecc_point_init(&product, curve);
    if (point == NULL) {
        ecc_point_mul_g(&product, &factor);
    } else {
        struct ecc_point peer = { 0 };
        ENSURE(load_point(&peer, curve, point), CRYPTO);
        ecc_point_mul(&product, &factor, &peer);
    }
    out[0] = POINT_UNCOMPRESSED;
    store_coordinate(product.p, out + 1, len);
    store_coordinate(product.p + len / sizeof(mp_limb_t), out + 1 + len, len);
    return OK;
}

RC curves_p256_multiply(const uint8_t key[static CURVES_KEY_BYTES], const uint8_t *point,
                        uint8_t out[static CURVES_P256_POINT_BYTES]) {
    return multiply(nettle_get_secp_256r1(), key, point, out);
}

RC curves_p384_multiply(const uint8_t key[static CURVES_P384_KEY_BYTES], const uint8_t *point,
                        uint8_t out[static CURVES_P384_POINT_BYTES]) {
    return multiply(nettle_get_secp_384r1(), key, point, out);
}

static size_t write_integer(const mpz_t number, uint8_t *out) {
    size_t len = nettle_mpz_sizeinbase_256_s(number);
    ASSERT(len <= CURVES_P384_KEY_BYTES + 1);
    out[0] = DER_INTEGER;
    out[1] = (uint8_t)len;
    nettle_mpz_get_str_256(len, out + 2, number);
    return 2 + len;
}

/* Writes the DER of a signature, and returns its length. out has SIGNATURE_BYTES_MAX for its curve. */
static size_t write_signature(const struct dsa_signature *signature, uint8_t *out) {
    size_t len = write_integer(signature->r, out + 2);
    len += write_integer(signature->s, out + 2 + len);
    out[0] = DER_SEQUENCE;
    out[1] = (uint8_t)len;
    return 2 + len;
}

static RC read_integer(struct reader *r, size_t number_bytes, mpz_t out) {
    struct span head = SPAN_EMPTY;
    struct span digits = SPAN_EMPTY;
    TRY(read_span(r, 2, &head));
    TRY(read_span(r, head.ptr[1], &digits));
    nettle_mpz_set_str_256_u(out, digits.len, digits.ptr);
    ENSURE(mpz_sizeinbase(out, 256) <= number_bytes, TOO_BIG);
    return OK;
}

/* DER has one encoding for each signature. Encoding the numbers again and comparing therefore checks
 * the tags, lengths, signs, leading zeros and trailing bytes. */
static RC read_signature(struct span der, size_t number_bytes, struct dsa_signature *out) {
    struct reader r = { der.ptr, der.len };
    struct span head = SPAN_EMPTY;
    uint8_t strict[SIGNATURE_BYTES_MAX(CURVES_P384_KEY_BYTES)] = { 0 };
    ENSURE(der.len <= SIGNATURE_BYTES_MAX(number_bytes), TOO_BIG);
    dsa_signature_init(out);
    TRY(read_span(&r, 2, &head));
    TRY(read_integer(&r, number_bytes, out->r));
    TRY(read_integer(&r, number_bytes, out->s));
    ENSURE(span_equal(der, (struct span){ strict, write_signature(out, strict) }), MALFORMED);
    return OK;
}

/* The inputs of a signature's nonce. */
struct nonce {
    const uint8_t *key;
    struct span hash;
    uint8_t random[CURVES_KEY_BYTES];
    uint64_t attempt;
};

static void nonce_close(struct nonce *n) {
    secret_wipe(n, sizeof(*n));
}

/* The nonce is HMAC-SHA256(key, random || attempt || hash). It stays secret, and differs between
 * messages, even if the random bytes are known or repeat. nettle asks again if the result is not
 * below the group's order, so the nonce has no bias. */
static void nonce_cb(void *arg, size_t len, uint8_t *out) {
    struct nonce *n = arg;
    struct hmac_sha256_ctx hmac = { 0 };
    ASSERT(len == SHA256_DIGEST_SIZE);
    n->attempt++;
    hmac_sha256_set_key(&hmac, CURVES_KEY_BYTES, n->key);
    hmac_sha256_update(&hmac, sizeof(n->random), n->random);
    hmac_sha256_update(&hmac, sizeof(n->attempt), (const uint8_t *)&n->attempt);
    if (n->hash.len > 0) {
        hmac_sha256_update(&hmac, n->hash.len, n->hash.ptr);
    }
    hmac_sha256_digest(&hmac, len, out);
    secret_wipe(&hmac, sizeof(hmac));
}

RC curves_p256_sign(const uint8_t key[static CURVES_KEY_BYTES], struct span hash,
                    uint8_t out[static CURVES_P256_SIGNATURE_BYTES_MAX], size_t *len) {
    AUTO(nonce_close) struct nonce nonce = { .key = key, .hash = hash };
    ENSURE(random_bytes(nonce.random, sizeof(nonce.random)).err == E_OK, CRYPTO);
    AUTO(scratch_close) struct scratch scratch = { 0 };
    struct ecc_scalar secret = { 0 };
    struct dsa_signature signature = { 0 };
    scratch_init(&scratch);
    load_key(&secret, nettle_get_secp_256r1(), key);
    dsa_signature_init(&signature);
    ecdsa_sign(&secret, &nonce, nonce_cb, hash.len, hash.ptr, &signature);
    *len = write_signature(&signature, out);
    return OK;
}

static RC verify(const struct ecc_curve *curve, struct span point, struct span hash,
                 struct span signature) {
    const size_t number_bytes = ecc_bit_size(curve) / 8;
    /* A single byte would encode the point at infinity, for which anybody can sign. */
    ENSURE(point.len == 1 + 2 * number_bytes, BAD_AUTH);
    AUTO(scratch_close) struct scratch scratch = { 0 };
    struct ecc_point key = { 0 };
    struct dsa_signature numbers = { 0 };
    scratch_init(&scratch);
    ENSURE(load_point(&key, curve, point.ptr), BAD_AUTH);
    ENSURE(read_signature(signature, number_bytes, &numbers).err == E_OK, BAD_AUTH);
    ENSURE(ecdsa_verify(&key, hash.len, hash.ptr, &numbers) == 1, BAD_AUTH);
    return OK;
}

RC curves_p256_verify(struct span point, struct span hash, struct span signature) {
    return verify(nettle_get_secp_256r1(), point, hash, signature);
}

RC curves_p384_verify(struct span point, struct span hash, struct span signature) {
    return verify(nettle_get_secp_384r1(), point, hash, signature);
}
