/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces the kernel's and mbedTLS's random bytes with a fixed sequence, so that an input always has the same effect. */
#include <sys/random.h>

#include "fuzz.h"

static uint64_t state;

void fuzz_random_reset(uint64_t seed) {
    state = seed;
}

FUZZ_WRAP(getrandom);
ssize_t wrap_getrandom(void *out, size_t len, unsigned flags) {
    (void)flags;
    for (size_t i = 0; i < len; i++) {
        state = state * UINT64_C(6364136223846793005) + 1;
        ((uint8_t *)out)[i] = (uint8_t)(state >> 56);
    }
    return (ssize_t)len;
}

/* The generator behind the PSA interface. Its header is private in mbedTLS 4. */
int mbedtls_ctr_drbg_random(void *ctx, unsigned char *out, size_t len);
FUZZ_WRAP(mbedtls_ctr_drbg_random);
int wrap_mbedtls_ctr_drbg_random(void *ctx, unsigned char *out, size_t len) {
    (void)ctx;
    return wrap_getrandom(out, len, 0) < 0 ? -1 : 0;
}
