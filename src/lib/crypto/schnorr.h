/* SPDX-License-Identifier: Apache-2.0 */
/* Schnorr signatures on secp256k1 (BIP 340), and the keys and addresses of Taproot outputs (BIP 341, 86 and
 * 350), on top of libsecp256k1. Nodes and clients share this file. Any thread. */
#pragma once

#include <secp256k1_extrakeys.h>

#include "crypto/bech32.h"
#include "crypto/eth.h"

/* The length of an x-only key, a digest, a script root, and a signature's auxiliary randomness. */
#define SCHNORR_BYTES 32u
#define SCHNORR_SIGNATURE_BYTES 64u
/* Holds an address of any network, and its NUL. */
#define SCHNORR_ADDRESS_BYTES BECH32_TEXT_BYTES(sizeof("bcrt"))

/* Selects the key that signs: a key itself, or the output key of which it is the internal key. */
struct schnorr_tweak {
    bool is_taproot;
    struct span script_root; /* Borrowed. Empty, or with is_taproot SCHNORR_BYTES. */
};

struct schnorr_public {
    uint8_t x[SCHNORR_BYTES];
    bool has_odd_y;
};

/* Computes the key that verifies signatures from a SEC 1 point. MALFORMED for an invalid point or script root;
 * CRYPTO. */
RC schnorr_public_of_point(struct span point, const struct schnorr_tweak *tweak,
                           struct schnorr_public *out);
/* Writes the address of an output key, and a NUL. `network` is a BitcoinNetwork of keys.proto; INVALID if it is
 * unknown. */
RC schnorr_address(int64_t network, const uint8_t x[static SCHNORR_BYTES],
                   char text[static SCHNORR_ADDRESS_BYTES]);

/* Key material. Its owner keeps it in locked memory (struct secret), or on a stack that it wipes. */
struct schnorr_key {
    secp256k1_keypair pair;
};

/* Fills *key from a private key, and writes its uncompressed point. INVALID if scalar is out of range; CRYPTO. */
RC schnorr_key_init(struct schnorr_key *key, const uint8_t scalar[static ETH_KEY_BYTES],
                    uint8_t point[static ETH_POINT_BYTES]);
/* Sets *out to the output key of an internal key, which takes longer than a signature. MALFORMED for a script root
 * that is neither empty nor SCHNORR_BYTES long; CRYPTO. */
RC schnorr_key_tweak(const struct schnorr_key *internal, struct span script_root,
                     struct schnorr_key *out);
/* Signs a digest of SCHNORR_BYTES, and sets *signer to the key that verifies it. `aux` should be fresh random bytes.
 * The nonce is BIP 340's tagged hash, so it is independent of the RFC 6979 nonces of ECDSA with the same key, whatever
 * aux is. MALFORMED for another length; CRYPTO. */
RC schnorr_sign(const struct schnorr_key *key, struct span digest,
                const uint8_t aux[static SCHNORR_BYTES],
                uint8_t signature[static SCHNORR_SIGNATURE_BYTES], struct schnorr_public *signer);
