/* SPDX-License-Identifier: Apache-2.0 */
/* One-shot HKDF-SHA256 (RFC 5869). Application keys use kdf.h instead, which caches the Extract
 * step for each app. */
#pragma once

#include <mbedtls/hkdf.h>
#include <mbedtls/md.h>

#include "base/bytes.h"

struct hkdf {
    struct span salt; /* May be empty. */
    struct span secret;
    struct span info;
};

/* Derives out_len bytes, at most 255 * 32. CRYPTO. Any thread. */
static inline RC hkdf(const struct hkdf *in, uint8_t *out, size_t out_len) {
    const mbedtls_md_info_t *md = mbedtls_md_info_from_type(MBEDTLS_MD_SHA256);
    ENSURE(mbedtls_hkdf(md, in->salt.ptr, in->salt.len, in->secret.ptr, in->secret.len,
                        in->info.ptr, in->info.len, out, out_len) == 0,
           CRYPTO);
    return OK;
}
