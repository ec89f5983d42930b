/* SPDX-License-Identifier: Apache-2.0 */
/* Constant-time hex and base64. The code processes eight characters at once, one in each byte of
 * a 64-bit word, because a value can have millions of characters and the thread has other
 * clients to serve; libsodium takes two to four times as long. The arithmetic relies on bytes below
 * 0x80 not carrying into the next byte. */
#include "base/hex.h"

#include <endian.h>

#define GROUP_CHARS sizeof(uint64_t)
#define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))
#define HIGH_BITS EACH(0x80)

/* The first character is in the lowest byte. */
static inline uint64_t load(const void *text) {
    uint64_t word = 0;
    memcpy(&word, text, sizeof(word));
    return le64toh(word);
}

static inline void store(uint64_t word, char *text) {
    word = htole64(word);
    memcpy(text, &word, sizeof(word));
}

/* Sets the high bit of each byte that is at least limit. */
static inline uint64_t reaches(uint64_t word, uint8_t limit) {
    return (word + EACH(0x80U - limit)) & HIGH_BITS;
}

static inline uint64_t is_within(uint64_t word, uint8_t first, uint8_t last) {
    return reaches(word, first) & ~reaches(word, (uint8_t)(last + 1U));
}

/* Puts value (below 0x80) into each byte whose high bit is set in high_bits. */
static inline uint64_t where(uint64_t high_bits, uint8_t value) {
    return (high_bits - (high_bits >> 7)) & EACH(value);
}

/* ---- Hex ---- */

static inline uint64_t hex_digits(uint64_t nibbles) {
    return nibbles + EACH('0') + where(reaches(nibbles, 10), 'a' - '9' - 1);
}

/* Spreads four bytes, the first in the lowest position, into eight nibbles. */
static inline uint64_t split_bytes(uint64_t bytes) {
    bytes = (bytes | bytes << 16) & UINT64_C(0x0000ffff0000ffff);
    bytes = (bytes | bytes << 8) & UINT64_C(0x00ff00ff00ff00ff);
    return (bytes >> 4 | bytes << 8) & EACH(0x0f);
}

void hex_encode(struct span in, char *text) {
    const size_t grouped_len = in.len - in.len % (GROUP_CHARS / 2);
    for (size_t at = 0; at < grouped_len; at += GROUP_CHARS / 2) {
        uint32_t bytes = 0;
        memcpy(&bytes, in.ptr + at, sizeof(bytes));
        store(hex_digits(split_bytes(le32toh(bytes))), text + 2 * at);
    }
    for (size_t at = grouped_len; at < in.len; at++) {
        uint64_t digits = hex_digits(split_bytes(in.ptr[at]));
        text[2 * at] = (char)(digits & 0x7f);
        text[2 * at + 1] = (char)(digits >> 8 & 0x7f);
    }
    text[2 * in.len] = '\0';
}

/* Returns nonzero if any character is not a hex digit. */
static inline uint64_t hex_faults(uint64_t chars) {
    uint64_t ascii = chars & ~HIGH_BITS;
    uint64_t good = is_within(ascii, '0', '9') | is_within(ascii | EACH(0x20), 'a', 'f');
    return (chars | ~good) & HIGH_BITS;
}

/* Joins eight hex digits into four bytes, the first in the lowest position. */
static inline uint32_t join_digits(uint64_t digits) {
    uint64_t nibbles = (digits & EACH(0x0f)) + 9 * (digits >> 6 & EACH(1));
    uint64_t bytes = (nibbles << 4 | nibbles >> 8) & UINT64_C(0x00ff00ff00ff00ff);
    bytes = (bytes | bytes >> 8) & UINT64_C(0x0000ffff0000ffff);
    return (uint32_t)(bytes | bytes >> 16);
}

/* Loads the last text.len % 8 characters, padded with '0'. */
static inline uint64_t load_rest(struct span text) {
    char rest[] = "00000000";
    size_t len = text.len % GROUP_CHARS;
    if (len > 0) {
        memcpy(rest, text.ptr + text.len - len, len);
    }
    return load(rest);
}

/* Compares both characters at once, because the first alone may be a secret digit. */
static struct span without_prefix(struct span text) {
    const bool has_prefix = text.len >= 2 && (text.ptr[0] | text.ptr[1] << 8) == ('0' | 'x' << 8);
    return has_prefix ? (struct span){ text.ptr + 2, text.len - 2 } : text;
}

RC hex_decode(struct span text, uint8_t *out, size_t out_len) {
    if (text.len != 2 * out_len) {
        text = without_prefix(text);
    }
    ENSURE(text.len == 2 * out_len, MALFORMED);
    const uint64_t rest = load_rest(text);
    uint64_t faults = hex_faults(rest);
    uint32_t bytes = 0;
    size_t at = 0;
    for (; out_len - at >= sizeof(bytes); at += sizeof(bytes)) {
        const uint64_t digits = load(text.ptr + 2 * at);
        faults |= hex_faults(digits);
        bytes = htole32(join_digits(digits));
        memcpy(out + at, &bytes, sizeof(bytes));
    }
    if (at < out_len) {
        bytes = htole32(join_digits(rest));
        memcpy(out + at, &bytes, out_len - at);
    }
    ENSURE(faults == 0, MALFORMED);
    return OK;
}

bool hex_check_prefixed(struct span *text) {
    *text = without_prefix(*text);
    return hex_check(*text);
}

bool hex_check(struct span text) {
    uint64_t faults = text.len % 2 | hex_faults(load_rest(text));
    for (size_t at = 0; text.len - at >= GROUP_CHARS; at += GROUP_CHARS) {
        faults |= hex_faults(load(text.ptr + at));
    }
    return faults == 0;
}

