/* SPDX-License-Identifier: Apache-2.0 */
/* Reads an Ethereum keystore of version 3 (Web3 Secret Storage). Each *why completes a sentence that begins with the
 * file's name, and quotes nothing. Arguments are borrowed. Any thread. */
#pragma once

#include <jansson.h>

#include "base/status.h"
#include "crypto/eth.h"

/* It holds no secret, and needs no closing. */
struct ctl_keystore {
    bool is_scrypt; /* Otherwise PBKDF2 with n iterations; r and p are then 1. */
    uint32_t n;
    uint32_t r;
    uint32_t p;
    uint8_t salt[128];
    size_t salt_len;
    uint8_t iv[16];
    uint8_t ciphertext[ETH_KEY_BYTES];
    size_t ciphertext_len;
    uint8_t mac[KECCAK256_BYTES];
};

/* Reads the parameters, without any costly work. MALFORMED. TOO_BIG if decryption would need more than 1 GiB, or more
 * than about eight times as long as geth's default. */
RC ctl_keystore_parse(json_t *root, struct ctl_keystore *out, struct status *why);
/* Decrypts the key, which the caller wipes. Takes seconds. BAD_AUTH for a wrong password; NOMEM. */
RC ctl_keystore_open(const struct ctl_keystore *store, struct span password,
                     uint8_t key[static ETH_KEY_BYTES], struct status *why);
