/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the calls of ethereum/tx.h over a chain's connection, after checking the chain's head. */
#include "registry/chain_tx.h"

#include <string.h>

#include "crypto/keccak.h"
#include "registry/chain_internal.h"

RC chain_tx_state(struct chain *chain, const struct wallet *sender, struct tx_state *out,
                  struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct tx_state state = { 0 };
    *out = state;
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, true, why));
    AUTO(json_decrefp)
    json_t *block =
        chain->cfg.sources == NULL ? json_string("latest") : chain_block_json(chain, &chain->head);
    TRY(tx_ask_state(&batch, sender, block));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = tx_read_state(&batch, &state, why);
    if (rc.err != E_OK) {
        return chain_blame(chain, rc, why);
    }
    state.base_fee_wei = chain->base_fee_wei;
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
                               chain_block_json(chain, &chain->head));
    TRY(jsonrpc_batch_add(&batch, "eth_call", params));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = jsonrpc_batch_result(&batch, 0, &value, why);
    return rc.err == E_OK ? OK : chain_blame(chain, rc, why);
}

RC chain_tx_send(struct chain *chain, struct span raw, uint8_t hash[static TX_HASH_BYTES],
                 enum tx_outcome *outcome, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    *outcome = TX_REFUSED;
    *why = (struct status){ 0 };
    keccak256(raw, hash);
    ENSURE(raw.len > 0 && raw.len <= TX_RAW_BYTES_MAX, INVALID);
    TRY(chain_refresh_head(chain, false, why));
    TRY(tx_ask_send(&batch, raw));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = tx_read_send(&batch, hash, outcome, why);
    return *outcome == TX_SENT ? rc : chain_blame(chain, rc, why);
}

RC chain_tx_receipt(struct chain *chain, const uint8_t hash[static TX_HASH_BYTES],
                    struct tx_receipt *out, struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    *out = (struct tx_receipt){ 0 };
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, true, why));
    TRY(tx_ask_receipt(&batch, hash));
    TRY(chain_send(chain, &batch, why));
    struct rc rc = tx_read_receipt(&batch, hash, out, why);
    return rc.err == E_OK ? OK : chain_blame(chain, rc, why);
}
