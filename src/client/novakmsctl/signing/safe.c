/* SPDX-License-Identifier: Apache-2.0 */
/* Computes a Safe's message hash, and joins its owners' signatures (safe.h). */
#include "novakmsctl/signing/safe.h"

#include <stdlib.h>

#include "ethereum/abi.h"

/* A Safe recognizes the signature of a personal message by a v that is larger by this much. */
#define PERSONAL_V_OFFSET 4

static int compare_wallets(const void *a, const void *b) {
    return span_compare(wallet_span(a), wallet_span(b));
}

bool ctl_safe_complete(struct ctl_safe *safe, uint64_t chain_id, const struct wallet *address) {
    struct abi_word words[] = { { { 0 } },
                                abi_word_of_number(chain_id),
                                abi_word_of_wallet(address) };
    keccak256(SPAN_LIT("EIP712Domain(uint256 chainId,address verifyingContract)"), words[0].bytes);
    keccak256((struct span){ (const uint8_t *)words, sizeof(words) }, safe->domain);
    qsort(safe->owners, safe->owner_count, sizeof(safe->owners[0]), compare_wallets);
    return safe->threshold > 0 && safe->threshold <= safe->owner_count;
}

void ctl_safe_hash(const struct ctl_safe *safe, const char *text,
                   uint8_t out[static KECCAK256_BYTES]) {
    uint8_t hash[KECCAK256_BYTES];
    uint8_t message[2 * KECCAK256_BYTES];
    eth_hash_message(span_str(text), hash);
    keccak256(SPAN_LIT("SafeMessage(bytes message)"), message);
    keccak256((struct span){ hash, sizeof(hash) }, message + KECCAK256_BYTES);
    keccak256((struct span){ message, sizeof(message) }, hash);
    const struct span parts[] = { SPAN_LIT("\x19\x01"),
                                  { safe->domain, sizeof(safe->domain) },
                                  { hash, sizeof(hash) } };
    keccak256_parts(parts, sizeof(parts) / sizeof(parts[0]), out);
}

/* Returns the index of the owner who has signed the hash, or owner_count. */
static size_t find_owner(const struct ctl_safe *safe, const uint8_t hash[static KECCAK256_BYTES],
                         const struct eth_signature *signature) {
    struct wallet wallet;
    size_t i = eth_recover_hash(hash, signature, &wallet).err == E_OK ? 0 : safe->owner_count;
    while (i < safe->owner_count && !wallet_equal(&safe->owners[i], &wallet)) {
        i++;
    }
    return i;
}

static bool add_one(const struct ctl_safe *safe, const uint8_t hash[static KECCAK256_BYTES],
                    const uint8_t *bytes, struct ctl_safe_tally *tally) {
    struct eth_signature signature;
    uint8_t *v = &signature.bytes[ETH_SIGNATURE_BYTES - 1];
    memcpy(signature.bytes, bytes, ETH_SIGNATURE_BYTES);
    if (*v <= 1) {
        *v = (uint8_t)(*v + ETH_V_BASE);
    } else if (*v >= ETH_V_BASE + PERSONAL_V_OFFSET) {
        *v = (uint8_t)(*v - PERSONAL_V_OFFSET);
    }
    size_t idx = find_owner(safe, hash, &signature);
    if (idx == safe->owner_count) {
        uint8_t personal[KECCAK256_BYTES];
        eth_hash_message((struct span){ hash, KECCAK256_BYTES }, personal);
        idx = find_owner(safe, personal, &signature);
        *v = (uint8_t)(*v + PERSONAL_V_OFFSET);
    }
    if (idx == safe->owner_count) {
        return false;
    }
    tally->count += tally->has_signed[idx] ? 0 : 1;
    tally->has_signed[idx] = true;
    tally->at[idx] = signature;
    return true;
}

bool ctl_safe_add(const struct ctl_safe *safe, const char *text, struct span signatures,
                  struct ctl_safe_tally *tally) {
    uint8_t hash[KECCAK256_BYTES];
    bool are_valid = signatures.len > 0 && signatures.len % ETH_SIGNATURE_BYTES == 0;
    ctl_safe_hash(safe, text, hash);
    for (size_t at = 0; at + ETH_SIGNATURE_BYTES <= signatures.len; at += ETH_SIGNATURE_BYTES) {
        are_valid = add_one(safe, hash, signatures.ptr + at, tally) && are_valid;
    }
    return are_valid;
}

size_t ctl_safe_join(const struct ctl_safe *safe, const struct ctl_safe_tally *tally,
                     uint8_t out[static REGISTRY_SIGNATURE_BYTES_MAX]) {
    size_t len = 0;
    for (size_t i = 0; tally->count >= safe->threshold && i < safe->owner_count; i++) {
        if (tally->has_signed[i]) {
            memcpy(out + len, tally->at[i].bytes, ETH_SIGNATURE_BYTES);
            len += ETH_SIGNATURE_BYTES;
        }
    }
    return len;
}
