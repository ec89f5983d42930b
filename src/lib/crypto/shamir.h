/* SPDX-License-Identifier: Apache-2.0 */
/* Shamir's scheme over GF(256), byte by byte, with the field and the numbering of libgfshare, so that
 * its gfcombine joins our shares. Constant time, in the caller's memory. Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* One polynomial for each byte of the secret, of degree needed - 1. All is lent. */
struct shamir_polynomials {
    const uint8_t *secret;       /* Their constant terms: len bytes. */
    const uint8_t *coefficients; /* The others: len bytes for each power, from the first. */
    uint32_t needed;
    size_t len;
};

/* Writes share `number`, from 1: len bytes. */
void shamir_split(const struct shamir_polynomials *of, uint8_t number, uint8_t *share);

struct shamir_share {
    uint8_t number; /* Not 0. */
    const uint8_t *bytes;
};

/* Joins `count` shares with different numbers; out gets len bytes: the secret, when they are enough and
 * right. */
void shamir_join(const struct shamir_share *shares, size_t count, size_t len, uint8_t *out);
