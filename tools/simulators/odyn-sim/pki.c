/* SPDX-License-Identifier: Apache-2.0 */
/* Keys, signatures and certificates for simulated attestation documents. See pki.h. */
#include "pki.h"

#include <time.h>

#include <nettle/bignum.h>
#include <nettle/ecc-curve.h>
#include <nettle/ecdsa.h>
#include <nettle/sha2.h>

#define ORDER_HEX                                      \
    "ffffffffffffffffffffffffffffffffffffffffffffffff" \
    "c7634d81f4372ddf581a0db248b0a77aecec196accc52973"

enum tag {
    INTEGER = 0x02,
    BIT_STRING = 0x03,
    OCTET_STRING = 0x04,
    UTF8_STRING = 0x0c,
    UTC_TIME = 0x17,
    SEQUENCE = 0x30,
    SET = 0x31,
    EXTENSIONS = 0xa3,
};

/* Complete DER elements. */
#define VERSION_3 "\xa0\x03\x02\x01\x02"
#define DER_TRUE "\x01\x01\xff"
#define ECDSA_WITH_SHA384 "\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x03"
#define EC_KEY_ON_P384 "\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x22"
#define COMMON_NAME "\x06\x03\x55\x04\x03"
#define KEY_USAGE "\x06\x03\x55\x1d\x0f"
#define BASIC_CONSTRAINTS "\x06\x03\x55\x1d\x13"

/* ---- Keys and signatures ---- */

static void hash(struct span first, struct span second, uint8_t out[static PKI_NUMBER_BYTES]) {
    struct sha384_ctx sha = { 0 };
    sha384_init(&sha);
    sha384_update(&sha, first.len, first.ptr);
    if (second.len > 0) {
        sha384_update(&sha, second.len, second.ptr);
    }
    sha384_digest(&sha, PKI_NUMBER_BYTES, out);
}

static void load_scalar(const struct pki_key *key, struct ecc_scalar *out) {
    mpz_t number = { 0 };
    nettle_mpz_init_set_str_256_u(number, PKI_NUMBER_BYTES, key->scalar);
    ecc_scalar_init(out, nettle_get_secp_384r1());
    const int is_valid = ecc_scalar_set(out, number);
    ASSERT(is_valid); /* One hash in 2^190 is not below the order. */
    mpz_clear(number);
}

void pki_key_from_seed(struct pki_key *out, struct span seed) {
    struct ecc_scalar scalar = { 0 };
    struct ecc_point point = { 0 };
    mpz_t x = { 0 };
    mpz_t y = { 0 };
    hash(seed, SPAN_EMPTY, out->scalar);
    load_scalar(out, &scalar);
    ecc_point_init(&point, nettle_get_secp_384r1());
    ecc_point_mul_g(&point, &scalar);
    mpz_inits(x, y, NULL);
    ecc_point_get(&point, x, y);
    out->point[0] = 0x04;
    nettle_mpz_get_str_256(PKI_NUMBER_BYTES, out->point + 1, x);
    nettle_mpz_get_str_256(PKI_NUMBER_BYTES, out->point + 1 + PKI_NUMBER_BYTES, y);
    mpz_clears(x, y, NULL);
    ecc_point_clear(&point);
    ecc_scalar_clear(&scalar);
}

/* Each nonce is the hash of the one before. */
static void nonce_cb(void *state, size_t len, uint8_t *out) {
    ASSERT(len == PKI_NUMBER_BYTES);
    hash((struct span){ state, len }, SPAN_EMPTY, out);
    memcpy(state, out, len);
}

void pki_sign(const struct pki_key *key, struct span message,
              uint8_t out[static PKI_SIGNATURE_BYTES]) {
    uint8_t digest[PKI_NUMBER_BYTES];
    uint8_t state[PKI_NUMBER_BYTES];
    struct ecc_scalar scalar = { 0 };
    struct dsa_signature signature = { 0 };
    hash(message, SPAN_EMPTY, digest);
    hash((struct span){ key->scalar, sizeof(key->scalar) }, message, state);
    load_scalar(key, &scalar);
    dsa_signature_init(&signature);
    ecdsa_sign(&scalar, state, nonce_cb, sizeof(digest), digest, &signature);
    nettle_mpz_get_str_256(PKI_NUMBER_BYTES, out, signature.r);
    nettle_mpz_get_str_256(PKI_NUMBER_BYTES, out + PKI_NUMBER_BYTES, signature.s);
    dsa_signature_clear(&signature);
    ecc_scalar_clear(&scalar);
}

void pki_negate_s(uint8_t signature[static PKI_SIGNATURE_BYTES]) {
    mpz_t order = { 0 };
    mpz_t s = { 0 };
    (void)mpz_init_set_str(order, ORDER_HEX, 16);
    nettle_mpz_init_set_str_256_u(s, PKI_NUMBER_BYTES, signature + PKI_NUMBER_BYTES);
    mpz_sub(s, order, s);
    nettle_mpz_get_str_256(PKI_NUMBER_BYTES, signature + PKI_NUMBER_BYTES, s);
    mpz_clears(order, s, NULL);
}

/* ---- DER ---- */

/* Makes everything from offset `start` on the content of one element. */
static RC wrap(struct writer *w, size_t start, enum tag tag) {
    const size_t len = w->len - start;
    uint8_t bytes[4];
    struct writer head = { bytes, 0, sizeof(bytes) };
    TRY(write_u8(&head, (uint8_t)tag));
    if (len > UINT8_MAX) {
        TRY(write_u8(&head, 0x82));
        TRY(write_u16(&head, (uint16_t)len));
    } else {
        TRY(len >= 0x80 ? write_u8(&head, 0x81) : OK);
        TRY(write_u8(&head, (uint8_t)len));
    }
    TRY(write_span(w, writer_span(&head)));
    memmove(w->ptr + start + head.len, w->ptr + start, len);
    memcpy(w->ptr + start, bytes, head.len);
    return OK;
}

