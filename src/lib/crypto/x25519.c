/* SPDX-License-Identifier: Apache-2.0 */
/* X25519 on top of libsodium. See x25519.h. */
#include "crypto/x25519.h"

#include <sodium.h>

#include "base/secret.h"

/* libsodium leaves the key's digits and the product's limbs in its frames, which are smaller. */
#define STACK_WIPE_BYTES 4096

RC x25519_public(const uint8_t key[static X25519_BYTES], uint8_t out[static X25519_BYTES]) {
    ENSURE(sodium_init() >= 0, CRYPTO);
    const int failed = crypto_scalarmult_curve25519_base(out, key);
    sodium_stackzero(STACK_WIPE_BYTES);
    ENSURE(failed == 0, CRYPTO);
    return OK;
}

RC x25519_shared(const uint8_t key[static X25519_BYTES], const uint8_t peer[static X25519_BYTES],
                 uint8_t out[static X25519_BYTES]) {
    ENSURE(sodium_init() >= 0, CRYPTO);
    uint8_t product[X25519_BYTES]; /* libsodium writes its output before it reads the point. */
    const int failed = crypto_scalarmult_curve25519(product, key, peer);
    sodium_stackzero(STACK_WIPE_BYTES);
    if (failed == 0) {
        memcpy(out, product, sizeof(product));
    }
    secret_wipe(product, sizeof(product));
    ENSURE(failed == 0, INVALID);
    return OK;
}
