/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "ethereum/ballot.h"
#include "ethereum/jsonrpc_batch.h"
#include "fuzz.h"

#define ANSWER_BYTES_MAX 65536

static void use_as_ballot(struct jsonrpc_batch *batch, size_t idx) {
    static const char *const methods[] = { "eth_getBlockByNumber", "eth_getTransactionReceipt",
                                           "eth_getBalance", "eth_call" };
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        struct status why;
        struct vote vote;
        json_t *item = NULL;
        batch->calls[idx].method = methods[i];
        const bool is_cast = ballot_read(batch, idx, &vote, &item, &why).err == E_OK;
        ASSERT(vote.is_cast == is_cast);
        ASSERT((item != NULL) == is_cast);
        json_decref(item);
    }
}

static void use_result(const json_t *result) {
    uint64_t number = 0;
    uint8_t *bytes = NULL;
    size_t len = 0;
    uint8_t fixed[32];
    struct rc rc = jsonrpc_quantity(result, &number);
    ASSERT(rc.err == E_OK || number == 0 || number == UINT64_MAX);
    rc = jsonrpc_data(result, &bytes, &len);
    ASSERT((bytes != NULL) == (rc.err == E_OK && len > 0));
    free(bytes);
    rc = jsonrpc_data_fixed(result, fixed, sizeof(fixed));
    ASSERT(rc.err == E_OK || rc.err == E_MALFORMED);
    struct head head;
    struct status why = { 0 };
    rc = jsonrpc_block(result, &head, &number, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
}

/* The data is an answer to one or two calls, by its first byte: each call gets exactly one result
 * or error, or the answer is refused as a whole with a reason. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct status why;
    struct jsonrpc_batch batch = { 0 };
    char *request = NULL;
    bool is_list = size > 0 && data[0] == '[';
    for (int i = 0; i < (is_list ? 2 : 1); i++) {
        ASSERT(jsonrpc_batch_add(&batch, "eth_call", json_array()).err == E_OK);
    }
    ASSERT(jsonrpc_batch_request(&batch, 1, &request).err == E_OK);
    free(request);
    struct rc rc =
        jsonrpc_batch_answer(&batch, (struct span){ data, size }, ANSWER_BYTES_MAX, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    for (size_t i = 0; rc.err == E_OK && i < batch.count; i++) {
        const json_t *result = NULL;
        struct jsonrpc_error error;
        bool has_error = jsonrpc_batch_error(&batch, i, &error);
        ASSERT(has_error == (error.message[0] != '\0'));
        ASSERT((jsonrpc_batch_result(&batch, i, &result, &why).err == E_OK) == !has_error);
        if (!has_error) {
            use_result(result);
        }
        use_as_ballot(&batch, i);
    }
    jsonrpc_batch_close(&batch);
    return 0;
}
