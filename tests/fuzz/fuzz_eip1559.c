/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "agent/sign_request.h"
#include "ethereum/eip1559.h"
#include "fuzz.h"

/* Whatever the agent accepts for signing fits the buffer that it provides. */
static void check_encodes(const struct eip1559_tx *tx) {
    const struct eth_signature signature = { { 0xff, [32] = 0xff } };
    const size_t bytes = tx->data.len + tx->access_list.len + EIP1559_OVERHEAD_BYTES;
    struct writer w = { malloc(bytes), 0, bytes };
    ASSERT(w.ptr != NULL);
    struct rc rc = eip1559_encode(tx, &signature, &w);
    ASSERT(rc.err == E_OK);
    free(w.ptr);
}

static void fuzz_unsigned(struct span input) {
    struct arena arena;
    struct status why;
    struct eip1559_tx tx;
    struct span message = SPAN_EMPTY;
    arena_init(&arena, SIZE_MAX / 2);
    struct rc rc = agent_sign_request_message(input, &arena, &message, &why);
    ASSERT(rc.err == E_MALFORMED || (rc.err == E_OK && span_is_utf8(message)));
    rc = agent_sign_request_tx(input, &arena, &tx, &why);
    ASSERT(rc.err == E_MALFORMED || rc.err == E_OK);
    if (rc.err == E_OK || eip1559_parse_unsigned(input, &tx).err == E_OK) {
        check_encodes(&tx);
    }
    arena_close(&arena);
}

/* A transaction has one encoding: what is accepted is written again byte for byte. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span raw = { data, size };
    fuzz_unsigned(raw);
    struct eip1559_signed parsed;
    struct rc rc = eip1559_parse(raw, &parsed);
    if (rc.err != E_OK) {
        return 0;
    }
    uint8_t *again = malloc(size);
    ASSERT(again != NULL);
    struct writer w = { again, 0, size };
    rc = eip1559_encode(&parsed.tx, &parsed.signature, &w);
    ASSERT(rc.err == E_OK);
    ASSERT(span_equal(writer_span(&w), raw));
    free(again);
    return 0;
}
