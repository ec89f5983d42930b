/* SPDX-License-Identifier: Apache-2.0 */
/* HKDF-SHA256 with cached HMAC states, on top of nettle's SHA-256. See kdf.h and hkdf.h. */
#include "crypto/kdf.h"

#include <stdio.h>

#include "crypto/hkdf.h"
#include "crypto/sha256.h"

/* "nova-kms:keys:app:", 20 digits, NUL. */
#define SALT_BYTES 39
#define STACK_WIPE_BYTES 1024

_Static_assert(SALT_BYTES <= SHA256_BLOCK_BYTES, "HMAC keys here need no hashing first");

/* nettle leaves the message schedule and the hash state in its stack frames. This function's frame
 * occupies the same addresses. */
__attribute__((noinline)) static void wipe_stack(void) {
    UNFILLED uint8_t frames[STACK_WIPE_BYTES];
    secret_wipe(frames, sizeof(frames));
}

/* Starts one of HMAC's two hashes (RFC 2104): the key, padded and xored, is its first block. */
static void absorb_pad(struct sha256_ctx *hash, struct span key, uint8_t pad_byte) {
    uint8_t pad[SHA256_BLOCK_BYTES];
    memset(pad, pad_byte, sizeof(pad));
    for (size_t i = 0; i < key.len; i++) {
        pad[i] ^= key.ptr[i];
    }
    sha256_init(hash);
    sha256_update(hash, sizeof(pad), pad);
    secret_wipe(pad, sizeof(pad));
}

/* key is at most one block. */
static void expander_start(struct kdf_expander *e, struct span key) {
    ASSERT(key.len <= SHA256_BLOCK_BYTES);
    absorb_pad(&e->inner, key, 0x36);
    absorb_pad(&e->outer, key, 0x5c);
}

/* Computes the HMAC of the concatenated parts, starting from the states in e. */
static void hmac(const struct kdf_expander *e, const struct span *parts, size_t part_count,
                 uint8_t out[static SHA256_BYTES]) {
    struct sha256_ctx hash = e->inner;
    for (size_t i = 0; i < part_count; i++) {
        if (parts[i].len > 0) {
            sha256_update(&hash, parts[i].len, parts[i].ptr);
        }
    }
    sha256_digest(&hash, SHA256_BYTES, out);
    hash = e->outer;
    sha256_update(&hash, SHA256_BYTES, out);
    sha256_digest(&hash, SHA256_BYTES, out);
    secret_wipe(&hash, sizeof(hash));
}

/* HKDF-Extract: the key to expand is HMAC(salt, master), where the salt is prefix and app_id. */
static void extract(const char *prefix, uint64_t app_id, const uint8_t *master,
                    uint8_t prk[static SHA256_BYTES]) {
    char salt[SALT_BYTES];
    int len = snprintf(salt, sizeof(salt), "%s%llu", prefix, (unsigned long long)app_id);
    ASSERT(len > 0 && (size_t)len < sizeof(salt));
    struct kdf_expander salted;
    const struct span secret = { master, KDF_MASTER_BYTES };
    expander_start(&salted, span_str(salt));
    hmac(&salted, &secret, 1, prk);
}

void kdf_extract(const uint8_t master[static KDF_MASTER_BYTES], uint64_t app_id,
                 struct kdf_roots *out) {
    extract("nova-kms:app:", app_id, master, out->v1);
    extract("nova-kms:v2:app:", app_id, master, out->v2);
    extract("nova-kms:keys:app:", app_id, master, out->named);
    wipe_stack();
}

void kdf_app_init_roots(struct kdf_app *app, const struct kdf_roots *roots) {
    expander_start(&app->expanders[KDF_NOVA_V1], (struct span){ roots->v1, SHA256_BYTES });
    expander_start(&app->expanders[KDF_NOVA_V2], (struct span){ roots->v2, SHA256_BYTES });
    expander_start(&app->named, (struct span){ roots->named, SHA256_BYTES });
    wipe_stack();
}

RC kdf_app_init(struct kdf_app *app, const uint8_t master[static KDF_MASTER_BYTES],
                uint64_t app_id) {
    struct kdf_roots roots;
    kdf_extract(master, app_id, &roots);
    kdf_app_init_roots(app, &roots);
    secret_wipe(&roots, sizeof(roots));
    return OK;
}

void kdf_app_close(struct kdf_app *app) {
    secret_wipe(app, sizeof(*app));
}

/* The previous block, the info in at most four pieces, the block's number. */
#define PART_COUNT_MAX 6

struct expansion {
    struct span parts[PART_COUNT_MAX]; /* parts[0] is the previous block, the last the number. */
    size_t part_count;
    uint8_t lengths[2][4]; /* V2's, big-endian. */
    uint8_t number;
    uint8_t block[SHA256_BYTES];
};

static void expansion_add(struct expansion *x, struct span part) {
    x->parts[x->part_count] = part;
    x->part_count++;
}

