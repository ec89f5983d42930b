/* SPDX-License-Identifier: Apache-2.0 */
/* Derives application keys from the cluster's master secret with HKDF-SHA256 (RFC 5869).
 *
 *              salt (Extract)                        info (Expand)
 *     V1       "nova-kms:app:" app_id                path, or path ":" context if there is one
 *     V2       "nova-kms:v2:app:" app_id             u32(path.len) path u32(context.len) context
 *     named    "nova-kms:keys:app:" app_id           as V2
 *
 * app_id is decimal without leading zeros, and the lengths are big-endian. V1 produces the same
 * keys as the Python and Rust nodes, and is ambiguous: ("a:b", "") and ("a", "b") yield the same
 * key. V2 prefixes the lengths, so different (path, context) pairs never have the same info. No V2
 * salt equals a V1 salt or another app's salt, so the extracted keys are independent. In both
 * variants, as always with HKDF, a shorter key is a prefix of a longer key with the same input.
 *
 * This file handles bytes only. The service decides which paths are reserved, blank or too long. */
#pragma once

#include <nettle/sha2.h>

#include "base/bytes.h"
#include "base/secret.h"

#define KDF_MASTER_BYTES 32
#define KDF_KEY_BYTES_MAX 1024
#define KDF_DATA_KEY_BYTES 32
#define KDF_NAMED_KEY_BYTES 32

enum kdf_variant { KDF_NOVA_V1, KDF_NOVA_V2 };
#define KDF_VARIANT_COUNT 2

/* The state that all keys of one app share: each variant's extracted key, stored as HMAC's two
 * initial SHA-256 states. Deriving up to 32 bytes then costs two compressions, plus one for every
 * 64 bytes of path and context.
 *
 * This is key material. Its owner keeps it in locked memory (struct secret), or on a stack that it
 * wipes. It must not move after kdf_app_init. */
struct kdf_app {
    struct kdf_expander {
        struct sha256_ctx inner;
        struct sha256_ctx outer;
    } expanders[KDF_VARIANT_COUNT];
    struct kdf_expander named; /* Not a variant, so that no Derive request can select it. */
};

/* Borrows master for the call. Every app_id is allowed, including 0, which the sync key uses. */
RC kdf_app_init(struct kdf_app *app, const uint8_t master[static KDF_MASTER_BYTES],
                uint64_t app_id);

/* The extracted keys of one app. They yield all of its keys, and neither the master secret nor another app's keys.
 * This is key material, which the owner wipes. */
struct kdf_roots {
    uint8_t v1[SHA256_DIGEST_SIZE];
    uint8_t v2[SHA256_DIGEST_SIZE];
    uint8_t named[SHA256_DIGEST_SIZE];
};
/* The two halves of kdf_app_init. Both borrow their input for the call, and cannot fail. */
void kdf_extract(const uint8_t master[static KDF_MASTER_BYTES], uint64_t app_id,
                 struct kdf_roots *out);
void kdf_app_init_roots(struct kdf_app *app, const struct kdf_roots *roots);
/* Wipes the state. Accepts a zeroed or closed app. */
void kdf_app_close(struct kdf_app *app);

/* The input of a derivation. Both spans are borrowed. */
struct kdf_input {
    struct span path;
    struct span context; /* May be empty. */
};

/* Derives a key of key_len bytes. Allocates nothing and wipes its stack. Several threads may use
 * one app concurrently. INVALID unless key_len is 1 to KDF_KEY_BYTES_MAX; TOO_BIG if path or
 * context is longer than 2^32 - 1 bytes. */
RC kdf_derive(const struct kdf_app *app, enum kdf_variant variant, const struct kdf_input *input,
              uint8_t *key, size_t key_len);

/* Derives the key that encrypts the app's stored values: V1, path "data_key", no context. */
RC kdf_data_key(const struct kdf_app *app, uint8_t key[static KDF_DATA_KEY_BYTES]);

/* Like kdf_derive, for the material of named keys (named_key.h). */
RC kdf_derive_named(const struct kdf_app *app, const struct kdf_input *input,
                    uint8_t key[static KDF_NAMED_KEY_BYTES]);
