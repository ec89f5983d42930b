/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON-RPC calls around a transaction: what a sender must know before signing, submitting the
 * signed transaction, and fetching its receipt. Each tx_ask_ function adds calls to an empty batch
 * (NOMEM). The caller sends the batch, and the matching tx_read_ function interprets the response.
 * Those fail with MALFORMED, or as jsonrpc_batch_result does. Amounts are wei in 64 bits, which hold
 * 18 ether. Any thread. */
#pragma once

#include "base/wallet.h"
#include "ethereum/jsonrpc_batch.h"

#define TX_HASH_BYTES 32
#define TX_RAW_BYTES_MAX 4096

struct tx_state {
    uint64_t nonce;         /* Of the next transaction, according to the newest block. */
    uint64_t pending_nonce; /* The same, counting pending transactions. */
    bool
        has_pending; /* False if the server has no mempool, like a light client. Both nonces are then equal. */
    uint64_t balance_wei;      /* Saturates at UINT64_MAX. */
    uint64_t base_fee_wei;     /* Of the newest block, or 0. tx_read_state does not set it. */
    uint64_t priority_fee_wei; /* From eth_maxPriorityFeePerGas. */
};
/* Borrows block, the parameter that names the newest block. */
RC tx_ask_state(struct jsonrpc_batch *batch, const struct wallet *sender, json_t *block);
/* TOO_BIG if the nonce or the fee is above 2^64-1. */
RC tx_read_state(const struct jsonrpc_batch *batch, struct tx_state *out, struct status *why);

enum tx_outcome {
    TX_SENT,        /* The server accepted the transaction, now or earlier. */
    TX_NONCE_LOW,   /* Another transaction with this nonce has been mined. */
    TX_UNDERPRICED, /* Another transaction with this nonce is pending; a replacement must pay more. */
    TX_NO_FUNDS,    /* The sender's balance is too low. */
    TX_REFUSED,     /* Any other rejection. */
};
RC tx_ask_send(struct jsonrpc_batch *batch, struct span raw);
/* Returns OK for every outcome; unless it is TX_SENT, *why holds the server's escaped message.
 * MALFORMED if the server returns a different hash. */
RC tx_read_send(const struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES],
                enum tx_outcome *outcome, struct status *why);

struct tx_receipt {
    bool
        is_mined; /* False if the server has seen it in no block. The other fields are then zero. */
    bool is_success;
};
RC tx_ask_receipt(struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES]);
/* *out is zero on error. */
RC tx_read_receipt(const struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES],
                   struct tx_receipt *out, struct status *why);
