/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a CiphertextForRecipient. See recipient.h.
 *
 * Clients parse only the encoding that AWS KMS produces, which is BER and not DER. AWS's own parser, in the Nitro
 * Enclaves SDK for C, requires an indefinite length (0x80) for the outer values, and a definite one for the others. */
#include "aws_kms/recipient.h"

#include <psa/crypto.h>

#include "attestation/attestation.h"
#include "crypto/sha256.h"

#define CONTENT_KEY_BYTES 32u
#define BLOCK_BYTES ((size_t)16)
#define RSA_BITS_MIN 2048u
#define RSA_BITS_MAX 4096u
#define OAEP_SHA256 PSA_ALG_RSA_OAEP(PSA_ALG_SHA_256)

#define TAG_BIT_STRING 0x03
#define TAG_OCTET_STRING 0x04
#define TAG_SEQUENCE 0x30
#define TAG_SET 0x31
/* The tag and length of a value with 256 to 65,535 bytes. */
#define LONG_HEADER_BYTES 4u
#define SPKI_HEADER_BYTES 24u

#define OID_PKCS1(last) "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01" last
#define OID_PKCS7(last) "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07" last
#define OID_NIST(last) "\x06\x09\x60\x86\x48\x01\x65\x03\x04" last
#define ALGORITHM_RSA "\x30\x0d" OID_PKCS1("\x01") "\x05\x00"
#define ALGORITHM_SHA256 "\x30\x0d" OID_NIST("\x02\x01") "\x05\x00"
#define ALGORITHM_MGF1 "\x30\x1a" OID_PKCS1("\x08") ALGORITHM_SHA256
#define ALGORITHM_OAEP \
    "\x30\x3c" OID_PKCS1("\x07") "\x30\x2f\xa0\x0f" ALGORITHM_SHA256 "\xa1\x1c" ALGORITHM_MGF1

struct aws_recipient {
    uint8_t key_id[SHA256_BYTES];
    uint8_t content_key[CONTENT_KEY_BYTES];
    uint8_t encrypted_key[RSA_BITS_MAX / 8];
    size_t encrypted_key_len;
};

static RC write_header(struct writer *w, uint8_t tag, size_t len) {
    ENSURE(len <= UINT16_MAX, TOO_BIG);
    TRY(write_u8(w, tag));
    if (len > UINT8_MAX) {
        TRY(write_u8(w, 0x82));
        return write_u16(w, (uint16_t)len);
    }
    TRY(len >= 0x80 ? write_u8(w, 0x81) : OK);
    return write_u8(w, (uint8_t)len);
}

static void destroy_key(const psa_key_id_t *key) {
    (void)psa_destroy_key(*key);
}

static psa_status_t import_key(psa_key_type_t type, psa_algorithm_t algorithm, struct span bytes,
                               psa_key_id_t *out) {
    psa_key_attributes_t attributes = psa_key_attributes_init();
    psa_set_key_type(&attributes, type);
    psa_set_key_algorithm(&attributes, algorithm);
    psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_ENCRYPT);
    return psa_import_key(&attributes, bytes.ptr, bytes.len, out);
}

/* Finds the RSAPublicKey in a SubjectPublicKeyInfo. In DER, the total length determines the bytes before it. */
static RC find_rsa_key(struct span spki, struct span *out) {
    uint8_t bytes[SPKI_HEADER_BYTES] = { 0 };
    struct writer header = { bytes, 0, sizeof(bytes) };
    ENSURE(spki.len > SPKI_HEADER_BYTES + RSA_BITS_MIN / 8, MALFORMED);
    *out = (struct span){ spki.ptr + SPKI_HEADER_BYTES, spki.len - SPKI_HEADER_BYTES };
    TRY(write_header(&header, TAG_SEQUENCE, spki.len - LONG_HEADER_BYTES));
    TRY(write_span(&header, SPAN_LIT(ALGORITHM_RSA)));
    TRY(write_header(&header, TAG_BIT_STRING, out->len + 1));
    TRY(write_u8(&header, 0));
    return span_has_prefix(spki, writer_span(&header)) ? OK : ERR(MALFORMED);
}

static RC encrypt_content_key(struct aws_recipient *r, struct span spki) {
    struct span der = SPAN_EMPTY;
    TRY(find_rsa_key(spki, &der));
    AUTO(destroy_key) psa_key_id_t key = PSA_KEY_ID_NULL;
    psa_status_t status = import_key(PSA_KEY_TYPE_RSA_PUBLIC_KEY, OAEP_SHA256, der, &key);
    if (status == PSA_SUCCESS) { /* A key above RSA_BITS_MAX does not fit the buffer. */
        status = psa_asymmetric_encrypt(key, OAEP_SHA256, r->content_key, CONTENT_KEY_BYTES, NULL,
                                        0, r->encrypted_key, sizeof(r->encrypted_key),
                                        &r->encrypted_key_len);
    }
    ENSURE(status != PSA_ERROR_INSUFFICIENT_MEMORY, NOMEM);
    ENSURE(status == PSA_SUCCESS && r->encrypted_key_len >= RSA_BITS_MIN / 8, MALFORMED);
    return sha256(spki, r->key_id);
}

