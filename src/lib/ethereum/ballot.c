/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the response of each method that a node calls, and hashes its normal form. */
#include "ethereum/ballot.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/keccak.h"
#include "ethereum/tx.h"

static bool is_method(const struct jsonrpc_call *call, const char *method) {
    return strcmp(call->method, method) == 0;
}

static bool has_param(const struct jsonrpc_call *call, size_t idx, const char *word) {
    const char *text = json_string_value(json_array_get(call->params, idx));
    return text != NULL && strcmp(text, word) == 0;
}

enum ballot_rule ballot_rule_of(const struct jsonrpc_call *call) {
    if (has_param(call, 0, "latest")) {
        return BALLOT_NEWEST;
    }
    if (has_param(call, 1, "pending") || is_method(call, "eth_maxPriorityFeePerGas")) {
        return BALLOT_HINT;
    }
    /* Only the call of an app owner's contract has a gas limit. */
    const bool is_volatile = json_object_get(json_array_get(call->params, 0), "gas") != NULL ||
                             is_method(call, "eth_sendRawTransaction") ||
                             is_method(call, "eth_getTransactionReceipt");
    return is_volatile ? BALLOT_VOLATILE : BALLOT_EXACT;
}

/* ---- Normal forms. Each function returns a new value, or NULL if the result is invalid. ---- */

static json_t *normal_quantity(const json_t *value, uint64_t *number) {
    /* A balance may exceed 64 bits, and then saturates. */
    return jsonrpc_quantity(value, number).err == E_MALFORMED ? NULL
                                                              : jsonrpc_quantity_json(*number);
}

static json_t *normal_data(const json_t *value) {
    uint8_t *bytes = NULL;
    size_t len = 0;
    if (jsonrpc_data(value, &bytes, &len).err != E_OK) {
        return NULL;
    }
    json_t *normal = jsonrpc_data_json((struct span){ bytes, len });
    free(bytes);
    return normal;
}

static json_t *normal_block(const json_t *value, struct vote *vote) {
    struct head *block = &vote->block;
    struct status why;
    if (jsonrpc_block(value, block, &vote->base_fee_wei, &why).err != E_OK) {
        return NULL;
    }
    vote->number = block->number;
    return json_pack("{s:o, s:o, s:o, s:o}", "number", jsonrpc_quantity_json(block->number),
                     "timestamp", jsonrpc_quantity_json(block->timestamp_unix_s), "hash",
                     jsonrpc_data_json((struct span){ block->hash, HEAD_HASH_BYTES }),
                     "baseFeePerGas", jsonrpc_quantity_json(vote->base_fee_wei));
}

static json_t *normal_receipt(const json_t *value) {
    uint64_t number = 0;
    if (json_is_null(value)) {
        return json_null();
    }
    json_t *block = normal_quantity(json_object_get(value, "blockNumber"), &number);
    json_t *status = normal_quantity(json_object_get(value, "status"), &number);
    return json_pack("{s:o, s:o, s:o}", "blockNumber", block, "status", status, "transactionHash",
                     normal_data(json_object_get(value, "transactionHash")));
}

static json_t *normal_result(const struct jsonrpc_call *call, struct vote *vote) {
    if (is_method(call, "eth_call") || is_method(call, "eth_getCode")) {
        return normal_data(call->result);
    }
    if (is_method(call, "eth_getBlockByNumber")) {
        return normal_block(call->result, vote);
    }
    if (is_method(call, "eth_getTransactionReceipt")) {
        return normal_receipt(call->result);
    }
    return normal_quantity(call->result, &vote->number);
}

/* ---- Votes ---- */

static json_t *error_item(const struct jsonrpc_error *error) {
    return json_pack("{s:{s:I, s:s}}", "error", "code",
                     (json_int_t)(error->is_revert ? JSONRPC_CODE_REVERTED : error->code),
                     "message", error->message);
}

/* The vote is the outcome, because a source may already have the transaction from another. */
static RC read_sending(const struct jsonrpc_batch *batch, struct vote *vote, json_t **item,
                       struct status *why) {
    uint8_t hash[TX_HASH_BYTES];
    uint8_t *raw = NULL;
    size_t len = 0;
    enum tx_outcome outcome = TX_REFUSED;
    struct jsonrpc_error error;
    ASSERT(batch->count == 1);
    TRY(jsonrpc_data(json_array_get(batch->calls[0].params, 0), &raw, &len));
    keccak256((struct span){ raw, len }, hash);
    free(raw);
    TRY(tx_read_send(batch, hash, &outcome, why));
    vote->digest[0] = (uint8_t)outcome;
    *item =
        outcome != TX_SENT && jsonrpc_batch_error(batch, 0, &error)
            ? error_item(&error)
            : json_pack("{s:o}", "result", jsonrpc_data_json((struct span){ hash, sizeof(hash) }));
    return OK;
}

static RC read_call(const struct jsonrpc_batch *batch, size_t idx, struct vote *vote, json_t **item,
                    struct status *why) {
    const struct jsonrpc_call *call = &batch->calls[idx];
    const json_t *result = NULL;
    struct jsonrpc_error error;
    if (is_method(call, "eth_sendRawTransaction")) {
        return read_sending(batch, vote, item, why);
    }
    if (is_method(call, "eth_call") && jsonrpc_batch_error(batch, idx, &error) && error.is_revert) {
        *item = error_item(&error); /* All reverts have the zero digest. */
        return OK;
    }
    ENSURE(jsonrpc_batch_result(batch, idx, &result, why).err == E_OK, UNAVAILABLE);
    AUTO(json_decrefp) json_t *normal = normal_result(call, vote);
    if (normal == NULL) {
        return FAIL(why, MALFORMED, "%s returned %s", call->method,
                    json_is_null(result) ? "null" : "an invalid result");
    }
    char *text = json_dumps(normal, JSON_COMPACT | JSON_ENCODE_ANY);
    ENSURE(text != NULL, NOMEM);
    keccak256(span_str(text), vote->digest);
    free(text);
    *item = json_pack("{s:O}", "result", normal);
    return OK;
}

RC ballot_read(const struct jsonrpc_batch *batch, size_t idx, struct vote *vote, json_t **item,
               struct status *why) {
    struct vote cast = { .is_cast = true };
    *vote = (struct vote){ 0 };
    *item = NULL;
    TRY(read_call(batch, idx, &cast, item, why));
    ENSURE(*item != NULL, NOMEM);
    *vote = cast;
    return OK;
}
