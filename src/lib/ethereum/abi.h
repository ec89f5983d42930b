/* SPDX-License-Identifier: Apache-2.0 */
/* The Solidity ABI, version 2: encodes a call's arguments and decodes its return data. Return data is
 * untrusted, so it is read in the specification's strict mode: every part must be exactly where an
 * encoder puts it, with no gaps, no trailing bytes and zero padding. An offset therefore cannot wrap,
 * overlap or point outside the data. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "base/wallet.h"

#define ABI_WORD_BYTES 32
#define ABI_SELECTOR_BYTES 4
#define ABI_ARG_COUNT_MAX 2
#define ABI_CALL_BYTES_MAX (ABI_SELECTOR_BYTES + ABI_ARG_COUNT_MAX * ABI_WORD_BYTES)

/* ---- Encoding ---- */

/* One encoded static value. */
struct abi_word {
    uint8_t bytes[ABI_WORD_BYTES];
};

/* Encode a uint256 and an address. Both are padded with leading zeros. */
struct abi_word abi_word_of_number(uint64_t number);
struct abi_word abi_word_of_wallet(const struct wallet *wallet);

/* Calldata. Owns no memory. */
struct abi_call {
    uint8_t bytes[ABI_CALL_BYTES_MAX];
    size_t len;
};

/* Writes the selector of signature ("name(type,...)") and at most ABI_ARG_COUNT_MAX static arguments.
 * The selector is not cached: hashing takes a microsecond, and a network round trip follows. */
void abi_encode(const char *signature, const struct abi_word *args, size_t arg_count,
                struct abi_call *out);

/* ---- Decoding. Errors are MALFORMED, TRUNCATED and TOO_BIG, and *why names the field. Its code is
 * OUT_OF_RANGE if the encoding is valid but a value exceeds a limit. ---- */

enum abi_type { ABI_NUMBER, ABI_WALLET, ABI_WORD, ABI_BOOL, ABI_ENUM, ABI_STRING, ABI_BYTES };

struct abi_field {
    const char *name;
    enum abi_type type;
    /* ENUM: the number of values. STRING, BYTES: the maximum length, or 0 for no limit. */
    uint32_t limit;
};

struct abi_value {
    uint64_t number;   /* NUMBER, BOOL, ENUM. An unknown ENUM value becomes the field's limit. */
    struct span bytes; /* WALLET (20 bytes), WORD, STRING, BYTES. Borrowed from the data. */
};

#define ABI_FIELD_COUNT_MAX 10

struct abi_struct {
    struct abi_value at[ABI_FIELD_COUNT_MAX];
    /* The first unsupported value: TOO_BIG for a number above 2^64-1 or a length above its limit,
     * MALFORMED for an unknown ENUM value. All other values are usable. */
    struct rc value_rc;
};

/* Decodes a struct with at least one dynamic field. Fails only if the encoding is invalid; the caller
 * must also check out->value_rc, which *why then describes. */
RC abi_decode_struct(struct span data, const struct abi_field *fields, size_t field_count,
                     struct abi_struct *out, struct status *why);
/* Decodes an address[]. TOO_BIG for more than wallet_count_max addresses. */
RC abi_decode_wallets(struct span data, struct wallet *wallets, size_t wallet_count_max,
                      size_t *wallet_count, struct status *why);
/* Decodes an array of static items of item_bytes each, and borrows their concatenation. TOO_BIG for more
 * than count_max items. */
RC abi_decode_list(struct span data, size_t item_bytes, size_t count_max, struct span *items,
                   struct status *why);
/* Decodes a bytes32. *out is zero on error. */
RC abi_decode_word(struct span data, struct abi_word *out, struct status *why);
/* Decodes a uint256. TOO_BIG above 2^64-1. *out is zero on error. */
RC abi_decode_number(struct span data, uint64_t *out, struct status *why);

#define ABI_REVERT_TEXT_BYTES 128
/* Describes revert data: the escaped reason of Error(string), the code of Panic(uint256), the name of
 * a custom error, or else the selector. custom_errors lists signatures and ends with NULL; it may be
 * NULL. Returns text, which is never empty. */
const char *abi_revert_text(struct span data, const char *const *custom_errors,
                            char text[static ABI_REVERT_TEXT_BYTES]);
