/* SPDX-License-Identifier: Apache-2.0 */
/* P-256 and X25519 on top of libcrypto and libsodium. See curves.h. This file uses the older EC_KEY
 * API, because EVP_PKEY rebuilds the curve for each key, which takes as long as signing. */
#define OPENSSL_API_COMPAT 10101
#include "accel/curves.h"

#include <errno.h>
#include <stdatomic.h>

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/obj_mac.h>
#include <sodium.h>

#include "base/secret.h"

/* The libcrypto objects of one operation. Freeing them wipes the keys. */
struct held {
    EC_KEY *key;
    EC_POINT *product;
};

static void held_close(struct held *h) {
    EC_KEY_free(h->key);
    EC_POINT_clear_free(h->product);
    ERR_clear_error(); /* Otherwise libcurl would report these errors as its own. */
}

RC accel_x25519_multiply(const uint8_t key[static ACCEL_KEY_BYTES], const uint8_t *point,
                         uint8_t out[static ACCEL_KEY_BYTES]) {
    ENSURE(sodium_init() >= 0, CRYPTO);
    uint8_t product[ACCEL_KEY_BYTES]; /* libsodium writes its output before it reads the point. */
    int ret = point == NULL ? crypto_scalarmult_curve25519_base(product, key)
                            : crypto_scalarmult_curve25519(product, key, point);
    if (ret == 0) {
        memcpy(out, product, sizeof(product));
    }
    secret_wipe(product, sizeof(product));
    ENSURE(ret == 0, CRYPTO);
    return OK;
}

/* Creates the group on first use and keeps it. Returns NULL without memory; the next call
 * retries. */
static const EC_GROUP *p256(void) {
    static _Atomic(EC_GROUP *) kept;
    if (atomic_load(&kept) == NULL) {
        EC_GROUP *none = NULL;
        EC_GROUP *made = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
        if (!atomic_compare_exchange_strong(&kept, &none, made)) {
            EC_GROUP_free(made);
        }
    }
    return atomic_load(&kept);
}

/* key may be NULL. */
static RC begin_p256(struct held *h, const uint8_t *key) {
    h->key = EC_KEY_new();
    ENSURE(h->key != NULL && p256() != NULL && EC_KEY_set_group(h->key, p256()) == 1, CRYPTO);
    if (key == NULL) {
        return OK;
    }
    /* Unlike EC_KEY_oct2priv, this marks the number as a secret and gives it a fixed width. */
    BIGNUM *number = BN_bin2bn(key, ACCEL_KEY_BYTES, NULL);
    bool is_set = number != NULL && EC_KEY_set_private_key(h->key, number) == 1;
    BN_clear_free(number);
    ENSURE(is_set, CRYPTO);
    return OK;
}

RC accel_p256_multiply(const uint8_t key[static ACCEL_KEY_BYTES], const uint8_t *point,
                       uint8_t out[static ACCEL_P256_POINT_BYTES]) {
    AUTO(held_close) struct held h = { 0 };
    TRY(begin_p256(&h, key));
    const BIGNUM *factor = EC_KEY_get0_private_key(h.key);
    h.product = EC_POINT_new(p256());
    ENSURE(factor != NULL && h.product != NULL, CRYPTO);
    if (point == NULL) {
        ENSURE(EC_POINT_mul(p256(), h.product, factor, NULL, NULL, NULL) == 1, CRYPTO);
    } else {
        ENSURE(EC_KEY_oct2key(h.key, point, ACCEL_P256_POINT_BYTES, NULL) == 1, CRYPTO);
        const EC_POINT *peer = EC_KEY_get0_public_key(h.key);
        ENSURE(peer != NULL, CRYPTO);
        ENSURE(EC_POINT_mul(p256(), h.product, NULL, peer, factor, NULL) == 1, CRYPTO);
    }
    size_t len = EC_POINT_point2oct(p256(), h.product, POINT_CONVERSION_UNCOMPRESSED, out,
                                    ACCEL_P256_POINT_BYTES, NULL);
    ENSURE(len == ACCEL_P256_POINT_BYTES, CRYPTO);
    return OK;
}

/* ECDSA uses only the start of a longer hash. */
static int used_len(struct span hash) {
    return hash.len < ACCEL_KEY_BYTES ? (int)hash.len : ACCEL_KEY_BYTES;
}

RC accel_p256_sign(const uint8_t key[static ACCEL_KEY_BYTES], struct span hash,
                   uint8_t out[static ACCEL_P256_SIGNATURE_BYTES_MAX], size_t *len) {
    AUTO(held_close) struct held h = { 0 };
    unsigned written = 0;
    TRY(begin_p256(&h, key));
    ENSURE(ECDSA_sign(0, hash.ptr, used_len(hash), out, &written, h.key) == 1, CRYPTO);
    /* If an allocation fails while it encodes the DER, ECDSA_sign returns 1 and a length of -1. */
    ENSURE(written > 0 && written <= ACCEL_P256_SIGNATURE_BYTES_MAX, CRYPTO);
    *len = written;
    return OK;
}

RC accel_p256_verify(struct span point, struct span hash, struct span signature) {
    AUTO(held_close) struct held h = { 0 };
    /* A single byte would encode the point at infinity, for which anybody can sign. */
    ENSURE(point.len == ACCEL_P256_POINT_BYTES, BAD_AUTH);
    ENSURE(signature.len <= ACCEL_P256_SIGNATURE_BYTES_MAX, BAD_AUTH);
    TRY(begin_p256(&h, NULL));
    /* libcrypto returns the same values for malformed input and for a failed allocation, and its error
     * queue needs memory itself. Only errno tells them apart. Either way the signature is rejected. */
    errno = 0;
    if (EC_KEY_oct2key(h.key, point.ptr, point.len, NULL) == 1 &&
        ECDSA_verify(0, hash.ptr, used_len(hash), signature.ptr, (int)signature.len, h.key) == 1) {
        return OK;
    }
    return errno == ENOMEM ? ERR(CRYPTO) : ERR(BAD_AUTH);
}
