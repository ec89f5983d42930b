/* SPDX-License-Identifier: Apache-2.0 */
/* Adds Solana's addresses to the text forms of a public key (address.h). */
#include "libnovakms/api/address.h"

#define BASE 58u

void client_write_base58(struct span key, char *out) {
    static const char alphabet[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
    uint8_t digits[CLIENT_BASE58_TEXT_BYTES] = { 0 }; /* The least significant comes first. */
    size_t count = 0;
    size_t zero_count = 0;
    for (size_t i = 0; i < key.len; i++) {
        size_t at = 0;
        for (unsigned carry = key.ptr[i]; at < count || carry > 0; at++) {
            carry += 256U * digits[at];
            digits[at] = (uint8_t)(carry % BASE);
            carry /= BASE;
        }
        count = at;
        zero_count += count == 0 ? 1 : 0;
    }
    count += zero_count;
    for (size_t i = 0; i < count; i++) {
        out[i] = alphabet[digits[count - 1 - i]];
    }
    out[count] = '\0';
    secret_wipe(digits, sizeof(digits));
}

RC client_key_format(enum named_key_type type, struct span key, struct public_key_texts *out) {
    TRY(public_key_format(type, key, out));
    if (type == NAMED_KEY_ED25519) {
        client_write_base58(key, out->address);
    }
    return OK;
}
