/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the JSON-RPC calls for sending a transaction, and interprets the responses. */
#define _GNU_SOURCE
#include "ethereum/tx.h"

#include <string.h>

static RC take_quantity(const char *what, const json_t *value, uint64_t *out, struct status *why) {
    struct rc rc = jsonrpc_quantity(value, out);
    if (rc.err != E_OK) {
        status_set(why, status_of_err(rc.err), "%s must be a quantity up to 2^64-1", what);
    }
    return rc;
}

static RC quantity_at(const struct jsonrpc_batch *batch, size_t idx, uint64_t *out,
                      struct status *why) {
    const json_t *value = NULL;
    TRY(jsonrpc_batch_result(batch, idx, &value, why));
    return take_quantity(batch->calls[idx].method, value, out, why);
}

static bool is_hash(const json_t *value, const uint8_t hash[static TX_HASH_BYTES]) {
    uint8_t got[TX_HASH_BYTES];
    return jsonrpc_data_fixed(value, got, sizeof(got)).err == E_OK &&
           span_equal((struct span){ got, sizeof(got) }, (struct span){ hash, TX_HASH_BYTES });
}

/* ---- Nonce, balance and fees ---- */

enum { CALL_NONCE, CALL_BALANCE, CALL_PRIORITY_FEE, CALL_PENDING };

RC tx_ask_state(struct jsonrpc_batch *batch, const struct wallet *sender, json_t *block) {
    char text[WALLET_TEXT_BYTES];
    const char *from = wallet_format(sender, text);
    TRY(jsonrpc_batch_add(batch, "eth_getTransactionCount", json_pack("[s, O]", from, block)));
    TRY(jsonrpc_batch_add(batch, "eth_getBalance", json_pack("[s, O]", from, block)));
    TRY(jsonrpc_batch_add(batch, "eth_maxPriorityFeePerGas", json_array()));
    return jsonrpc_batch_add(batch, "eth_getTransactionCount",
                             json_pack("[s, s]", from, "pending"));
}

RC tx_read_state(const struct jsonrpc_batch *batch, struct tx_state *out, struct status *why) {
    TRY(quantity_at(batch, CALL_NONCE, &out->nonce, why));
    struct rc rc = quantity_at(batch, CALL_BALANCE, &out->balance_wei, why);
    if (rc.err != E_OK && rc.err != E_TOO_BIG) { /* A larger balance saturates. */
        return rc;
    }
    TRY(quantity_at(batch, CALL_PRIORITY_FEE, &out->priority_fee_wei, why));
    uint64_t pending_nonce = 0;
    /* A light client has no mempool, and returns an error or null. */
    out->has_pending = quantity_at(batch, CALL_PENDING, &pending_nonce, why).err == E_OK;
    out->pending_nonce = out->has_pending ? pending_nonce : out->nonce;
    *why = (struct status){ 0 };
    return OK;
}

/* ---- Sending ---- */

/* Servers have no error codes for these cases. The phrases are those of geth, reth, anvil and their
 * forks. */
static enum tx_outcome outcome_of(const struct jsonrpc_error *error) {
    static const struct {
        const char *words;
        enum tx_outcome outcome;
    } known[] = {
        { "already known", TX_SENT },          { "already imported", TX_SENT },
        { "nonce too low", TX_NONCE_LOW },     { "underpriced", TX_UNDERPRICED },
        { "insufficient funds", TX_NO_FUNDS },
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcasestr(error->message, known[i].words) != NULL) {
            return known[i].outcome;
        }
    }
    return TX_REFUSED;
}

RC tx_ask_send(struct jsonrpc_batch *batch, struct span raw) {
    return jsonrpc_batch_add(batch, "eth_sendRawTransaction",
                             json_pack("[o]", jsonrpc_data_json(raw)));
}

RC tx_read_send(const struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES],
                enum tx_outcome *outcome, struct status *why) {
    struct jsonrpc_error error;
    const json_t *value = NULL;
    if (jsonrpc_batch_error(batch, 0, &error)) {
        *outcome = outcome_of(&error);
        if (*outcome != TX_SENT) {
            status_set(why, STATUS_FAILED_PRECONDITION, "%s", error.message);
        }
        return OK;
    }
    TRY(jsonrpc_batch_result(batch, 0, &value, why));
    if (!is_hash(value, hash)) {
        return FAIL(why, MALFORMED, "eth_sendRawTransaction must return the transaction's hash");
    }
    *outcome = TX_SENT;
    return OK;
}

/* ---- The receipt ---- */

RC tx_ask_receipt(struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES]) {
    json_t *params = json_pack("[o]", jsonrpc_data_json((struct span){ hash, TX_HASH_BYTES }));
    return jsonrpc_batch_add(batch, "eth_getTransactionReceipt", params);
}

/* Helios returns an error where other servers return null: "receipt not found", and for a block that it has
 * not seen yet "block not found" or "block 92 is in the future (latest: 91)". */
static bool is_not_yet(const struct jsonrpc_batch *batch) {
    struct jsonrpc_error error;
    return jsonrpc_batch_error(batch, 0, &error) &&
           (strcasestr(error.message, "not found") != NULL ||
            strcasestr(error.message, "in the future") != NULL);
}

RC tx_read_receipt(const struct jsonrpc_batch *batch, const uint8_t hash[static TX_HASH_BYTES],
                   struct tx_receipt *out, struct status *why) {
    const json_t *value = NULL;
    uint64_t number = 0;
    uint64_t status = 0;
    *out = (struct tx_receipt){ 0 };
    if (is_not_yet(batch)) {
        return OK;
    }
    TRY(jsonrpc_batch_result(batch, 0, &value, why));
    if (json_is_null(value)) {
        return OK;
    }
    if (!is_hash(json_object_get(value, "transactionHash"), hash)) {
        return FAIL(why, MALFORMED, "the receipt belongs to a different transaction");
    }
    TRY(take_quantity("the receipt's blockNumber", json_object_get(value, "blockNumber"), &number,
                      why));
    TRY(take_quantity("the receipt's status", json_object_get(value, "status"), &status, why));
    if (status > 1) {
        return FAIL(why, MALFORMED, "the receipt's status must be 0 or 1");
    }
    *out = (struct tx_receipt){ .is_mined = true, .is_success = status == 1 };
    return OK;
}