/* ---- Base64 ---- */

#define GROUP_BYTES 6U /* Encoded in eight characters. */

/* Maps values below 64 to their digits. The offsets are added modulo 0x80. */
static inline uint64_t base64_digits(uint64_t values) {
    uint64_t offsets = EACH('A') + where(reaches(values, 26), 'a' - 'A' - 26) +
                       where(reaches(values, 52), 0x80 + '0' - 'a' - 26) +
                       where(reaches(values, 62), 0x80 + '+' - '0' - 10) +
                       where(reaches(values, 63), '/' - '+' - 1);
    return (values + (offsets & ~HIGH_BITS)) & ~HIGH_BITS;
}

/* Splits three big-endian bytes into four 6-bit values, the first in the lowest byte. */
static inline uint64_t split_group(uint32_t group) {
    return group >> 18 | (group >> 4 & 0x3f00) | (group << 10 & 0x3f0000) | (group & 0x3f) << 24;
}

/* Reads up to three bytes as a big-endian group, padded with zeros. */
static inline uint32_t read_group(const uint8_t *in, size_t len) {
    return (uint32_t)in[0] << 16 | (len > 1 ? (uint32_t)in[1] << 8 : 0) | (len > 2 ? in[2] : 0);
}

void base64_encode(struct span in, char *text) {
    size_t at = 0;
    for (; in.len - at >= GROUP_BYTES; at += GROUP_BYTES) {
        uint64_t first = split_group(read_group(in.ptr + at, 3));
        uint64_t second = split_group(read_group(in.ptr + at + 3, 3));
        store(base64_digits(first | second << 32), text);
        text += GROUP_CHARS;
    }
    for (; at < in.len; at += 3) {
        size_t left = in.len - at;
        char digits[GROUP_CHARS];
        store(base64_digits(split_group(read_group(in.ptr + at, left))), digits);
        digits[2] = (char)(left > 1 ? digits[2] : '=');
        digits[3] = (char)(left > 2 ? digits[3] : '=');
        memcpy(text, digits, 4);
        text += 4;
    }
    text[0] = '\0';
}

/* Decodes eight digits into six big-endian bytes. Makes *faults nonzero if a digit is invalid. */
static inline uint64_t join_base64(uint64_t chars, uint64_t *faults) {
    uint64_t ascii = chars & ~HIGH_BITS;
    uint64_t upper = is_within(ascii, 'A', 'Z');
    uint64_t lower = is_within(ascii, 'a', 'z');
    uint64_t digit = is_within(ascii, '0', '9');
    uint64_t plus = is_within(ascii, '+', '+');
    uint64_t slash = is_within(ascii, '/', '/');
    *faults |= (chars | ~(upper | lower | digit | plus | slash)) & HIGH_BITS;
    uint64_t offsets = where(upper, 0x80 - 'A') | where(lower, 0x80 + 26 - 'a') |
                       where(digit, 52 - '0') | where(plus, 62 - '+') | where(slash, 63 - '/');
    uint64_t values = (ascii + offsets) & ~HIGH_BITS;
    const uint64_t bytes = UINT64_C(0x00ff00ff00ff00ff);
    const uint64_t shorts = UINT64_C(0x0000ffff0000ffff);
    uint64_t pairs = (values & bytes) << 6 | (values >> 8 & bytes);
    uint64_t groups = (pairs & shorts) << 12 | (pairs >> 16 & shorts);
    return (groups << 24 | groups >> 32) & UINT64_C(0xffffffffffff);
}

/* Decodes four digits into three big-endian bytes. */
static inline uint32_t join_four(const void *text, uint64_t *faults) {
    char group[] = "AAAAAAAA";
    memcpy(group, text, 4);
    return (uint32_t)(join_base64(load(group), faults) >> 24);
}

static inline void write_bytes(uint64_t bytes, size_t len, uint8_t *out) {
    bytes = htobe64(bytes << 16);
    memcpy(out, &bytes, len);
}

RC base64_decode(struct span text, uint8_t *out, size_t *out_len) {
    *out_len = 0;
    ENSURE(text.len % 4 == 0, MALFORMED);
    if (text.len == 0) {
        return OK;
    }
    /* The length is not secret, so branching on the padding is safe. */
    size_t pad_len = text.ptr[text.len - 1] != '=' ? 0 : text.ptr[text.len - 2] != '=' ? 1 : 2;
    const size_t whole_len = text.len - 4;
    uint64_t faults = 0;
    char last[4];
    memcpy(last, text.ptr + whole_len, sizeof(last));
    memset(last + sizeof(last) - pad_len, 'A', pad_len);
    const uint64_t rest = join_four(last, &faults);
    /* Unused bits must be zero, or one value would have several encodings. */
    faults |= rest & ((UINT64_C(1) << 8 * pad_len) - 1);
    size_t at = 0;
    for (; whole_len - at >= GROUP_CHARS; at += GROUP_CHARS) {
        write_bytes(join_base64(load(text.ptr + at), &faults), GROUP_BYTES, out + at / 4 * 3);
    }
    if (at < whole_len) {
        write_bytes((uint64_t)join_four(text.ptr + at, &faults) << 24, 3, out + at / 4 * 3);
    }
    write_bytes(rest << 24, 3 - pad_len, out + whole_len / 4 * 3);
    ENSURE(faults == 0, MALFORMED);
    *out_len = whole_len / 4 * 3 + 3 - pad_len;
    return OK;
}
