/* SPDX-License-Identifier: Apache-2.0 */
/* Constant-time Bech32. See bech32.h. */
#include "crypto/bech32.h"

#include "base/secret.h"

#define DIGIT_BITS 5
#define CHECKSUM_COUNT 6
#define DATA_COUNT (BECH32_DIGIT_COUNT - CHECKSUM_COUNT)
#define TAPROOT_WITNESS_VERSION 1u
#define BECH32M_CONSTANT 0x2bc830a3u

static const char lower_digits[] = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
static const char upper_digits[] = "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";

/* Returns all ones if a equals b, otherwise 0. Both are bytes. */
static uint32_t mask_equal(uint32_t a, uint32_t b) {
    return 0U - (((a ^ b) - 1) >> 31);
}

/* ---- The checksum: a remainder of polynomials over GF(32) ---- */

static uint32_t checksum_add(uint32_t sum, uint32_t digit) {
    static const uint32_t generator[DIGIT_BITS] = { 0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd,
                                                    0x2a1462b3 };
    uint32_t top = sum >> 25;
    sum = (sum & 0x1ffffff) << DIGIT_BITS ^ digit;
    for (uint32_t i = 0; i < DIGIT_BITS; i++) {
        sum ^= generator[i] & (0U - (top >> i & 1U));
    }
    return sum;
}

static uint32_t checksum_start(const char *prefix) {
    uint32_t sum = 1;
    for (const char *c = prefix; *c != '\0'; c++) {
        sum = checksum_add(sum, (uint8_t)*c >> DIGIT_BITS);
    }
    sum = checksum_add(sum, 0);
    for (const char *c = prefix; *c != '\0'; c++) {
        sum = checksum_add(sum, (uint8_t)*c & 0x1f);
    }
    return sum;
}

/* ---- Writing ---- */

/* Returns the digit that starts at this bit. The input is padded with zero bits. */
static uint32_t digit_at(const uint8_t *bytes, size_t bit) {
    uint32_t pair = (uint32_t)bytes[bit / 8] << 8;
    pair |= bit / 8 + 1 < BECH32_BYTES ? bytes[bit / 8 + 1] : 0U;
    return pair >> (16 - DIGIT_BITS - bit % 8) & 0x1f;
}

/* Scans the whole alphabet, because the digit may be secret. */
static char digit_character(uint32_t digit) {
    uint32_t c = 0;
    for (uint32_t i = 0; i < 32; i++) {
        c |= (uint8_t)lower_digits[i] & mask_equal(i, digit);
    }
    return (char)c;
}

static void write_text(const char *prefix, bool is_taproot, const uint8_t *bytes, char *text) {
    size_t at = strlen(prefix);
    memcpy(text, prefix, at);
    text[at++] = '1';
    uint32_t sum = checksum_start(prefix);
    if (is_taproot) {
        sum = checksum_add(sum, TAPROOT_WITNESS_VERSION);
        text[at++] = lower_digits[TAPROOT_WITNESS_VERSION];
    }
    for (size_t i = 0; i < DATA_COUNT; i++) {
        uint32_t digit = digit_at(bytes, DIGIT_BITS * i);
        sum = checksum_add(sum, digit);
        text[at++] = digit_character(digit);
    }
    for (size_t i = 0; i < CHECKSUM_COUNT; i++) {
        sum = checksum_add(sum, 0);
    }
    sum ^= is_taproot ? BECH32M_CONSTANT : 1U;
    for (size_t i = CHECKSUM_COUNT; i > 0; i--) {
        text[at++] = digit_character(sum >> (DIGIT_BITS * (i - 1)) & 0x1f);
    }
    text[at] = '\0';
}

void bech32_write(const char *prefix, const uint8_t bytes[static BECH32_BYTES], char *text) {
    write_text(prefix, false, bytes, text);
}

void bech32_write_taproot(const char *prefix, const uint8_t bytes[static BECH32_BYTES],
                          char *text) {
    write_text(prefix, true, bytes, text);
}

/* ---- Reading ---- */

static bool is_upper(char c) {
    return c >= 'A' && c <= 'Z';
}

/* Removes the prefix and its "1" from text, and returns the alphabet in the prefix's letter case.
 * Mixed case is not allowed. */
static RC take_prefix(struct span *text, const char *prefix, const char **digits) {
    size_t len = strlen(prefix);
    ENSURE(text->len == len + 1 + BECH32_DIGIT_COUNT && text->ptr[len] == '1', MALFORMED);
    bool in_upper = is_upper((char)text->ptr[0]);
    for (size_t i = 0; i < len; i++) {
        bool is_letter = prefix[i] >= 'a' && prefix[i] <= 'z';
        ENSURE(text->ptr[i] == prefix[i] - (in_upper && is_letter ? 'a' - 'A' : 0), MALFORMED);
    }
    *digits = in_upper ? upper_digits : lower_digits;
    *text = (struct span){ text->ptr + len + 1, BECH32_DIGIT_COUNT };
    return OK;
}

/* Returns 32 if c is not a digit. */
static uint32_t digit_value(const char *digits, uint8_t c) {
    uint32_t value = 32;
    for (uint32_t i = 0; i < 32; i++) {
        value ^= (value ^ i) & mask_equal(c, (uint8_t)digits[i]);
    }
    return value;
}

static void join_digits(const uint8_t *digits, uint8_t *out) {
    uint32_t bits = 0; /* The lowest bit_count bits are not yet part of a byte. */
    uint32_t bit_count = 0;
    for (size_t i = 0; i < DATA_COUNT; i++) {
        bits = bits << DIGIT_BITS | digits[i];
        bit_count += DIGIT_BITS;
        if (bit_count >= 8) {
            bit_count -= 8;
            *out++ = (uint8_t)(bits >> bit_count);
        }
    }
}

RC bech32_read(struct span text, const char *prefix, uint8_t out[static BECH32_BYTES]) {
    const char *alphabet = NULL;
    memset(out, 0, BECH32_BYTES);
    TRY(take_prefix(&text, prefix, &alphabet));
    uint8_t digits[BECH32_DIGIT_COUNT];
    uint32_t sum = checksum_start(prefix);
    uint32_t faults = 0;
    for (size_t i = 0; i < BECH32_DIGIT_COUNT; i++) {
        uint32_t digit = digit_value(alphabet, text.ptr[i]);
        faults |= digit & 32;
        digits[i] = digit & 0x1f;
        sum = checksum_add(sum, digits[i]);
    }
    faults |= sum ^ 1;
    faults |= digits[DATA_COUNT - 1] & 0x0fU; /* The padding bits must be zero. */
    join_digits(digits, out);
    secret_wipe(digits, sizeof(digits));
    if (faults != 0) {
        secret_wipe(out, BECH32_BYTES);
        return ERR(MALFORMED);
    }
    return OK;
}
