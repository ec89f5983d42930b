/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "registry/chain_tx.h"

#include <string.h>

#include "crypto/keccak.h"
#include "registry/chain_internal.h"

static RC refuse(struct chain *chain, const char *what, const char *text, struct rc rc,
                 struct status *why) {
    status_set(why, status_of_err(rc.err), "%s %s", what, text);
    return chain_blame(chain, rc, why);
}

static RC take_quantity(struct chain *chain, const char *what, const json_t *value, uint64_t *out,
                        struct status *why) {
    struct rc rc = jsonrpc_quantity(value, out);
    if (rc.err != E_OK) {
        return refuse(chain, what, "must be a quantity up to 2^64-1", rc, why);
    }
    return OK;
}

/* The idx-th result as a quantity. */
static RC quantity_at(struct chain *chain, const struct jsonrpc_batch *batch, size_t idx,
                      uint64_t *out, struct status *why) {
    const json_t *value = NULL;
    struct rc rc = jsonrpc_batch_result(batch, idx, &value, why);
    if (rc.err != E_OK) {
        return chain_blame(chain, rc, why);
    }
    return take_quantity(chain, batch->calls[idx].method, value, out, why);
}

/* ---- What it costs ---- */

enum { CALL_NONCE, CALL_BALANCE, CALL_PRIORITY_FEE, CALL_PENDING };

static RC ask_state(struct chain *chain, const struct wallet *sender, struct jsonrpc_batch *batch,
                    struct status *why) {
    char text[WALLET_TEXT_BYTES];
    const char *from = wallet_format(sender, text);
    TRY(jsonrpc_batch_add(batch, "eth_getTransactionCount", json_pack("[s, s]", from, "latest")));
    TRY(jsonrpc_batch_add(batch, "eth_getBalance", json_pack("[s, s]", from, "latest")));
    TRY(jsonrpc_batch_add(batch, "eth_maxPriorityFeePerGas", json_array()));
    TRY(jsonrpc_batch_add(batch, "eth_getTransactionCount", json_pack("[s, s]", from, "pending")));
    return chain_send(chain, batch, why);
}

static RC take_state(struct chain *chain, const struct jsonrpc_batch *batch,
                     struct chain_tx_state *out, struct status *why) {
    TRY(quantity_at(chain, batch, CALL_NONCE, &out->nonce, why));
    struct rc rc = quantity_at(chain, batch, CALL_BALANCE, &out->balance_wei, why);
    if (rc.err != E_OK && rc.err != E_TOO_BIG) { /* More is enough. */
        return rc;
    }
    TRY(quantity_at(chain, batch, CALL_PRIORITY_FEE, &out->priority_fee_wei, why));
    uint64_t pending_nonce = 0;
    /* A light client has no pool: an error, or null. */
    out->has_pending = quantity_at(chain, batch, CALL_PENDING, &pending_nonce, why).err == E_OK;
    out->pending_nonce = out->has_pending ? pending_nonce : out->nonce;
    *why = (struct status){ 0 };
    return OK;
}

RC chain_tx_state(struct chain *chain, const struct wallet *sender, struct chain_tx_state *out,
                  struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct chain_tx_state state = { 0 };
    *out = state;
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, true, why));
    TRY(ask_state(chain, sender, &batch, why));
    TRY(take_state(chain, &batch, &state, why));
    state.base_fee_wei = chain->base_fee_wei;
    state.head = chain->head;
    *out = state;
    return OK;
}

void chain_tx_set_hash(const uint8_t hash[static CHAIN_HASH_BYTES], struct abi_call *out) {
    struct abi_word word;
    memcpy(word.bytes, hash, sizeof(word.bytes));
    abi_encode_call(ABI_SET_MASTER_SECRET_HASH, &word, out);
}

RC chain_tx_try(struct chain *chain, const struct wallet *sender, const struct abi_call *call,
                struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    char from[WALLET_TEXT_BYTES];
    char to[WALLET_TEXT_BYTES];
    const json_t *value = NULL;
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, false, why));
    json_t *params = json_pack("[{s:s, s:s, s:o}, o]", "from", wallet_format(sender, from), "to",
                               wallet_format(&chain->cfg.kms_registry, to), "data",
                               jsonrpc_data_json((struct span){ call->bytes, call->len }),
                               jsonrpc_quantity_json(chain->head.number));
    TRY(jsonrpc_batch_add(&batch, "eth_call", params));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = jsonrpc_batch_result(&batch, 0, &value, why);
    return rc.err == E_OK ? OK : chain_blame(chain, rc, why);
}

/* ---- Sending ---- */

/* Clients have no codes for these; the words are those of geth, reth, anvil and what comes from
 * them. */
