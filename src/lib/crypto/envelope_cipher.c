/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts and decrypts envelopes. It is separate from the keys in envelope.c, so that libnovakms can use
 * those without linking nettle and libsodium. */
#include "crypto/aes_gcm.h"
#include "crypto/curves.h"
#include "crypto/envelope_label.h"
#include "crypto/hkdf.h"

#define SALT_BYTES (2 * ENVELOPE_POINT_BYTES + ENVELOPE_NONCE_BYTES)

_Static_assert(ENVELOPE_NONCE_BYTES == AES_GCM_NONCE_BYTES, "GCM's own nonce");
_Static_assert(ENVELOPE_TAG_BYTES == AES_GCM_TAG_BYTES, "one tag length");

/* The x coordinate keeps its leading zeros. */
RC envelope_agree(const struct envelope_key *own, const struct envelope_public *peer,
                  uint8_t shared[static ENVELOPE_SCALAR_BYTES]) {
    ASSERT(own->scalar.len == ENVELOPE_SCALAR_BYTES);
    uint8_t product[CURVES_P384_POINT_BYTES];
    ENSURE(curves_p384_multiply(own->scalar.ptr, peer->sec1, product).err == E_OK, MALFORMED);
    memcpy(shared, product + 1, ENVELOPE_SCALAR_BYTES);
    secret_wipe(product, sizeof(product));
    return OK;
}

static RC make_salt(const struct envelope *e, uint8_t salt[static SALT_BYTES]) {
    struct span low = envelope_public_span(&e->own->public_key);
    struct span high = envelope_public_span(e->peer);
    if (span_compare(low, high) > 0) {
        struct span swap = low;
        low = high;
        high = swap;
    }
    struct writer w = { salt, 0, SALT_BYTES };
    TRY(write_span(&w, low));
    TRY(write_span(&w, high));
    return write_span(&w, (struct span){ e->nonce, ENVELOPE_NONCE_BYTES });
}

static RC derive(const struct envelope *e, const char *label,
                 uint8_t key[static AES_GCM_KEY_BYTES]) {
    uint8_t salt[SALT_BYTES];
    TRY(make_salt(e, salt));
    uint8_t shared[ENVELOPE_SCALAR_BYTES];
    struct rc rc = envelope_agree(e->own, e->peer, shared);
    if (rc.err == E_OK) {
        const struct hkdf in = { { salt, sizeof(salt) },
                                 { shared, sizeof(shared) },
                                 span_str(label) };
        rc = hkdf(&in, key, AES_GCM_KEY_BYTES);
    }
    secret_wipe(shared, sizeof(shared));
    return rc;
}

RC envelope_seal_labeled(const struct envelope *envelope, const char *label, struct span plain,
                         uint8_t *out) {
    ENSURE(plain.len <= ENVELOPE_PLAIN_BYTES_MAX, TOO_BIG);
    uint8_t key[AES_GCM_KEY_BYTES];
    struct rc rc = derive(envelope, label, key);
    if (rc.err == E_OK) {
        const struct aes_gcm gcm = { key, envelope->nonce };
        aes_gcm_seal(&gcm, SPAN_EMPTY, plain, out);
    }
    secret_wipe(key, sizeof(key));
    return rc;
}

RC envelope_open_labeled(const struct envelope *envelope, const char *label, struct span ciphertext,
                         uint8_t *out) {
    ENSURE(ciphertext.len >= ENVELOPE_TAG_BYTES, TRUNCATED);
    ENSURE(ciphertext.len - ENVELOPE_TAG_BYTES <= ENVELOPE_PLAIN_BYTES_MAX, TOO_BIG);
    uint8_t key[AES_GCM_KEY_BYTES];
    struct rc rc = derive(envelope, label, key);
    if (rc.err == E_OK) {
        const struct aes_gcm gcm = { key, envelope->nonce };
        rc = aes_gcm_open(&gcm, SPAN_EMPTY, ciphertext, out);
    }
    secret_wipe(key, sizeof(key));
    return rc;
}

RC envelope_seal(const struct envelope *envelope, struct span plain, uint8_t *out) {
    return envelope_seal_labeled(envelope, ENVELOPE_ODYN_LABEL, plain, out);
}

RC envelope_open(const struct envelope *envelope, struct span ciphertext, uint8_t *out) {
    return envelope_open_labeled(envelope, ENVELOPE_ODYN_LABEL, ciphertext, out);
}
