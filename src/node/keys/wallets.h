/* SPDX-License-Identifier: Apache-2.0 */
/* The names of applications' wallets in the key-value store. A wallet is a pair of keys,
 * wallet/eth/app/NAME/private_key and wallet/eth/app/NAME/address. When a restore or a takeover finds two
 * different wallets under one name, it keeps the losing pair under a conflict name. Pure. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/record.h"

#define KEYS_WALLET_CONFLICT_PREFIX "wallet/eth/conflict/"

/* Appends wallet/eth/conflict/HASH/REST to out. HASH is the first 8 bytes of the SHA-256 of private_key, the
 * losing private key's plaintext value, in hex. REST is what follows wallet/eth/app/ in key. Pass the same
 * private_key for both halves of a wallet, so that they remain a pair. The result is 22 bytes longer than key.
 * INVALID: key does not begin with wallet/eth/app/. TOO_BIG: out is too small. CRYPTO. On error, out->len is
 * unchanged. */
RC keys_wallet_conflict_name(struct span key, struct span private_key, struct writer *out);