static enum chain_tx_outcome outcome_of(const struct jsonrpc_error *error) {
    static const struct {
        const char *words;
        enum chain_tx_outcome outcome;
    } known[] = {
        { "already known", CHAIN_TX_SENT },          { "already imported", CHAIN_TX_SENT },
        { "nonce too low", CHAIN_TX_NONCE_LOW },     { "underpriced", CHAIN_TX_UNDERPRICED },
        { "insufficient funds", CHAIN_TX_NO_FUNDS },
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcasestr(error->message, known[i].words) != NULL) {
            return known[i].outcome;
        }
    }
    return CHAIN_TX_REFUSED;
}

static RC take_sent(struct chain *chain, const struct jsonrpc_batch *batch, const uint8_t *hash,
                    enum chain_tx_outcome *outcome, struct status *why) {
    struct jsonrpc_error error;
    const json_t *value = NULL;
    uint8_t got[CHAIN_TX_HASH_BYTES];
    if (jsonrpc_batch_error(batch, 0, &error)) {
        *outcome = outcome_of(&error);
        if (*outcome != CHAIN_TX_SENT) {
            status_set(why, STATUS_FAILED_PRECONDITION, "%s", error.message);
            return chain_blame(chain, OK, why);
        }
        return OK;
    }
    TRY(jsonrpc_batch_result(batch, 0, &value, why));
    if (jsonrpc_data_fixed(value, got, sizeof(got)).err != E_OK ||
        !span_equal((struct span){ got, sizeof(got) },
                    (struct span){ hash, CHAIN_TX_HASH_BYTES })) {
        return refuse(chain, "eth_sendRawTransaction", "must give the transaction's hash",
                      ERR(MALFORMED), why);
    }
    *outcome = CHAIN_TX_SENT;
    return OK;
}

RC chain_tx_send(struct chain *chain, struct span raw, uint8_t hash[static CHAIN_TX_HASH_BYTES],
                 enum chain_tx_outcome *outcome, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    *outcome = CHAIN_TX_REFUSED;
    *why = (struct status){ 0 };
    keccak256(raw, hash);
    ENSURE(raw.len > 0 && raw.len <= CHAIN_TX_RAW_BYTES_MAX, INVALID);
    TRY(chain_refresh_head(chain, false, why));
    TRY(jsonrpc_batch_add(&batch, "eth_sendRawTransaction",
                          json_pack("[o]", jsonrpc_data_json(raw))));
    TRY(chain_send(chain, &batch, why));
    return take_sent(chain, &batch, hash, outcome, why);
}

/* ---- What became of it ---- */

static RC take_receipt(struct chain *chain, const json_t *value, const uint8_t *hash,
                       struct chain_tx_receipt *out, struct status *why) {
    uint8_t got[CHAIN_TX_HASH_BYTES];
    uint64_t status = 0;
    struct rc rc = jsonrpc_data_fixed(json_object_get(value, "transactionHash"), got, sizeof(got));
    if (rc.err != E_OK || !span_equal((struct span){ got, sizeof(got) },
                                      (struct span){ hash, CHAIN_TX_HASH_BYTES })) {
        return refuse(chain, "the receipt", "is another transaction's", ERR(MALFORMED), why);
    }
    TRY(take_quantity(chain, "the receipt's blockNumber", json_object_get(value, "blockNumber"),
                      &out->block_number, why));
    TRY(take_quantity(chain, "the receipt's status", json_object_get(value, "status"), &status,
                      why));
    if (status > 1) {
        return refuse(chain, "the receipt's status", "must be 0 or 1", ERR(MALFORMED), why);
    }
    out->is_mined = true;
    out->is_success = status == 1;
    uint64_t head = chain->head.number;
    out->confirmation_count = head > out->block_number ? head - out->block_number : 0;
    return OK;
}

/* Helios returns an error where other servers return null: "receipt not found", and for a block that it has
 * not seen yet "block not found" or "block 92 is in the future (latest: 91)". */
static bool is_not_yet(const struct jsonrpc_batch *batch) {
    struct jsonrpc_error error;
    return jsonrpc_batch_error(batch, 0, &error) &&
           (strcasestr(error.message, "not found") != NULL ||
            strcasestr(error.message, "in the future") != NULL);
}

RC chain_tx_receipt(struct chain *chain, const uint8_t hash[static CHAIN_TX_HASH_BYTES],
                    struct chain_tx_receipt *out, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct chain_tx_receipt receipt = { 0 };
    const json_t *value = NULL;
    *out = receipt;
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, true, why));
    json_t *params =
        json_pack("[o]", jsonrpc_data_json((struct span){ hash, CHAIN_TX_HASH_BYTES }));
    TRY(jsonrpc_batch_add(&batch, "eth_getTransactionReceipt", params));
    TRY(chain_send(chain, &batch, why));
    if (is_not_yet(&batch)) {
        return OK;
    }
    struct rc rc = jsonrpc_batch_result(&batch, 0, &value, why);
    if (rc.err != E_OK) {
        return chain_blame(chain, rc, why);
    }
    if (json_is_null(value)) {
        return OK;
    }
    TRY(take_receipt(chain, value, hash, &receipt, why));
    *out = receipt;
    return OK;
}
