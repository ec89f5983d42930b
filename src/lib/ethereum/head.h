/* SPDX-License-Identifier: Apache-2.0 */
/* Determines the age of the chain's newest block (the head) in a way that the host cannot
 * manipulate. Pure: clock readings are arguments. One owner thread.
 *
 * There are three sources of time. Block timestamps are backed by the chain's consensus. The
 * monotonic clock only advances. The wall clock can be set by the host, which can also withhold
 * or delay blocks.
 *
 * If a head with timestamp T is seen at monotonic time M, the true time is at least T. So T - M
 * is a lower bound on (true time - monotonic clock). The anchor keeps the greatest bound seen
 * since startup, which grows whenever a head arrives faster than all earlier ones. The state of
 * a block with timestamp T is then dated at monotonic time T - bound. As a result:
 *  - A frozen head keeps its date while the monotonic clock advances, so it ages.
 *  - Heads that are delayed or replayed slowly do not raise the bound, so they age by their
 *    delay.
 *  - Setting the wall clock makes nothing younger or older. The wall clock is used only to
 *    reject a head that is too old or too far in the future. That limits the one delay that the
 *    anchor cannot detect: a delay common to all heads since startup.
 *  - Later timestamps get later dates, so a newer result is never mistaken for an older one.
 *    Blocks may share a timestamp, so a date does not identify a block.
 *
 * A head is rejected if it is older than stall_ms by either clock, if its date precedes the
 * monotonic clock's zero, if it has gone back further than a reorganization may, if it
 * is in the future, or if it contradicts an earlier response about the same block. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"
#include "base/status.h"

#define HEAD_HASH_BYTES 32

struct head {
    uint64_t number;
    uint64_t timestamp_unix_s;
    uint8_t hash[HEAD_HASH_BYTES];
};

struct head_cfg {
    uint32_t stall_ms; /* HEAD_STALL_SECONDS. */
    uint32_t skew_ms;  /* The tolerated error of the wall clock. */
    uint32_t reorg_ms; /* How much older than the highest head a lower one may be. */
};

/* Embed it in its owner. Zero it and set cfg before the first head. */
struct head_anchor {
    struct head_cfg cfg;
    bool has_head;
    bool has_blocks; /* latest and highest are set. */
    struct head latest;
    struct head highest;
    int64_t bound_ms; /* The greatest T - M. */
};

/* When a head was read. */
struct head_instant {
    uint64_t asked_mono_ms;    /* Before the request. A result is never dated later. */
    uint64_t answered_mono_ms; /* After the response. */
    uint64_t answered_unix_ms;
};

/* Checks and records a head. *as_of_mono_ms receives the time at which its state was current, at
 * most asked_mono_ms, or 0 on error. UNAVAILABLE if the head is too old, which may be transient.
 * MALFORMED if it is impossible; the anchor is then unchanged. *why has the details. */
RC head_take(struct head_anchor *anchor, const struct head *head, struct head_instant at,
             uint64_t *as_of_mono_ms, struct status *why);
/* Call it when the heads start to come from another server, so that one server's wrong block cannot
 * disqualify the next. The bound stays, so an older head still has its true age. */
void head_forget_blocks(struct head_anchor *anchor);
