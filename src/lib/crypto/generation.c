/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypts a master secret with its successor (generation.h).
 *
 * The parent is XORed with a key stream from HKDF. The stream depends on the parent's hash, so it never
 * encrypts two different values. The same hash authenticates the result, so there is no tag. */
#include "crypto/generation.h"

#include "base/secret.h"
#include "crypto/hkdf.h"
#include "crypto/keccak.h"

#define SALT "nova-kms:generation:1"

bool generation_hash_equal(const uint8_t a[static GENERATION_HASH_BYTES],
                           const uint8_t b[static GENERATION_HASH_BYTES]) {
    return span_equal((struct span){ a, GENERATION_HASH_BYTES },
                      (struct span){ b, GENERATION_HASH_BYTES });
}

bool generation_entry_equal(const struct generation_entry *a, const struct generation_entry *b) {
    return a->number == b->number && generation_hash_equal(a->hash, b->hash) &&
           generation_hash_equal(a->parent_hash, b->parent_hash) &&
           generation_hash_equal(a->encrypted_parent, b->encrypted_parent);
}

static bool has_hash(const uint8_t *secret, const uint8_t *hash) {
    uint8_t actual[KECCAK256_BYTES];
    keccak256((struct span){ secret, GENERATION_SECRET_BYTES }, actual);
    return secret_equal(actual, hash, sizeof(actual));
}

/* Encrypts or decrypts `in`. `out` may be `secret`. */
static RC apply_stream(const struct generation_entry *entry, const uint8_t *secret,
                       const uint8_t *in, uint8_t *out) {
    uint8_t info_bytes[4 + GENERATION_HASH_BYTES];
    struct writer info = { info_bytes, 0, sizeof(info_bytes) };
    TRY(write_u32(&info, entry->number));
    TRY(write_span(&info, (struct span){ entry->parent_hash, GENERATION_HASH_BYTES }));
    const struct hkdf from = { SPAN_LIT(SALT),
                               { secret, GENERATION_SECRET_BYTES },
                               writer_span(&info) };
    uint8_t stream[GENERATION_SECRET_BYTES] = { 0 };
    struct rc rc = hkdf(&from, stream, sizeof(stream));
    for (size_t i = 0; rc.err == E_OK && i < sizeof(stream); i++) {
        out[i] = in[i] ^ stream[i];
    }
    secret_wipe(stream, sizeof(stream));
    return rc;
}

RC generation_wrap(uint32_t number, const uint8_t secret[static GENERATION_SECRET_BYTES],
                   const uint8_t parent[static GENERATION_SECRET_BYTES],
                   struct generation_entry *out) {
    *out = (struct generation_entry){ .number = number };
    ENSURE(number >= 1 && number <= GENERATION_MAX, INVALID);
    keccak256((struct span){ secret, GENERATION_SECRET_BYTES }, out->hash);
    keccak256((struct span){ parent, GENERATION_SECRET_BYTES }, out->parent_hash);
    ENSURE(!secret_equal(out->hash, out->parent_hash, GENERATION_HASH_BYTES), INVALID);
    return apply_stream(out, secret, parent, out->encrypted_parent);
}

static RC decrypt(const struct generation_entry *entry, const uint8_t *secret, uint8_t *parent) {
    ENSURE(has_hash(secret, entry->hash), BAD_AUTH);
    TRY(apply_stream(entry, secret, entry->encrypted_parent, parent));
    ENSURE(has_hash(parent, entry->parent_hash), BAD_AUTH);
    return OK;
}

RC generation_unwrap(const struct generation_entry *entry,
                     const uint8_t secret[static GENERATION_SECRET_BYTES],
                     uint8_t parent[static GENERATION_SECRET_BYTES]) {
    struct rc rc = decrypt(entry, secret, parent);
    if (rc.err != E_OK) {
        secret_wipe(parent, GENERATION_SECRET_BYTES);
    }
    return rc;
}
