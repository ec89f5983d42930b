/* SPDX-License-Identifier: Apache-2.0 */
/* Shamir's secret sharing over GF(256), byte by byte. The field and the share numbers match
 * libgfshare, so its gfcombine can combine these shares. Constant time; allocates nothing. Any
 * thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* One polynomial of degree threshold - 1 for each byte of the secret. All pointers are borrowed. */
struct shamir_polynomials {
    const uint8_t *secret;       /* The constant terms: len bytes. */
    const uint8_t *coefficients; /* len bytes for each higher power, starting with x^1. */
    uint32_t threshold;
    size_t len;
};

/* Writes the share with that number, which has len bytes. Numbers start at 1. */
void shamir_split(const struct shamir_polynomials *of, uint8_t number, uint8_t *share);

struct shamir_share {
    uint8_t number; /* Not 0. */
    const uint8_t *bytes;
};

/* Combines count shares with distinct numbers, and writes len bytes to out. The result is the
 * secret only if the shares are correct and reach the threshold; this function cannot tell. */
void shamir_join(const struct shamir_share *shares, size_t count, size_t len, uint8_t *out);
