/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a halted chain from one that the host has blocked, and dates its head. Pure. One owner thread,
 * or the owner's lock. All times are monotonic.
 *
 * A block's timestamp proves nothing during a halt. But if every source is asked at time T, and none
 * reports a block above N, then block N and all later ones have the state of time T or later. That holds
 * as long as one source is honest and follows the chain. A host can only block responses, or delay them,
 * and neither moves T.
 *
 * A halt begins when all sources report the same old head. While the chain catches up, they report
 * different ones. The head then has the date of the last round whose highest block all have reached. */
#pragma once

#include "ethereum/vote.h"

struct halt_cfg {
    uint64_t
        duration_ms_max; /* From the date of the last recent head. 0: halts are not accepted. */
    uint64_t lag_ms_max; /* How old a head's date may be while the chain catches up. */
};

/* Embed it in its owner. Zero it and set cfg before the first head. */
struct halt {
    struct halt_cfg cfg;
    uint64_t until_ms; /* When a halt stops being accepted. 0 before the first recent head. */
    bool is_halted;
    uint64_t number;   /* The highest head that was accepted. */
    uint64_t as_of_ms; /* Its date. */
    /* The highest block that any source reported in the round at goal_at_ms. */
    uint64_t goal_number;
    uint64_t goal_at_ms;
};

/* Records a head that head_take has accepted with that date, which ends a halt. Returns the head's
 * date, which does not precede that of a lower head. */
uint64_t halt_take_recent(struct halt *halt, uint64_t number, uint64_t as_of_ms);
/* Accepts an old head, on which a majority agrees, and sets halt->as_of_ms to its date. newest has the
 * sources' responses to requests that were made after asked_at_ms. UNAVAILABLE with *why. */
RC halt_take_old(struct halt *halt, uint64_t number, const struct votes *newest,
                 uint64_t asked_at_ms, struct status *why);
