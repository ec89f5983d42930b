/* SPDX-License-Identifier: Apache-2.0 */
/* Random bytes from the kernel, getrandom(2). Not for the pure rooms: they get theirs as arguments.
 * Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* Fills out. Blocks only until the kernel's pool is seeded, at boot. IO when the kernel refuses. */
RC random_bytes(uint8_t *out, size_t len);

#define RANDOM_NONCES_BYTES 3072

/* Random bytes that are fetched ahead, because the system call costs more than sealing a value. Only for
 * what becomes public: they are not wiped. Zero at first. One thread; never copied, nor used on both
 * sides of a fork. */
struct random_nonces {
    size_t len;
    uint8_t bytes[RANDOM_NONCES_BYTES];
};
/* As random_bytes, for at most RANDOM_NONCES_BYTES. */
RC random_nonce(struct random_nonces *nonces, uint8_t *out, size_t len);

/* random_bytes with the signature of mbedTLS's f_rng; context is not used. 0, or a negative code. */
int random_mbedtls(void *context, unsigned char *out, size_t len);
/* Prepares mbedTLS's own key store, once for the process: mbedTLS 3 wants psa_crypto_init() before
 * TLS 1.3. Cheap to call again, from any thread. CRYPTO when the library refuses. */
RC random_mbedtls_init(void);
