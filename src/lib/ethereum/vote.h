/* SPDX-License-Identifier: Apache-2.0 */
/* Decides what the chain sources say together (docs/reference/chain-sources.md). A majority is always
 * a majority of the listed sources, so a host that silences some of them gains nothing. Pure and
 * without state; any thread. Arguments are borrowed for the call. */
#pragma once

#include "ethereum/head.h"
#include "ethereum/sources_list.h"

#define VOTE_DIGEST_BYTES 32

/* One source's response to one call. A zeroed vote is an abstention. */
struct vote {
    bool is_cast;
    uint8_t digest[VOTE_DIGEST_BYTES]; /* Of the decoded value. It covers the fields below. */
    uint64_t number;                   /* A quantity, or a block's number. */
    struct head block;                 /* This and the next are set for a block. */
    uint64_t base_fee_wei;
};

/* The votes of all listed sources on one call. Results point into it. */
struct votes {
    size_t count;
    struct vote at[SOURCES_COUNT_MAX];
};

/* Returns true if both votes are cast for the same value. */
bool vote_equal(const struct vote *a, const struct vote *b);
/* Returns true if no source abstains. */
bool vote_is_complete(const struct votes *votes);
/* Returns a vote whose value has a majority, or NULL. Further votes cannot change that value. */
const struct vote *vote_decide(const struct votes *votes);
/* Returns false if no value can get a majority, whatever pending_count further sources return. */
bool vote_is_open(const struct votes *votes, size_t pending_count);
/* Returns the vote with the highest number that a majority reaches or exceeds, or NULL. A minority
 * cannot raise it above an honest source's number. With all votes cast, it cannot lower it below one
 * either. */
const struct vote *vote_median(const struct votes *votes);

/* Returns true if block a is more than one block and span_s seconds older than block b. */
bool vote_trails(const struct vote *a, const struct vote *b, uint64_t span_s);
/* Returns true if no source reports a newest block that is much later than block. */
bool vote_is_recent(const struct vote *block, const struct votes *newest);
/* Returns true if a majority reports a newest block at most span_s seconds after block. */
bool vote_is_newest(const struct vote *block, const struct votes *newest, uint64_t span_s);

/* Fills *out with the sources' votes on the block with that number. */
typedef void vote_fetch_fn(void *ctx, uint64_t number, struct votes *out);
/* Finds the highest of the reported heights at which a majority agrees on the block. Calls fetch_cb
 * at most once for each height. Returns an abstention if there is no such block. */
struct vote vote_head(const struct votes *newest, void *ctx, vote_fetch_fn *fetch_cb);
