/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions to KMSRegistry: simulate, send, and fetch the receipt. The functions block, and run on
 * the chain's owner thread. Like reads, they first check the chain id and that the server is in sync.
 * Errors are those of chain.h and ethereum/tx.h. */
#pragma once

#include "ethereum/tx.h"
#include "registry/chain.h"
#include "registry/contracts.h"

/* Reads a new head, and then the sender's nonces, balance and fees. *out is zero on error. */
RC chain_tx_state(struct chain *chain, const struct wallet *sender, struct tx_state *out,
                  struct status *why);

/* Writes the calldata of KMSRegistry's setMasterSecretHash(hash). */
void chain_tx_set_hash(const uint8_t hash[static CHAIN_HASH_BYTES], struct abi_call *out);

/* Simulates a call of KMSRegistry by sender. DENIED, with the contract's reason, if it would revert.
 * eth_estimateGas cannot do this job: a light client also returns an estimate for a call that reverts. */
RC chain_tx_try(struct chain *chain, const struct wallet *sender, const struct abi_call *call,
                struct status *why);

/* Sends a signed transaction of 1 to TX_RAW_BYTES_MAX bytes (otherwise INVALID). Always writes its
 * hash, keccak256(raw). The outcome is as in tx_read_send. After an error the transaction may still
 * have been sent: look for its receipt, or send it again. */
RC chain_tx_send(struct chain *chain, struct span raw, uint8_t hash[static TX_HASH_BYTES],
                 enum tx_outcome *outcome, struct status *why);

/* Reads a new head, and then the receipt. *out is zero on error. */
RC chain_tx_receipt(struct chain *chain, const uint8_t hash[static TX_HASH_BYTES],
                    struct tx_receipt *out, struct status *why);
