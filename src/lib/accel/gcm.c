/* SPDX-License-Identifier: Apache-2.0 */
/* The wrappers for mbedTLS's GCM functions (accel.h). Because all of them are replaced, mbedTLS
 * never looks inside a GCM context, and this file stores a struct aes_gcm_key in it. */
#include <stdalign.h>

#include "accel/accel.h"
#include "crypto/aes_gcm.h"

_Static_assert(sizeof(struct aes_gcm_key) <= sizeof(mbedtls_gcm_context), "it fits");
_Static_assert(alignof(struct aes_gcm_key) <= alignof(mbedtls_gcm_context), "it is aligned");

static struct aes_gcm_key *key_of(mbedtls_gcm_context *ctx) {
    return (struct aes_gcm_key *)(void *)ctx;
}

void accel_gcm_init(mbedtls_gcm_context *ctx) {
    memset(ctx, 0, sizeof(*ctx));
}

void accel_gcm_free(mbedtls_gcm_context *ctx) {
    if (ctx != NULL) {
        aes_gcm_key_close(key_of(ctx));
    }
}

int accel_gcm_setkey(mbedtls_gcm_context *ctx, mbedtls_cipher_id_t id, const unsigned char *bytes,
                     unsigned bits) {
    aes_gcm_key_close(key_of(ctx));
    if (id != MBEDTLS_CIPHER_ID_AES || (bits != 128 && bits != 256)) {
        return MBEDTLS_ERR_GCM_BAD_INPUT;
    }
    struct rc rc = aes_gcm_key_init(key_of(ctx), (struct span){ bytes, bits / 8 });
    return rc.err == E_OK ? 0 : MBEDTLS_ERR_CIPHER_ALLOC_FAILED;
}

/* Returns false if the arguments are not those of a TLS record. */
static bool prepare(mbedtls_gcm_context *ctx, struct aes_gcm_message *m, size_t iv_len,
                    size_t tag_len) {
    static uint8_t unused; /* mbedTLS accepts NULL for an empty message, and libsodium does not. */
    if (m->in.len == 0) {
        m->out = &unused;
    }
    if (key_of(ctx)->state == NULL || iv_len != AES_GCM_NONCE_BYTES ||
        tag_len != AES_GCM_TAG_BYTES || m->in.len > UINT32_MAX || m->out == NULL) {
        return false;
    }
    if (m->in.ptr != m->out && m->in.len > 0) {
        memmove(m->out, m->in.ptr, m->in.len); /* mbedTLS allows a partial overlap. */
    }
    m->in.ptr = m->out;
    return true;
}

/* NOLINTBEGIN(readability-function-size,readability-non-const-parameter): mbedTLS's parameters. */

int accel_gcm_crypt_and_tag(mbedtls_gcm_context *ctx, int mode, size_t len, const unsigned char *iv,
                            size_t iv_len, const unsigned char *aad, size_t aad_len,
                            const unsigned char *in, unsigned char *out, size_t tag_len,
                            unsigned char *tag) {
    struct aes_gcm_message m = { iv, { aad, aad_len }, { in, len }, out };
    if (mode != MBEDTLS_GCM_ENCRYPT || !prepare(ctx, &m, iv_len, tag_len)) {
        return MBEDTLS_ERR_GCM_BAD_INPUT;
    }
    aes_gcm_key_seal(key_of(ctx), &m, tag);
    return 0;
}

int accel_gcm_auth_decrypt(mbedtls_gcm_context *ctx, size_t len, const unsigned char *iv,
                           size_t iv_len, const unsigned char *aad, size_t aad_len,
                           const unsigned char *tag, size_t tag_len, const unsigned char *in,
                           unsigned char *out) {
    struct aes_gcm_message m = { iv, { aad, aad_len }, { in, len }, out };
    if (!prepare(ctx, &m, iv_len, tag_len)) {
        return MBEDTLS_ERR_GCM_BAD_INPUT;
    }
    return aes_gcm_key_open(key_of(ctx), &m, tag).err == E_OK ? 0 : MBEDTLS_ERR_GCM_AUTH_FAILED;
}

/* The streaming functions are wrapped to fail: mbedTLS's own versions must never see these
 * contexts. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters) */
#define REFUSE(name, ...)                                     \
    int accel_##name(mbedtls_gcm_context *ctx, __VA_ARGS__) { \
        return MBEDTLS_ERR_GCM_BAD_INPUT;                     \
    }
#if MBEDTLS_VERSION_MAJOR >= 3
REFUSE(gcm_starts, int mode, const uint8_t *iv, size_t iv_len)
REFUSE(gcm_update_ad, const uint8_t *aad, size_t aad_len)
REFUSE(gcm_update, const uint8_t *in, size_t len, uint8_t *out, size_t out_bytes, size_t *out_len)
REFUSE(gcm_finish, uint8_t *out, size_t out_bytes, size_t *out_len, uint8_t *tag, size_t tag_len)
#else
REFUSE(gcm_starts, int mode, const uint8_t *iv, size_t iv_len, const uint8_t *aad, size_t aad_len)
REFUSE(gcm_update, size_t len, const uint8_t *in, uint8_t *out)
REFUSE(gcm_finish, uint8_t *tag, size_t tag_len)
#endif
/* NOLINTEND(misc-unused-parameters) */
/* NOLINTEND(readability-function-size,readability-non-const-parameter) */