static RC write_element(struct writer *w, enum tag tag, struct span content) {
    const size_t start = w->len;
    TRY(write_span(w, content));
    return wrap(w, start, tag);
}

static RC write_integer(struct writer *w, const uint8_t *digits, size_t len) {
    const size_t start = w->len;
    size_t first = 0;
    while (first + 1 < len && digits[first] == 0) {
        first++;
    }
    TRY(digits[first] >= 0x80 ? write_u8(w, 0) : OK);
    TRY(write_span(w, (struct span){ digits + first, len - first }));
    return wrap(w, start, INTEGER);
}

/* ---- Certificates ---- */

static RC write_name(struct writer *w, const char *common_name) {
    const size_t start = w->len;
    TRY(write_span(w, SPAN_LIT(COMMON_NAME)));
    TRY(write_element(w, UTF8_STRING, span_str(common_name)));
    TRY(wrap(w, start, SEQUENCE));
    TRY(wrap(w, start, SET));
    return wrap(w, start, SEQUENCE);
}

static RC write_time(struct writer *w, uint64_t unix_s) {
    const time_t when = (time_t)unix_s;
    struct tm parts = { 0 };
    char text[32];
    ENSURE(gmtime_r(&when, &parts) != NULL, TOO_BIG);
    ENSURE(strftime(text, sizeof(text), "%Y%m%d%H%M%SZ", &parts) > 2, TOO_BIG);
    return write_element(w, UTC_TIME, span_str(text + 2)); /* Without the century. */
}

static RC write_public_key(struct writer *w, const struct pki_key *key) {
    const size_t start = w->len;
    TRY(write_span(w, SPAN_LIT(EC_KEY_ON_P384)));
    const size_t bits = w->len;
    TRY(write_u8(w, 0));
    TRY(write_span(w, (struct span){ key->point, sizeof(key->point) }));
    TRY(wrap(w, bits, BIT_STRING));
    return wrap(w, start, SEQUENCE);
}

static RC write_constraints(struct writer *w, const struct pki_certificate *c) {
    const size_t start = w->len;
    TRY(write_span(w, SPAN_LIT(BASIC_CONSTRAINTS DER_TRUE)));
    const size_t value = w->len;
    TRY(c->is_ca ? write_span(w, SPAN_LIT(DER_TRUE)) : OK);
    TRY(c->has_path_len ? write_integer(w, &c->path_len, 1) : OK);
    TRY(wrap(w, value, SEQUENCE));
    TRY(wrap(w, value, OCTET_STRING));
    return wrap(w, start, SEQUENCE);
}

/* As in AWS's chain, it is critical only in a CA. */
static RC write_key_usage(struct writer *w, const struct pki_certificate *c) {
    const size_t start = w->len;
    const uint8_t bits[] = { (uint8_t)__builtin_ctz(c->key_usage), c->key_usage };
    TRY(write_span(w, SPAN_LIT(KEY_USAGE)));
    TRY(c->is_ca ? write_span(w, SPAN_LIT(DER_TRUE)) : OK);
    const size_t value = w->len;
    TRY(write_element(w, BIT_STRING, (struct span){ bits, sizeof(bits) }));
    TRY(wrap(w, value, OCTET_STRING));
    return wrap(w, start, SEQUENCE);
}

static RC write_extensions(struct writer *w, const struct pki_certificate *c) {
    const size_t start = w->len;
    TRY(write_constraints(w, c));
    TRY(c->key_usage != 0 ? write_key_usage(w, c) : OK);
    TRY(write_span(w, c->extension));
    TRY(wrap(w, start, SEQUENCE));
    return wrap(w, start, EXTENSIONS);
}

static RC write_signed_part(struct writer *w, const struct pki_certificate *c) {
    const size_t start = w->len;
    TRY(write_span(w, SPAN_LIT(VERSION_3)));
    TRY(write_integer(w, c->key->point + 1, 16)); /* The serial number. */
    TRY(write_span(w, SPAN_LIT(ECDSA_WITH_SHA384)));
    TRY(write_name(w, c->issuer));
    const size_t validity = w->len;
    TRY(write_time(w, c->not_before_unix_s));
    TRY(write_time(w, c->not_after_unix_s));
    TRY(wrap(w, validity, SEQUENCE));
    TRY(write_name(w, c->subject));
    TRY(write_public_key(w, c->key));
    TRY(write_extensions(w, c));
    return wrap(w, start, SEQUENCE);
}

RC pki_write_certificate(const struct pki_certificate *certificate, struct writer *w) {
    const size_t start = w->len;
    uint8_t signature[PKI_SIGNATURE_BYTES];
    TRY(write_signed_part(w, certificate));
    pki_sign(certificate->signer, (struct span){ w->ptr + start, w->len - start }, signature);
    TRY(write_span(w, SPAN_LIT(ECDSA_WITH_SHA384)));
    const size_t bits = w->len;
    TRY(write_u8(w, 0));
    const size_t numbers = w->len;
    TRY(write_integer(w, signature, PKI_NUMBER_BYTES));
    TRY(write_integer(w, signature + PKI_NUMBER_BYTES, PKI_NUMBER_BYTES));
    TRY(wrap(w, numbers, SEQUENCE));
    TRY(wrap(w, bits, BIT_STRING));
    return wrap(w, start, SEQUENCE);
}
