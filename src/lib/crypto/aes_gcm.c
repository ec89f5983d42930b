/* SPDX-License-Identifier: Apache-2.0 */
/* AES-GCM on top of libsodium or nettle. See aes_gcm.h. */
#include "crypto/aes_gcm.h"

#include <pthread.h>
#include <stdalign.h>
#include <stdlib.h>

#include <nettle/gcm.h>
#include <nettle/nettle-meta.h>
#include <sodium.h>

#include "base/secret.h"
#include "crypto/aes_schedule.h"

_Static_assert(AES_GCM_KEY_BYTES == crypto_aead_aes256gcm_KEYBYTES, "AES-256");
_Static_assert(AES_GCM_NONCE_BYTES == crypto_aead_aes256gcm_NPUBBYTES,
               "the nonce that needs no hashing");
_Static_assert(AES_GCM_TAG_BYTES == crypto_aead_aes256gcm_ABYTES, "the whole tag");

struct nettle_state {
    struct gcm_key hash;
    union {
        struct aes128_ctx aes128;
        struct aes256_ctx aes256;
    } rounds;
};

union any_state {
    crypto_aead_aes256gcm_state sodium;
    struct nettle_state nettle;
};
_Static_assert(alignof(union any_state) <= alignof(max_align_t), "it comes from malloc");

static void start_sodium(void) {
    ASSERT(sodium_init() >= 0); /* Fails only if its own mutex does. */
}

/* Selects the library. The returned key has no state yet. */
static struct aes_gcm_key choose(size_t key_len) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, start_sodium);
    if (key_len == AES_GCM_KEY_BYTES && crypto_aead_aes256gcm_is_available()) {
        return (struct aes_gcm_key){ .state_bytes = sizeof(crypto_aead_aes256gcm_state) };
    }
    return (struct aes_gcm_key){ .nettle =
                                     key_len == AES_GCM_KEY_BYTES ? &nettle_aes256 : &nettle_aes128,
                                 .state_bytes = sizeof(struct nettle_state) };
}

static void expand(const struct aes_gcm_key *key, const uint8_t *bytes) {
    if (key->nettle == NULL) {
        ASSERT(crypto_aead_aes256gcm_beforenm(key->state, bytes) == 0);
        return;
    }
    struct nettle_state *state = key->state;
    if (key->nettle == &nettle_aes128) {
        aes_schedule_128(&state->rounds.aes128, bytes);
    } else {
        aes_schedule_256(&state->rounds.aes256, bytes);
    }
    gcm_set_key(&state->hash, &state->rounds, key->nettle->encrypt);
}

RC aes_gcm_key_init(struct aes_gcm_key *key, struct span bytes) {
    *key = choose(bytes.len);
    ENSURE(bytes.len == AES128_KEY_SIZE || bytes.len == AES256_KEY_SIZE, INVALID);
    key->state = malloc(key->state_bytes);
    ENSURE(key->state != NULL, NOMEM);
    expand(key, bytes.ptr);
    return OK;
}

void aes_gcm_key_close(struct aes_gcm_key *key) {
    if (key->state != NULL) {
        secret_wipe(key->state, key->state_bytes);
        free(key->state);
    }
    *key = (struct aes_gcm_key){ 0 };
}

static void run_nettle(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                       __typeof__(gcm_encrypt) *way, uint8_t *tag) {
    const struct nettle_state *state = key->state;
    struct gcm_ctx ctx;
    gcm_set_iv(&ctx, &state->hash, AES_GCM_NONCE_BYTES, m->nonce);
    gcm_update(&ctx, &state->hash, m->aad.len, m->aad.ptr);
    way(&ctx, &state->hash, &state->rounds, key->nettle->encrypt, m->in.len, m->out, m->in.ptr);
    gcm_digest(&ctx, &state->hash, &state->rounds, key->nettle->encrypt, AES_GCM_TAG_BYTES, tag);
    secret_wipe(&ctx, sizeof(ctx));
}

void aes_gcm_key_seal(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                      uint8_t tag[static AES_GCM_TAG_BYTES]) {
    if (key->nettle != NULL) {
        run_nettle(key, m, gcm_encrypt, tag);
        return;
    }
    /* It fails only on a CPU without AES instructions, or for a message of 64 GiB. */
    int ret = crypto_aead_aes256gcm_encrypt_detached_afternm(m->out, tag, NULL, m->in.ptr,
                                                             m->in.len, m->aad.ptr, m->aad.len,
                                                             NULL, m->nonce, key->state);
    ASSERT(ret == 0);
}

static bool opens(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                  const uint8_t *tag) {
    if (key->nettle == NULL) {
        return crypto_aead_aes256gcm_decrypt_detached_afternm(m->out, NULL, m->in.ptr, m->in.len,
                                                              tag, m->aad.ptr, m->aad.len, m->nonce,
                                                              key->state) == 0;
    }
    uint8_t right[AES_GCM_TAG_BYTES];
    run_nettle(key, m, gcm_decrypt, right);
    bool is_right = secret_equal(right, tag, sizeof(right));
    secret_wipe(right, sizeof(right));
    return is_right;
}

RC aes_gcm_key_open(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                    const uint8_t tag[static AES_GCM_TAG_BYTES]) {
    if (!opens(key, m, tag)) {
        secret_wipe(m->out, m->in.len);
        return ERR(BAD_AUTH);
    }
    return OK;
}

/* ---- A key for one message ---- */

static struct aes_gcm_key expand_into(union any_state *state, const uint8_t *bytes) {
    struct aes_gcm_key key = choose(AES_GCM_KEY_BYTES);
    key.state = state;
    expand(&key, bytes);
    return key;
}

void aes_gcm_seal(const struct aes_gcm *gcm, struct span aad, struct span plain, uint8_t *out) {
    UNFILLED union any_state state;
    const struct aes_gcm_key key = expand_into(&state, gcm->key);
    aes_gcm_key_seal(&key, &(struct aes_gcm_message){ gcm->nonce, aad, plain, out },
                     out + plain.len);
    secret_wipe(&state, key.state_bytes);
}

RC aes_gcm_open(const struct aes_gcm *gcm, struct span aad, struct span ciphertext, uint8_t *out) {
    ENSURE(ciphertext.len >= AES_GCM_TAG_BYTES, TRUNCATED);
    const struct span text = { ciphertext.ptr, ciphertext.len - AES_GCM_TAG_BYTES };
    UNFILLED union any_state state;
    const struct aes_gcm_key key = expand_into(&state, gcm->key);
    struct rc rc = aes_gcm_key_open(&key, &(struct aes_gcm_message){ gcm->nonce, aad, text, out },
                                    text.ptr + text.len);
    secret_wipe(&state, key.state_bytes);
    return rc;
}
