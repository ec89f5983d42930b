/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the chain sources' votes. */
#include "ethereum/vote.h"

/* Sources that follow the chain differ by about this much. */
#define HEAD_SPREAD_S 2u

bool vote_equal(const struct vote *a, const struct vote *b) {
    return a->is_cast && b->is_cast &&
           span_equal((struct span){ a->digest, VOTE_DIGEST_BYTES },
                      (struct span){ b->digest, VOTE_DIGEST_BYTES });
}

bool vote_is_complete(const struct votes *votes) {
    for (size_t i = 0; i < votes->count; i++) {
        if (!votes->at[i].is_cast) {
            return false;
        }
    }
    return true;
}

static bool reaches(const struct vote *a, const struct vote *b) {
    return a->is_cast && b->is_cast && a->number >= b->number;
}

static size_t support_of(const struct votes *votes, const struct vote *candidate,
                         bool (*supports)(const struct vote *, const struct vote *)) {
    size_t count = 0;
    for (size_t i = 0; i < votes->count; i++) {
        count += supports(&votes->at[i], candidate) ? 1 : 0;
    }
    return count;
}

static bool is_majority(const struct votes *votes, size_t count) {
    return 2 * count > votes->count;
}

const struct vote *vote_decide(const struct votes *votes) {
    for (size_t i = 0; i < votes->count; i++) {
        if (is_majority(votes, support_of(votes, &votes->at[i], vote_equal))) {
            return &votes->at[i];
        }
    }
    return NULL;
}

bool vote_is_open(const struct votes *votes, size_t pending_count) {
    for (size_t i = 0; i < votes->count; i++) {
        if (is_majority(votes, support_of(votes, &votes->at[i], vote_equal) + pending_count)) {
            return true;
        }
    }
    return false;
}

/* Like vote_median, among the numbers below limit's. limit may be NULL. */
static const struct vote *highest_below(const struct votes *votes, const struct vote *limit) {
    const struct vote *best = NULL;
    for (size_t i = 0; i < votes->count; i++) {
        const struct vote *vote = &votes->at[i];
        if ((limit == NULL || vote->number < limit->number) &&
            (best == NULL || vote->number > best->number) &&
            is_majority(votes, support_of(votes, vote, reaches))) {
            best = vote;
        }
    }
    return best;
}

const struct vote *vote_median(const struct votes *votes) {
    return highest_below(votes, NULL);
}

bool vote_trails(const struct vote *a, const struct vote *b, uint64_t span_s) {
    const uint64_t a_s = a->block.timestamp_unix_s;
    const uint64_t b_s = b->block.timestamp_unix_s;
    return a->number < b->number && b->number - a->number > 1 && a_s < b_s && b_s - a_s > span_s;
}

bool vote_is_recent(const struct vote *block, const struct votes *newest) {
    for (size_t i = 0; i < newest->count; i++) {
        if (vote_trails(block, &newest->at[i], HEAD_SPREAD_S)) {
            return false;
        }
    }
    return true;
}

bool vote_is_newest(const struct vote *block, const struct votes *newest, uint64_t span_s) {
    size_t count = 0;
    for (size_t i = 0; i < newest->count; i++) {
        count += newest->at[i].is_cast && !vote_trails(block, &newest->at[i], span_s) ? 1 : 0;
    }
    return is_majority(newest, count);
}

struct vote vote_head(const struct votes *newest, void *ctx, vote_fetch_fn *fetch_cb) {
    struct votes blocks = { 0 };
    const struct vote *winner = vote_decide(newest);
    for (const struct vote *height = vote_median(newest); winner == NULL && height != NULL;
         height = highest_below(newest, height)) {
        fetch_cb(ctx, height->number, &blocks);
        winner = vote_decide(&blocks);
    }
    const struct vote abstention = { 0 };
    return winner == NULL ? abstention : *winner;
}
