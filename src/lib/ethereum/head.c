/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the chain's head and dates it on the monotonic clock. head.h explains the method. */
#include "ethereum/head.h"

/* The year 36812. Below this limit, sums of milliseconds cannot overflow. */
#define TIMESTAMP_UNIX_S_MAX (1ULL << 40)

static uint64_t ms_of(const struct head *head) {
    return head->timestamp_unix_s * 1000;
}

static RC check_future(const struct head_anchor *anchor, const struct head *head,
                       struct head_instant at, struct status *why) {
    if (head->timestamp_unix_s <= TIMESTAMP_UNIX_S_MAX &&
        ms_of(head) <= at.answered_unix_ms + anchor->cfg.skew_ms) {
        return OK;
    }
    return FAIL(why, MALFORMED,
                "block %llu is dated in the future: its timestamp is %llu, this node's clock %llu",
                (unsigned long long)head->number, (unsigned long long)head->timestamp_unix_s,
                (unsigned long long)(at.answered_unix_ms / 1000));
}

static RC check_reorg(const struct head_anchor *anchor, const struct head *head,
                      struct status *why) {
    const struct head *highest = &anchor->highest;
    if (head->number >= highest->number || ms_of(head) + anchor->cfg.reorg_ms >= ms_of(highest)) {
        return OK;
    }
    return FAIL(why, MALFORMED,
                "the head went back from block %llu to %llu, must be at most %u s older",
                (unsigned long long)highest->number, (unsigned long long)head->number,
                anchor->cfg.reorg_ms / 1000);
}

static bool hash_equal(const struct head *a, const struct head *b) {
    return span_equal((struct span){ a->hash, HEAD_HASH_BYTES },
                      (struct span){ b->hash, HEAD_HASH_BYTES });
}

/* The same hash must always come with the same number and timestamp. */
static RC check_same(const struct head *latest, const struct head *head, struct status *why) {
    if (!hash_equal(latest, head) ||
        (latest->number == head->number && latest->timestamp_unix_s == head->timestamp_unix_s)) {
        return OK;
    }
    return FAIL(why, MALFORMED, "block %llu has a different number or timestamp than before",
                (unsigned long long)head->number);
}

static void take(struct head_anchor *anchor, const struct head *head, struct head_instant at) {
    int64_t bound_ms = (int64_t)ms_of(head) - (int64_t)at.answered_mono_ms;
    if (!anchor->has_head || bound_ms > anchor->bound_ms) {
        anchor->bound_ms = bound_ms;
    }
    if (!anchor->has_blocks || head->number > anchor->highest.number) {
        anchor->highest = *head;
    }
    anchor->latest = *head;
    anchor->has_head = true;
    anchor->has_blocks = true;
}

/* age_ms is measured on the monotonic clock, and wall_age_ms on the wall clock. */
static RC check_age(const struct head_anchor *anchor, int64_t age_ms, int64_t wall_age_ms,
                    struct status *why) {
    int64_t stall_ms = anchor->cfg.stall_ms;
    if (age_ms > stall_ms) {
        return FAIL(why, UNAVAILABLE,
                    "the head has stalled: its newest block %llu is %lld s old, must be at most "
                    "%lld s",
                    (unsigned long long)anchor->latest.number, (long long)(age_ms / 1000),
                    (long long)(stall_ms / 1000));
    }
    if (wall_age_ms > stall_ms + anchor->cfg.skew_ms) {
        return FAIL(why, UNAVAILABLE,
                    "the newest block %llu is %lld s old by this node's clock, must be at most "
                    "%lld s",
                    (unsigned long long)anchor->latest.number, (long long)(wall_age_ms / 1000),
                    (long long)((stall_ms + anchor->cfg.skew_ms) / 1000));
    }
    return OK;
}

RC head_take(struct head_anchor *anchor, const struct head *head, struct head_instant at,
             uint64_t *as_of_mono_ms, struct status *why) {
    *as_of_mono_ms = 0;
    *why = (struct status){ 0 };
    TRY(check_future(anchor, head, at, why));
    if (anchor->has_blocks) {
        TRY(check_reorg(anchor, head, why));
        TRY(check_same(&anchor->latest, head, why));
    }
    take(anchor, head, at);
    int64_t as_of_ms = (int64_t)ms_of(head) - anchor->bound_ms;
    TRY(check_age(anchor, (int64_t)at.answered_mono_ms - as_of_ms,
                  (int64_t)at.answered_unix_ms - (int64_t)ms_of(head), why));
    if (as_of_ms > (int64_t)at.asked_mono_ms) {
        as_of_ms = (int64_t)at.asked_mono_ms;
    }
    if (as_of_ms < 0) {
        return FAIL(why, UNAVAILABLE, "the newest block %llu is older than this machine's start",
                    (unsigned long long)head->number);
    }
    *as_of_mono_ms = (uint64_t)as_of_ms;
    return OK;
}

void head_forget_blocks(struct head_anchor *anchor) {
    anchor->has_blocks = false;
}
