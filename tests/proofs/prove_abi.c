/* SPDX-License-Identifier: Apache-2.0 */
/* abi_decode_struct, for one layout and any input below 64 KiB. The stubs of abi_word_number and
 * span_is_zero return any result, and snprintf writes an empty string. */
#include "ethereum/abi.h"
#include "proof.h"

#define INPUT_BYTES_MAX 65535
#define STRING_BYTES_MAX 256
#define ENUM_UNKNOWN 3

EXPORTED(bool stub_span_is_zero(struct span s)) {
    CLAIM("padding is readable", IS_ACCESSIBLE(s.ptr, s.len));
    return nondet_bool();
}

EXPORTED(bool stub_abi_word_number(struct span word, uint64_t *out)) {
    CLAIM("a word is readable", IS_ACCESSIBLE(word.ptr, word.len) && word.len == ABI_WORD_BYTES);
    *out = nondet_u64();
    return nondet_bool();
}

EXPORTED(int stub_snprintf(char *out, size_t out_bytes, const char *format, ...)) {
    out[0] = '\0';
    out[out_bytes - 1] = '\0';
    return 0;
}

EXPORTED(void prove_abi(void)) {
    enum { NUMBER, WALLET, STRING, BYTES, BOOL, ENUM, WORD, FIELD_COUNT };
    static const struct abi_field fields[FIELD_COUNT] = {
        { "number", ABI_NUMBER, 0 },
        { "wallet", ABI_WALLET, 0 },
        { "string", ABI_STRING, STRING_BYTES_MAX },
        { "bytes", ABI_BYTES, 0 },
        { "bool", ABI_BOOL, 0 },
        { "enum", ABI_ENUM, ENUM_UNKNOWN },
        { "word", ABI_WORD, 0 },
    };
    const struct span in = proof_input(INPUT_BYTES_MAX);
    struct abi_struct out;
    struct status why;
    ASSUME(abi_decode_struct(in, fields, FIELD_COUNT, &out, &why).err == E_OK);
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        CLAIM("a field is in the input", proof_is_within(out.at[i].bytes, in));
    }
    CLAIM("a string is within its limit", out.at[STRING].bytes.len <= STRING_BYTES_MAX);
    CLAIM("an address has 20 bytes", out.at[WALLET].bytes.len == WALLET_BYTES);
    CLAIM("a word has 32 bytes", out.at[WORD].bytes.len == ABI_WORD_BYTES);
    CLAIM("a bool is 0 or 1", out.at[BOOL].number <= 1);
    CLAIM("an enum is within its limit", out.at[ENUM].number <= ENUM_UNKNOWN);
    REACHABLE();
}
