/* SPDX-License-Identifier: Apache-2.0 */
/* Ethereum signatures on secp256k1, for personal messages (EIP-191, version 0x45) and for raw
 * hashes. Any thread: the single libsecp256k1 context is created and randomized on first use, and
 * is read-only afterwards. */
#pragma once

#include "base/bytes.h"
#include "base/secret.h"
#include "base/wallet.h"
#include "crypto/keccak.h"

#define ETH_KEY_BYTES 32
#define ETH_SIGNATURE_BYTES 65
#define ETH_V_BASE 27 /* v is this plus the recovery id. */
/* 0x04, x, y. */
#define ETH_POINT_BYTES 65

/* r, s, v; r and s 32 bytes each, big-endian. */
struct eth_signature {
    uint8_t bytes[ETH_SIGNATURE_BYTES];
};

struct secp256k1_context_struct;
/* Returns the process's libsecp256k1 context, which is never freed. CRYPTO. */
RC eth_context(const struct secp256k1_context_struct **out);

/* keccak256("\x19Ethereum Signed Message:\n" decimal(text.len) text). */
void eth_hash_message(struct span text, uint8_t hash[static KECCAK256_BYTES]);

/* Signs text with an RFC 6979 nonce: low s, v is 27 or 28. This function signs any text, so pass
 * untrusted text to identity_sign, which refuses identity statements. INVALID unless key is a valid
 * private key of ETH_KEY_BYTES; CRYPTO. */
RC eth_sign_message(const struct secret *key, struct span text, struct eth_signature *out);

/* Recovers the wallet that signed text. A signature of another text yields a different wallet and
 * no error, so always compare the result. v may be 0, 1, 27 or 28. MALFORMED for another v, for r
 * or s out of range, and for a high s, which would make signatures malleable. BAD_AUTH if no public
 * key can be recovered. */
RC eth_recover_message(struct span text, const struct eth_signature *signature, struct wallet *out);

/* Returns the wallet of a private key: the last 20 bytes of keccak256 of the public key. INVALID
 * unless key is a valid private key of ETH_KEY_BYTES; CRYPTO. */
RC eth_wallet_of_key(const struct secret *key, struct wallet *out);

/* Like eth_sign_message, for a hash of data with its own encoding, such as a transaction. Never
 * sign a hash that an untrusted party chose: that gives them full use of the key. */
RC eth_sign_hash(const struct secret *key, const uint8_t hash[static KECCAK256_BYTES],
                 struct eth_signature *out);
/* Like eth_recover_message, for a hash. */
RC eth_recover_hash(const uint8_t hash[static KECCAK256_BYTES],
                    const struct eth_signature *signature, struct wallet *out);
/* Returns the public key as an uncompressed SEC 1 point. Has the errors of eth_wallet_of_key. */
RC eth_point_of_key(const struct secret *key, uint8_t point[static ETH_POINT_BYTES]);
/* Returns the wallet of a public key. Does not check that the point is on the curve. */
struct wallet eth_wallet_of_point(const uint8_t point[static ETH_POINT_BYTES]);
/* Like wallet_format, in the mixed case of EIP-55. */
const char *eth_format_checksummed(const struct wallet *wallet,
                                   char text[static WALLET_TEXT_BYTES]);
/* Returns true if a list (text_next) of addresses, each after an optional "NAME=", has a mixed-case address whose
 * EIP-55 checksum is wrong. An address in one letter case has no checksum. Ignores other items. */
bool eth_has_wrong_checksum(struct span list);
/* Completes a sentence that begins with the list's name. */
#define ETH_WRONG_CHECKSUM                                                                         \
    "has an address with a wrong EIP-55 checksum, so it is probably mistyped. Copy it again from " \
    "its source"