static void expansion_add_blob(struct expansion *x, size_t idx, struct span part) {
    for (size_t i = 0; i < 4; i++) {
        x->lengths[idx][i] = (uint8_t)(part.len >> (24 - 8 * i));
    }
    expansion_add(x, (struct span){ x->lengths[idx], 4 });
    expansion_add(x, part);
}

static void expansion_start(struct expansion *x, enum kdf_variant variant,
                            const struct kdf_input *input) {
    expansion_add(x, SPAN_EMPTY);
    switch (variant) {
    case KDF_NOVA_V1:
        expansion_add(x, input->path);
        if (input->context.len > 0) {
            expansion_add(x, SPAN_LIT(":"));
            expansion_add(x, input->context);
        }
        break;
    case KDF_NOVA_V2:
        expansion_add_blob(x, 0, input->path);
        expansion_add_blob(x, 1, input->context);
        break;
    }
    expansion_add(x, (struct span){ &x->number, 1 });
}

static void expand(const struct kdf_expander *e, struct expansion *x, uint8_t *key,
                   size_t key_len) {
    for (size_t at = 0; at < key_len; at += SHA256_BYTES) {
        x->number++;
        hmac(e, x->parts, x->part_count, x->block);
        x->parts[0] = (struct span){ x->block, sizeof(x->block) };
        size_t left = key_len - at;
        memcpy(key + at, x->block, left < sizeof(x->block) ? left : sizeof(x->block));
    }
}

static RC derive(const struct kdf_expander *e, enum kdf_variant variant,
                 const struct kdf_input *input, uint8_t *key, size_t key_len) {
    ENSURE(key_len >= 1 && key_len <= KDF_KEY_BYTES_MAX, INVALID);
    ENSURE(input->path.len <= UINT32_MAX && input->context.len <= UINT32_MAX, TOO_BIG);
    struct expansion x = { 0 };
    expansion_start(&x, variant, input);
    expand(e, &x, key, key_len);
    secret_wipe(x.block, sizeof(x.block));
    wipe_stack();
    return OK;
}

RC kdf_derive(const struct kdf_app *app, enum kdf_variant variant, const struct kdf_input *input,
              uint8_t *key, size_t key_len) {
    ASSERT(variant < KDF_VARIANT_COUNT);
    return derive(&app->expanders[variant], variant, input, key, key_len);
}

RC kdf_derive_named(const struct kdf_app *app, const struct kdf_input *input,
                    uint8_t key[static KDF_NAMED_KEY_BYTES]) {
    return derive(&app->named, KDF_NOVA_V2, input, key, KDF_NAMED_KEY_BYTES);
}

RC kdf_data_key(const struct kdf_app *app, uint8_t key[static KDF_DATA_KEY_BYTES]) {
    const struct kdf_input input = { SPAN_LIT("data_key"), SPAN_EMPTY };
    return kdf_derive(app, KDF_NOVA_V1, &input, key, KDF_DATA_KEY_BYTES);
}

/* ---- Any key, without a cache (hkdf.h) ---- */

void hmac_start(struct hmac *mac, struct span key) {
    uint8_t hashed[SHA256_BYTES];
    if (key.len > SHA256_BLOCK_BYTES) {
        sha256_init(&mac->state.inner);
        hmac_add(mac, key);
        sha256_digest(&mac->state.inner, sizeof(hashed), hashed);
        key = (struct span){ hashed, sizeof(hashed) };
    }
    expander_start(&mac->state, key);
    secret_wipe(hashed, sizeof(hashed));
}

void hmac_add(struct hmac *mac, struct span part) {
    if (part.len > 0) {
        sha256_update(&mac->state.inner, part.len, part.ptr);
    }
}

void hmac_finish(struct hmac *mac, uint8_t out[static SHA256_BYTES]) {
    hmac(&mac->state, NULL, 0, out);
    secret_wipe(mac, sizeof(*mac));
    wipe_stack();
}

void hmac_once(struct span key, struct span message, uint8_t out[static SHA256_BYTES]) {
    struct hmac mac;
    hmac_start(&mac, key);
    hmac_add(&mac, message);
    hmac_finish(&mac, out);
}

RC hkdf(const struct hkdf *in, uint8_t *out, size_t out_len) {
    ENSURE(out_len <= (size_t)UINT8_MAX * SHA256_BYTES, CRYPTO);
    uint8_t prk[SHA256_BYTES];
    struct kdf_expander e;
    struct expansion x = { 0 };
    hmac_once(in->salt, in->secret, prk);
    expander_start(&e, (struct span){ prk, sizeof(prk) });
    /* Without a context, V1's info is the path alone. */
    expansion_start(&x, KDF_NOVA_V1, &(struct kdf_input){ .path = in->info });
    expand(&e, &x, out, out_len);
    secret_wipe(prk, sizeof(prk));
    secret_wipe(&e, sizeof(e));
    secret_wipe(x.block, sizeof(x.block));
    wipe_stack();
    return OK;
}
