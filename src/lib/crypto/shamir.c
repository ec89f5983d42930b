/* SPDX-License-Identifier: Apache-2.0 */
/* Polynomial evaluation and Lagrange interpolation in GF(256). See shamir.h. */
#include "crypto/shamir.h"

/* x^8 + x^4 + x^3 + x^2 + 1. */
#define FIELD_POLYNOMIAL 0x11dU

/* Uses no branch and no table, because one operand is secret. */
static uint8_t multiply(uint32_t a, uint32_t b) {
    uint32_t product = 0;
    for (uint32_t bit = 8; bit > 0; bit--) {
        product <<= 1;
        product ^= FIELD_POLYNOMIAL & (0U - (product >> 8));
        product ^= a & (0U - (b >> (bit - 1) & 1U));
    }
    return (uint8_t)product;
}

/* a^254, as a^255 is 1. */
static uint8_t invert(uint8_t a) {
    uint8_t power = a;
    uint8_t product = 1;
    for (uint32_t i = 1; i < 8; i++) {
        power = multiply(power, power);
        product = multiply(product, power);
    }
    return product;
}

void shamir_split(const struct shamir_polynomials *of, uint8_t number, uint8_t *share) {
    for (size_t i = 0; i < of->len; i++) {
        uint8_t sum = 0;
        for (size_t power = of->threshold - 1; power > 0; power--) {
            sum = multiply(sum ^ of->coefficients[(power - 1) * of->len + i], number);
        }
        share[i] = sum ^ of->secret[i];
    }
}

/* Returns a share's weight: the Lagrange basis polynomial of its number, evaluated at 0. */
static uint8_t weight(const struct shamir_share *shares, size_t count, size_t idx) {
    uint8_t product = 1;
    uint8_t distance = 1;
    for (size_t i = 0; i < count; i++) {
        if (i != idx) {
            product = multiply(product, shares[i].number);
            distance = multiply(distance, shares[i].number ^ shares[idx].number);
        }
    }
    return multiply(product, invert(distance));
}

void shamir_join(const struct shamir_share *shares, size_t count, size_t len, uint8_t *out) {
    for (size_t i = 0; i < len; i++) {
        out[i] = 0;
    }
    for (size_t idx = 0; idx < count; idx++) {
        uint8_t factor = weight(shares, count, idx);
        for (size_t i = 0; i < len; i++) {
            out[i] ^= multiply(shares[idx].bytes[i], factor);
        }
    }
}
