/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes, signs and parses Ethereum transactions of type 2 (EIP-2718, EIP-1559):
 *
 *     0x02 rlp([chain_id, nonce, max_priority_fee_per_gas, max_fee_per_gas, gas_limit, to, value,
 *               data, access_list, y_parity, r, s])
 *
 * Encoding and parsing are exact inverses, so a node can verify that its signer returned exactly
 * the requested transaction. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/secret.h"
#include "base/wallet.h"
#include "crypto/eth.h"
#include "crypto/keccak.h"
#include "ethereum/rlp.h"

/* A storage key in an access list (EIP-2930). */
#define EIP1559_STORAGE_KEY_BYTES 32
/* An upper bound for an encoded transaction, excluding its data and access list. */
#define EIP1559_OVERHEAD_BYTES 256

/* Fees have 64 bits, which allows 18 ether per unit of gas. No chain charges that much, and a
 * higher fee is refused. */
struct eip1559_tx {
    uint64_t chain_id;
    uint64_t nonce;
    uint64_t max_priority_fee_per_gas_wei;
    uint64_t max_fee_per_gas_wei;
    uint64_t gas_limit;
    struct wallet to;
    uint8_t value_wei[RLP_U256_BYTES]; /* Big-endian. */
    struct span data;                  /* Borrowed. */
    bool is_creation;        /* Deploys a contract: to is zero, and is encoded as empty. */
    struct span access_list; /* Borrowed: the RLP of its entries, without the list's prefix. */
};

/* The fields in wire order, for reporting which one differs. */
#define EIP1559_FIELD_MAP(X)                                \
    X(CHAIN_ID, "chain_id")                                 \
    X(NONCE, "nonce")                                       \
    X(MAX_PRIORITY_FEE_PER_GAS, "max_priority_fee_per_gas") \
    X(MAX_FEE_PER_GAS, "max_fee_per_gas")                   \
    X(GAS_LIMIT, "gas_limit")                               \
    X(TO, "to")                                             \
    X(VALUE, "value")                                       \
    X(DATA, "data")                                         \
    X(ACCESS_LIST, "access_list")
#define EIP1559_FIELD_ENUM(name, text) EIP1559_##name,
enum eip1559_field { EIP1559_FIELD_MAP(EIP1559_FIELD_ENUM) EIP1559_FIELD_NONE };
#undef EIP1559_FIELD_ENUM

/* Returns the first field in which a and b differ, or EIP1559_FIELD_NONE. */
enum eip1559_field eip1559_compare(const struct eip1559_tx *a, const struct eip1559_tx *b);
/* Returns a name such as "chain_id", or "" for EIP1559_FIELD_NONE. */
const char *eip1559_field_name(enum eip1559_field field);

/* Appends the raw transaction. The signature's v is the y parity, 0 or 1, with or without 27 added.
 * w needs space for the data, the access list and EIP1559_OVERHEAD_BYTES. INVALID for another v;
 * TOO_BIG. */
RC eip1559_encode(const struct eip1559_tx *tx, const struct eth_signature *signature,
                  struct writer *w);
/* Signs with a local key: low s, v is 27 or 28. INVALID if key is not a valid private key;
 * CRYPTO. */
RC eip1559_sign(const struct eip1559_tx *tx, const struct secret *key, struct eth_signature *out);

struct eip1559_signed {
    struct eip1559_tx tx;           /* data points into raw. */
    struct eth_signature signature; /* v 27 or 28. */
    struct wallet sender;
    uint8_t hash[KECCAK256_BYTES]; /* The transaction hash. */
};

/* Parses exactly one signed transaction. MALFORMED for another type, a non-minimal encoding, a
 * wrong number of fields, a recipient that is not 20 bytes, a non-empty access list, a parity other
 * than 0 or 1, a high s (EIP-2), or trailing bytes. TOO_BIG for a number over 64 bits (256 for
 * value, r and s). BAD_AUTH if no public key can be recovered. TRUNCATED, CRYPTO. */
RC eip1559_parse(struct span raw, struct eip1559_signed *out);
/* Reads exactly one transaction without its signature, as it is hashed for signing. It may deploy a contract
 * and have an access list. *out borrows from raw. MALFORMED, TOO_BIG and TRUNCATED as above. */
RC eip1559_parse_unsigned(struct span raw, struct eip1559_tx *out);
