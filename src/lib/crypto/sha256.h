/* SPDX-License-Identifier: Apache-2.0 */
/* One SHA-256 function for both versions of mbedTLS. In 2.28 the functions that return errors have
 * the suffix _ret; in 3 they do not. */
#pragma once

#include <mbedtls/sha256.h>
#include <mbedtls/version.h>

#include "base/bytes.h"

#define SHA256_BYTES 32
#define SHA256_BLOCK_BYTES 64

#if MBEDTLS_VERSION_MAJOR >= 3
#define sha256_once(in, out) mbedtls_sha256((in).ptr, (in).len, out, 0)
#else
#define sha256_once(in, out) mbedtls_sha256_ret((in).ptr, (in).len, out, 0)
#endif

/* Hashes the bytes of in. CRYPTO. Any thread. */
static inline RC sha256(struct span in, uint8_t out[static SHA256_BYTES]) {
    ENSURE(sha256_once(in, out) == 0, CRYPTO);
    return OK;
}
