/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a master secret into Shamir shares for the custodians, and recovers it from them
 * (shares.h). */
#include "keys/shares.h"

#include <stdio.h>

#include "crypto/hkdf.h"
#include "crypto/keccak.h"
#include "crypto/shamir.h"

#define SALT "nova-kms:recovery:1"
/* "needed 16\n", followed by one line per recipient. */
#define INFO_BYTES (10 + CUSTODIAN_COUNT_MAX * AGE_RECIPIENT_TEXT_BYTES)
#define COEFFICIENTS_BYTES ((CUSTODIAN_COUNT_MAX - 1) * SHARE_KEY_BYTES)

/* ---- Splitting ---- */

static RC write_info(const struct custodians *custodians, struct writer *info) {
    char needed[sizeof("needed 16\n")];
    (void)snprintf(needed, sizeof(needed), "needed %u\n", custodians->needed % 100);
    TRY(write_span(info, span_str(needed)));
    for (uint32_t i = 0; i < custodians->count; i++) {
        char text[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&custodians->at[i].recipient, text);
        TRY(write_span(info, span_str(text)));
        TRY(write_u8(info, '\n'));
    }
    return OK;
}

/* The coefficients are determined by the secret and the list of custodians. A different list gives
 * different coefficients, so shares of an old and a new list cannot be combined. */
static RC make_coefficients(const uint8_t *secret, const struct custodians *custodians,
                            uint8_t *coefficients) {
    uint8_t text[INFO_BYTES];
    struct writer info = { text, 0, sizeof(text) };
    TRY(write_info(custodians, &info));
    const struct hkdf in = { SPAN_LIT(SALT), { secret, KDF_MASTER_BYTES }, writer_span(&info) };
    return hkdf(&in, coefficients, (size_t)(custodians->needed - 1) * SHARE_KEY_BYTES);
}

RC shares_make(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
               const struct custodians *custodians, uint32_t number,
               uint8_t share[static SHARE_KEY_BYTES]) {
    ASSERT(number >= 1 && number <= custodians->count);
    uint8_t secret[KDF_MASTER_BYTES];
    uint8_t coefficients[COEFFICIENTS_BYTES];
    ENSURE(keys_ring_copy(ring, hash, secret), NOT_FOUND);
    struct rc rc = make_coefficients(secret, custodians, coefficients);
    if (rc.err == E_OK) {
        const struct shamir_polynomials of = { secret, coefficients, custodians->needed,
                                               SHARE_KEY_BYTES };
        shamir_split(&of, (uint8_t)number, share);
    }
    secret_wipe(secret, sizeof(secret));
    secret_wipe(coefficients, sizeof(coefficients));
    return rc;
}

/* ---- Combining ---- */

/* Returns true if the shares in the bit mask `some` combine to a secret with one of the hashes. */
static bool join(const struct shares_given *given, uint32_t some, struct span hashes,
                 uint8_t *secret) {
    struct shamir_share shares[CUSTODIAN_COUNT_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if ((some >> i & 1U) != 0) {
            shares[count++] = (struct shamir_share){ (uint8_t)(i + 1), given->at[i] };
        }
    }
    uint8_t got[KEYS_HASH_BYTES];
    shamir_join(shares, count, SHARE_KEY_BYTES, secret);
    keccak256((struct span){ secret, SHARE_KEY_BYTES }, got);
    for (size_t at = 0; at + sizeof(got) <= hashes.len; at += sizeof(got)) {
        if (span_equal((struct span){ got, sizeof(got) },
                       (struct span){ hashes.ptr + at, sizeof(got) })) {
            return true;
        }
    }
    return false;
}

/* Returns a mask of `needed` shares that combine to the secret, or 0. Tries at most 12,870 subsets
 * (8 of 16). */
static uint32_t find_right(const struct shares_given *given, uint32_t needed, struct span hashes,
                           uint8_t *secret) {
    for (uint32_t some = given->given; some != 0; some = (some - 1) & given->given) {
        if ((uint32_t)__builtin_popcount(some) == needed && join(given, some, hashes, secret)) {
            return some;
        }
    }
    return 0;
}

/* A share is correct if it yields the secret when it replaces one of the correct shares. */
static uint32_t find_wrong(const struct shares_given *given, uint32_t right, struct span hash) {
    uint32_t others = right & (right - 1);
    uint32_t wrong = 0;
    uint8_t secret[KDF_MASTER_BYTES];
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        uint32_t bit = 1U << i;
        if ((given->given & ~right & bit) != 0 && !join(given, others | bit, hash, secret)) {
            wrong |= bit;
        }
    }
    secret_wipe(secret, sizeof(secret));
    return wrong;
}

void shares_give(struct shares_given *given, uint32_t number,
                 const uint8_t share[static SHARE_KEY_BYTES]) {
    if (number >= 1 && number <= CUSTODIAN_COUNT_MAX) {
        memcpy(given->at[number - 1], share, SHARE_KEY_BYTES);
        given->given |= 1U << (number - 1);
    }
}

bool shares_identify(const struct shares_given *given, uint32_t needed, struct span hashes,
                     uint8_t out[static KEYS_HASH_BYTES]) {
    uint8_t secret[KDF_MASTER_BYTES] = { 0 };
    const bool is_found = find_right(given, needed, hashes, secret) != 0;
    if (is_found) {
        keccak256((struct span){ secret, sizeof(secret) }, out);
    }
    secret_wipe(secret, sizeof(secret));
    return is_found;
}

bool shares_join(const struct shares_given *given, uint32_t needed,
                 const uint8_t hash[static KEYS_HASH_BYTES], struct keys_ring *ring,
                 uint32_t *wrong) {
    uint8_t secret[KDF_MASTER_BYTES];
    const struct span wanted = { hash, KEYS_HASH_BYTES };
    uint32_t right = find_right(given, needed, wanted, secret);
    *wrong = 0;
    if (right != 0) {
        uint8_t added[KEYS_HASH_BYTES];
        keys_ring_add(ring, secret, added);
        *wrong = find_wrong(given, right, wanted);
    }
    secret_wipe(secret, sizeof(secret));
    return right != 0;
}
