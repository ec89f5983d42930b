/* SPDX-License-Identifier: Apache-2.0 */
/* JSON-RPC 2.0 (https://www.jsonrpc.org/specification) without the transport: serializes a batch
 * of calls, validates the response against them, and converts Ethereum's hex values. A batch has
 * one owner thread. */
#pragma once

#include <jansson.h>

#include "base/bytes.h"
#include "base/status.h"
#include "ethereum/head.h"

#define JSONRPC_CALL_COUNT_MAX 64
/* The error code that geth and its successors use for a revert. */
#define JSONRPC_CODE_REVERTED 3

struct jsonrpc_call {
    const char *method; /* A string literal. */
    json_t *params;     /* Owned. */
    uint64_t id;
    /* After a response, exactly one of result and error is set. Both borrow from the batch's
     * answer. */
    const json_t *result;
    const json_t *error;
};

/* Embed it in its owner. A zeroed batch is empty and closed. */
struct jsonrpc_batch {
    struct jsonrpc_call calls[JSONRPC_CALL_COUNT_MAX];
    size_t count;
    bool is_refused;                  /* The server rejected the batch as a whole. */
    json_t *answer;                   /* Owned. */
    const char *const *custom_errors; /* Set by jsonrpc_send, from its configuration. */
};

/* Frees the parameters and the response. Accepts a zeroed or closed batch. */
void jsonrpc_batch_close(struct jsonrpc_batch *batch);

/* Appends a call. Takes ownership of params, a JSON array, even on error. NOMEM if params is
 * NULL, so the result of an allocation can be passed unchecked. TOO_BIG above
 * JSONRPC_CALL_COUNT_MAX calls. */
RC jsonrpc_batch_add(struct jsonrpc_batch *batch, const char *method, json_t *params);
/* Appends copies of from's calls, which share no memory with them. Has the same errors. */
RC jsonrpc_batch_copy(struct jsonrpc_batch *batch, const struct jsonrpc_batch *from);

/* Frees the response, and keeps the calls. */
void jsonrpc_batch_discard(struct jsonrpc_batch *batch);

/* Numbers the calls from first_id and serializes the request: an object for one call, an array
 * for several. Discards an earlier response. The caller frees *text.
 * INVALID for an empty batch, NOMEM. */
RC jsonrpc_batch_request(struct jsonrpc_batch *batch, uint64_t first_id, char **text);

/* Parses the response. It must have exactly one item for each call, in any order, with the
 * call's id and either a result or a well-formed error. TOO_BIG above bytes_max, MALFORMED,
 * NOMEM; UNAVAILABLE if the server rejected the whole batch. */
RC jsonrpc_batch_answer(struct jsonrpc_batch *batch, struct span text, size_t bytes_max,
                        struct status *why);

/* The error that a server returned for one call. */
struct jsonrpc_error {
    int64_t code;
    bool is_revert;    /* The call was executed, and the contract reverted. */
    char message[160]; /* Escaped, and never empty. For a revert: the contract's reason. */
};

/* Returns true and fills in *out if call idx failed. */
bool jsonrpc_batch_error(const struct jsonrpc_batch *batch, size_t idx, struct jsonrpc_error *out);
/* Borrows the result of call idx until the batch is closed. If the call failed, returns DENIED
 * for a revert and otherwise UNAVAILABLE, with the reason in *why. */
RC jsonrpc_batch_result(const struct jsonrpc_batch *batch, size_t idx, const json_t **out,
                        struct status *why);

/* Parses an Ethereum quantity: 0x and hex digits without leading zeros. Never uses floating
 * point. MALFORMED, also for NULL. TOO_BIG above 2^64-1, with *out set to UINT64_MAX. */
RC jsonrpc_quantity(const json_t *value, uint64_t *out);
/* Returns a new JSON quantity that the caller owns, or NULL if out of memory. */
json_t *jsonrpc_quantity_json(uint64_t number);
/* Decodes data of any length: 0x and pairs of hex digits. The caller frees *out, which is NULL
 * if *len is 0. MALFORMED, NOMEM. */
RC jsonrpc_data(const json_t *value, uint8_t **out, size_t *len);
/* Decodes data of exactly len bytes. MALFORMED. */
RC jsonrpc_data_fixed(const json_t *value, uint8_t *out, size_t len);
/* Returns bytes as a new JSON hex string that the caller owns, or NULL if out of memory. */
json_t *jsonrpc_data_json(struct span bytes);
/* Decodes a block. *base_fee_wei is 0 if it has none. UNAVAILABLE for null, or MALFORMED, with *why. */
RC jsonrpc_block(const json_t *block, struct head *head, uint64_t *base_fee_wei,
                 struct status *why);