RC aws_recipient_make(struct span document, struct arena *arena, const struct aws_recipient **out,
                      struct status *why) {
    struct attestation_document fields = { 0 };
    TRY(attestation_parse(document, &fields, why));
    struct aws_recipient *r = arena_take(arena, sizeof(*r));
    ENSURE(r != NULL, NOMEM);
    ENSURE(psa_crypto_init() == PSA_SUCCESS, CRYPTO); /* With mbedTLS 2.28, mbed_init does not. */
    ENSURE(psa_generate_random(r->content_key, CONTENT_KEY_BYTES) == PSA_SUCCESS, CRYPTO);
    const struct rc rc = encrypt_content_key(r, fields.public_key);
    if (rc.err == E_MALFORMED) {
        return FAIL(why, MALFORMED,
                    "the document's public_key must be an RSA key of %u to %u bits, as a "
                    "SubjectPublicKeyInfo in DER",
                    RSA_BITS_MIN, RSA_BITS_MAX);
    }
    TRY(rc);
    *out = r;
    return OK;
}

/* SET { KeyTransRecipientInfo { version 2, [0] subjectKeyIdentifier, algorithm, encryptedKey } } */
static RC write_recipient_infos(struct writer *w, const struct aws_recipient *r) {
    const struct span start = SPAN_LIT("\x02\x01\x02\x80\x20");
    const struct span algorithm = SPAN_LIT(ALGORITHM_OAEP);
    const size_t len =
        start.len + SHA256_BYTES + algorithm.len + LONG_HEADER_BYTES + r->encrypted_key_len;
    TRY(write_header(w, TAG_SET, LONG_HEADER_BYTES + len));
    TRY(write_header(w, TAG_SEQUENCE, len));
    TRY(write_span(w, start));
    TRY(write_span(w, (struct span){ r->key_id, SHA256_BYTES }));
    TRY(write_span(w, algorithm));
    TRY(write_header(w, TAG_OCTET_STRING, r->encrypted_key_len));
    return write_span(w, (struct span){ r->encrypted_key, r->encrypted_key_len });
}

/* `encrypted` begins with the IV. */
static RC write_envelope(struct writer *w, const struct aws_recipient *r, struct span encrypted) {
    /* ContentInfo { envelopedData, [0] { EnvelopedData { version 2, */
    TRY(write_span(w, SPAN_LIT("\x30\x80" OID_PKCS7("\x03") "\xa0\x80\x30\x80\x02\x01\x02")));
    TRY(write_recipient_infos(w, r));
    /* EncryptedContentInfo { data, { aes256-CBC, IV }, [0] { the ciphertext */
    TRY(write_span(w, SPAN_LIT("\x30\x80" OID_PKCS7("\x01") "\x30\x1d" OID_NIST("\x01\x2a"))));
    TRY(write_header(w, TAG_OCTET_STRING, BLOCK_BYTES));
    TRY(write_span(w, (struct span){ encrypted.ptr, BLOCK_BYTES }));
    TRY(write_span(w, SPAN_LIT("\xa0\x80")));
    TRY(write_header(w, TAG_OCTET_STRING, encrypted.len - BLOCK_BYTES));
    TRY(write_span(w, (struct span){ encrypted.ptr + BLOCK_BYTES, encrypted.len - BLOCK_BYTES }));
    /* Two zeros close each of the five values of indefinite length. */
    return write_span(w, SPAN_LIT("\0\0\0\0\0\0\0\0\0\0"));
}

RC aws_recipient_encrypt(const struct aws_recipient *recipient, struct span plaintext,
                         struct arena *arena, struct span *out) {
    const size_t bytes = plaintext.len + AWS_RECIPIENT_OVERHEAD_BYTES_MAX;
    struct writer encrypted = { arena_take(arena, bytes), 0, bytes };
    struct writer w = { arena_take(arena, bytes), 0, bytes };
    ENSURE(encrypted.ptr != NULL && w.ptr != NULL, NOMEM);
    const struct span content_key = { recipient->content_key, CONTENT_KEY_BYTES };
    AUTO(destroy_key) psa_key_id_t key = PSA_KEY_ID_NULL;
    ENSURE(import_key(PSA_KEY_TYPE_AES, PSA_ALG_CBC_PKCS7, content_key, &key) == PSA_SUCCESS,
           CRYPTO);
    const psa_status_t status = psa_cipher_encrypt(
        key, PSA_ALG_CBC_PKCS7, plaintext.ptr, plaintext.len, encrypted.ptr, bytes, &encrypted.len);
    ENSURE(status == PSA_SUCCESS && encrypted.len > BLOCK_BYTES, CRYPTO);
    TRY(write_envelope(&w, recipient, writer_span(&encrypted)));
    *out = writer_span(&w);
    return OK;
}
