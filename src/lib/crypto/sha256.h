/* SPDX-License-Identifier: Apache-2.0 */
/* One-shot SHA-256. It uses mbedTLS, so that libnovakms needs no other library for it. */
#pragma once

#include <mbedtls/md.h>

#include "base/bytes.h"

#define SHA256_BYTES 32
#define SHA256_BLOCK_BYTES 64

/* Hashes the bytes of in. CRYPTO. Any thread. */
static inline RC sha256(struct span in, uint8_t out[static SHA256_BYTES]) {
    ENSURE(mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), in.ptr, in.len, out) == 0,
           CRYPTO);
    return OK;
}
