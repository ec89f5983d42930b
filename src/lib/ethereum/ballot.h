/* SPDX-License-Identifier: Apache-2.0 */
/* Turns one source's response to a call into a vote. Providers spell the same value differently, and
 * add fields of their own. So the response is decoded and written again with only the fields that are
 * compared, and no reader sees a field that one source chose alone. Pure; any thread. */
#pragma once

#include "ethereum/jsonrpc_batch.h"
#include "ethereum/vote.h"

/* How the votes on a call are counted. */
enum ballot_rule {
    BALLOT_EXACT, /* Honest sources return the same value. */
    /* A majority must agree, but honest sources may differ or fail: on a transaction's progress, and on
     * code that anybody can deploy. */
    BALLOT_VOLATILE,
    BALLOT_HINT,   /* A fee or a pending nonce: vote_median. */
    BALLOT_NEWEST, /* The newest block: vote_head. */
};
enum ballot_rule ballot_rule_of(const struct jsonrpc_call *call);

/* Reads the response to call idx. *item becomes an object with a "result" or an "error", which the
 * caller owns. On error the source abstains: *vote is zero, *item is NULL, and *why has the reason.
 * UNAVAILABLE, MALFORMED, TOO_BIG, NOMEM. */
RC ballot_read(const struct jsonrpc_batch *batch, size_t idx, struct vote *vote, json_t **item,
               struct status *why);
